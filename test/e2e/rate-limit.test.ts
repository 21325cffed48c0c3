// SPDX-License-Identifier: Apache-2.0
/** Rate limits of a running server, over real sockets. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { isMessage, type Message, readMessage } from "../../src/dns/protocol/message.ts";
import { nameFromText } from "../../src/dns/protocol/names.ts";
import { signRequest } from "../../src/dns/protocol/tsig.ts";
import { tsigCrypto } from "../../src/runtime/net/tsig.ts";
import {
  createSite,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { askUdp } from "../support/daemon-client.ts";
import { skipUnlessLong } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";

const FLOOD = 600;
/** Far below what comes at once, so that time decides nothing. */
const ON = { mode: "on", answersPerSecond: 1, answersAtOnce: 20 };

/** Both data planes by name: what `auto` comes to depends on the machine. */
const { reason } = nativeForTests();
const PLANES = [
  { plane: { kernel: "ts", pump: "dgram" }, skip: !reason && skipUnlessLong },
  { plane: { kernel: "native", pump: "native" }, skip: reason },
] as const;
const AUTO = { kernel: "auto", pump: "auto" };

const KEY = {
  name: nameFromText("k.")!,
  algorithm: "hmac-sha256",
  secret: Buffer.alloc(32, 7),
} as const;

const config = (rateLimit: object, node: object) => ({
  node: { listen: ["127.0.0.1:0"], ...node, rateLimit },
  keys: { k: { name: "k", algorithm: KEY.algorithm, secretFile: "k.key" } },
  zones: { "example.org": { file: "zone" } },
});

/** A server, and a way to put other limits in force. */
async function serve(t: TestContext, node: object) {
  const site = createSite(t, config({ mode: "off" }, node));
  site.write("k.key", KEY.secret.toString("base64"));
  site.write("zone", zoneText(1, "a A 192.0.2.1", "*.w A 192.0.2.2"));
  const server = await startTestDaemon(site);
  const limit = async (next: object): Promise<void> => {
    site.configure(config(next, node));
    assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
  };
  return { server, limit };
}

/** Each test has networks of its own, since what they used up stays so over a reload. */
const clients =
  (network: number) =>
  (host: number, third = 0) =>
    `127.${network}.${third}.${host}`;

/** Sends and does not listen. */
async function spray(server: TestDaemon, queries: readonly Uint8Array[], from: string) {
  const socket = createSocket("udp4");
  await new Promise<void>((resolve) => socket.bind(0, from, resolve));
  for (const query of queries) {
    await new Promise<void>((resolve) =>
      socket.send(query, server.v4.port, "127.0.0.1", () => resolve()),
    );
  }
  await new Promise<void>((resolve) => socket.close(() => resolve()));
}

interface Heard {
  /** Answers that are whole, and those with TC. */
  readonly whole: number;
  readonly truncated: number;
  /** Answers by RCODE, truncated ones included. */
  readonly rcodes: Readonly<Record<number, number>>;
}

/** All of so many whole, none truncated, each with this RCODE. */
const allOf = (whole: number, rcode = 0): Heard => ({
  whole,
  truncated: 0,
  rcodes: { [rcode]: whole },
});

/** Unanswered queries at a time: a socket's buffer holds some hundred messages. */
const WINDOW = 64;
/** Nothing more comes when nothing has come for so long: where answers are dropped, and elsewhere. */
const SILENT_MS = 200;
const QUIET_MS = 10_000;

/** Sends queries one after the other from `from`; gives what came back. */
async function flood(
  server: TestDaemon,
  queries: readonly Uint8Array[],
  from: string,
  quietMs = QUIET_MS,
): Promise<Heard> {
  const socket = createSocket("udp4");
  await new Promise<void>((resolve) => socket.bind(0, from, resolve));
  const heard: Message[] = [];
  let last = performance.now();
  socket.on("message", (octets) => {
    last = performance.now();
    const message = readMessage(octets);
    if (isMessage(message)) heard.push(message);
  });
  // Over a limit there is an answer, too, with TC, unless they are to be dropped.
  const answered = async (count: number): Promise<void> => {
    while (heard.length < count && performance.now() - last < quietMs) await pause(5);
  };
  for (const [i, query] of queries.entries()) {
    if (i % WINDOW === 0) await answered(i - WINDOW / 2);
    await new Promise<void>((resolve) =>
      socket.send(query, server.v4.port, "127.0.0.1", () => resolve()),
    );
  }
  last = performance.now();
  await answered(queries.length);
  await new Promise<void>((resolve) => socket.close(() => resolve()));
  const truncated = heard.filter((one) => one.tc).length;
  const rcodes: Record<number, number> = {};
  for (const { rcode } of heard) rcodes[rcode] = (rcodes[rcode] ?? 0) + 1;
  return { whole: heard.length - truncated, truncated, rcodes };
}

const many = (name: (i: number) => string, options: object = {}): Uint8Array[] =>
  Array.from({ length: FLOOD }, (_, i) =>
    composeQuery({ name: name(i), type: "A", id: i, ...options }),
  );
const randomNames = many((i) => `x${i}.example.org.`);
const oneName = many(() => "a.example.org.");
const metric = async (server: TestDaemon, name: string): Promise<number> =>
  (await server.metrics()).get(name) ?? 0;

for (const { plane, skip } of PLANES) {
  test(`rate limits are enforced with kernel ${plane.kernel}`, { skip }, async (t) => {
    // One reader, so that what is sent last is looked at last.
    const { server, limit } = await serve(t, { ...plane, workers: 1 });

    await t.test(
      "random nonexistent names share one bucket, and other queries are served",
      async () => {
        const client = clients(1);
        await limit(ON);
        const names = await flood(server, randomNames, client(1));
        assert.ok(names.whole >= 1 && names.whole < 100, `${names.whole} whole answers`);
        assert.ok(names.truncated > FLOOD / 2, `${names.truncated} truncated`);
        // Another network, a neighbour in the same /24 and another kind of answer are let alone.
        for (const friend of ["127.77.0.9", client(2)]) {
          assert.deepEqual(await flood(server, randomNames.slice(0, 10), friend), allOf(10, 3));
        }
        assert.deepEqual(await flood(server, oneName.slice(0, 10), client(1)), allOf(10));
        const wildNames = many((i) => `z${i}.w.example.org.`);
        const wild = await flood(server, wildNames, client(1));
        assert.ok(wild.truncated > FLOOD / 2, "names made by a wildcard cost one bucket, too");
        const denied = await metric(server, 'azimuth_rate_limited_total{class="denial"}');
        assert.ok(denied >= names.truncated);
      },
    );

    await t.test(
      "a /24 that floods from all its addresses is capped at 32 times the limit",
      async () => {
        const client = clients(2);
        await limit(ON);
        // The network is given more by the second: a machine that pauses behind the flood tries again.
        const late = async (host: number) => {
          for (let i = 1; i <= 250; i += 1) {
            await spray(server, oneName.slice(0, 21), client(i));
          }
          const { whole, truncated } = await flood(server, oneName.slice(0, 30), client(host));
          return whole < 20 && truncated > 10;
        };
        let found = false;
        for (let i = 0; i < 8 && !found; i += 1) found = await late(251 + (i % 4));
        assert.ok(found);
        const next = await flood(server, oneName.slice(0, 20), client(1, 1));
        assert.deepEqual(next, allOf(20));
      },
    );

    await t.test(
      "reloads enable the limit, change its rate, switch to dropping, and disable it",
      async () => {
        const client = clients(3);
        await limit({ mode: "off" });
        const part = randomNames.slice(0, 200);
        const heard = () => flood(server, part, client(1));
        assert.deepEqual(await heard(), allOf(200, 3));

        const dropped = 'azimuth_dropped_total{reason="limited"}';
        const before = await metric(server, dropped);
        await limit(ON);
        await until("it is on", async () => (await heard()).truncated > 100);
        await limit({ mode: "on", answersPerSecond: 1_000_000, answersAtOnce: 1_000_000 });
        await until("the rate is higher", async () => (await heard()).whole === 200);
        await limit(ON);
        await until("it is lower again", async () => (await heard()).truncated > 100);
        assert.equal(await metric(server, dropped), before);

        await limit({ ...ON, slip: 0 });
        await until("it is silent", async () => {
          const { whole, truncated } = await flood(server, part, client(1), SILENT_MS);
          return whole < 100 && truncated === 0;
        });
        assert.ok((await metric(server, dropped)) > before + 100);

        await limit({ mode: "off" });
        await until("it is off", async () => (await heard()).whole === 200);
      },
    );

    await t.test(
      "requests over a limit get the configured response, or are only counted",
      async () => {
        const client = clients(4);
        const requests = { requestMode: "on", requestsPerAddress: 1, requestsPerNetwork: 1000 };
        await limit({ ...requests, requestMode: "dry-run" });
        const [over, dry] = [
          'azimuth_rate_limited_total{class="address"}',
          "azimuth_rate_limited_dry_total",
        ];
        const [overAtFirst, dryAtFirst] = [await metric(server, over), await metric(server, dry)];
        assert.deepEqual(await flood(server, oneName, client(1)), allOf(FLOOD));
        const counted = (await metric(server, dry)) - dryAtFirst;
        assert.ok(counted > FLOOD / 2);
        assert.equal((await metric(server, over)) - overAtFirst, counted);

        const part = oneName.slice(0, 100);
        await limit({ ...requests, requestAction: "truncate" });
        await until("they are truncated", async () => {
          return (await flood(server, part, client(1))).truncated > 50;
        });
        const dryBefore = await metric(server, dry);
        for (const [requestAction, rcode] of [
          ["refuse", 5],
          ["servfail", 2],
        ] as const) {
          await limit({ ...requests, requestAction });
          await until(requestAction, async () => {
            const { whole, truncated, rcodes } = await flood(server, part, client(1));
            return whole === 100 && truncated === 0 && (rcodes[rcode] ?? 0) > 50;
          });
        }
        assert.equal(await metric(server, dry), dryBefore);
        assert.ok((await metric(server, over)) - overAtFirst > counted + 150);
        // A neighbour has a bucket of its own, and the network is not full.
        assert.deepEqual(await flood(server, oneName.slice(0, 1), client(2)), allOf(1));
      },
    );

    await t.test(
      "a network is limited although each of its addresses sends only one query",
      async () => {
        const client = clients(5);
        const requests = { requestMode: "on", requestsPerAddress: 1000, requestsPerNetwork: 1 };
        await limit({ ...requests, requestAction: "refuse" });
        const of = (kind: string) => metric(server, `azimuth_rate_limited_total{class="${kind}"}`);
        const [network, address] = [await of("network"), await of("address")];
        for (let i = 1; i <= 40; i += 1) await spray(server, oneName.slice(0, 1), client(i));
        await until("one is refused", async () => (await of("network")) > network);
        assert.equal(await of("address"), address);
        assert.deepEqual(await flood(server, oneName.slice(0, 1), "127.77.1.9"), allOf(1));
      },
    );
  });
}

test("exempt clients are not rate limited", async (t) => {
  const { server, limit } = await serve(t, AUTO);

  await t.test("a dry run answers and counts, an allowed network is answered", async () => {
    const client = clients(6);
    await limit({ ...ON, mode: "dry-run" });
    assert.deepEqual(await flood(server, randomNames, client(1)), allOf(FLOOD, 3));
    assert.ok((await metric(server, "azimuth_rate_limited_dry_total")) > FLOOD / 2);
    await limit({ ...ON, allow: [client(0).concat("/24")] });
    assert.deepEqual(await flood(server, randomNames, client(1)), allOf(FLOOD, 3));
  });

  await t.test("queries with a valid TSIG signature are exempt from both limits", async () => {
    const client = clients(9)(1);
    await limit({ ...ON, requestMode: "on", requestsPerAddress: 1 });
    const plain = oneName.slice(0, 60);
    const nowSecs = Math.floor(Date.now() / 1000);
    const signed = plain.map((query) => signRequest(query, KEY, nowSecs, tsigCrypto).octets);

    assert.deepEqual(await flood(server, signed, client), allOf(60));
    assert.ok((await flood(server, plain, client)).truncated > 0);
  });

  await t.test(
    "a client with a valid cookie is exempt, and one without is sent a cookie",
    async () => {
      // Cookies are made for an address.
      const address = "127.0.0.1";
      await limit(ON);
      const own = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8);
      const withCookie = (data: Uint8Array) => ({ edns: { options: [{ code: 10, data }] } });
      const first = { name: "a.example.org.", type: "A", ...withCookie(own) };
      const { message } = await askUdp(server.v4, first);
      const cookie = message.edns!.options.find((one) => one.code === 10)!.data;
      assert.equal(cookie.length, 24);
      const names = (i: number): string => `x${i}.example.org.`;
      const known = await flood(server, many(names, withCookie(cookie)), address);
      assert.deepEqual(known, allOf(FLOOD, 3));
      // BADCOOKIE, which is whole: it brings the cookie.
      await flood(server, many(names, withCookie(own)), address);
      assert.ok((await metric(server, 'azimuth_rcode_total{rcode="BADCOOKIE"}')) > FLOOD / 2);
    },
  );
});
