// SPDX-License-Identifier: Apache-2.0
/**
 * Azimuth as secondary of NSD, Knot and BIND: RFC 5936, 1995, 1996, 8945 over real sockets. One server
 * has a zone of each story, with a primary of its own.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { composeMessage } from "../../../src/dns/protocol/compose.ts";
import { Type } from "../../../src/dns/protocol/iana.ts";
import { SAVED_TABLE_NAME } from "../../../src/runtime/dataplane/saved/saved-name.ts";
import {
  createSite,
  startProcess,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask, askUdp, framed, parse } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import {
  missing,
  PRIMARY_KINDS,
  type Primary,
  type PrimaryKind,
  startPrimary,
} from "../../support/peers/primaries.ts";
import { freePort } from "../../support/ports.ts";
import { readSavedText, savedPath } from "../../support/zones/saved-zones.ts";
import { recordOf } from "../../support/zones/transfers.ts";

const SECRET =
  "c2VjcmV0LXNlY3JldC1zZWNyZXQtc2VjcmV0LXNlY3JldC1zZWNyZXQtc2VjcmV0LXNlY3JldC0xMjM0NTY3OA==";
const OTHER = Buffer.from("another secret that is long enough").toString("base64");
const ALGORITHMS = { nsd: "hmac-sha256", knot: "hmac-sha384", bind: "hmac-sha512" } as const;

const keyOf = (kind: PrimaryKind) => {
  return { name: `xfr.${kind}`, algorithm: ALGORITHMS[kind], secret: SECRET };
};

/** Zones by their first label, and who has them. */
const STORIES = {
  nsd: "nsd",
  knot: "knot",
  bind: "bind",
  "other-key": "knot",
  expires: "knot",
  strict: "nsd",
} as const satisfies Record<string, PrimaryKind>;
type Story = keyof typeof STORIES;
const NAMES = Object.keys(STORIES) as Story[];

/** A site with all zones; `start` starts the primary of one, which has the same port each time. */
async function secondarySite(t: TestContext) {
  const listen = await freePort();
  const ports = new Map<Story, number>();
  for (const name of NAMES) ports.set(name, await freePort());
  const site = createSite(t, {
    node: { listen: [`127.0.0.1:${listen}`] },
    keys: Object.fromEntries(
      PRIMARY_KINDS.map((kind) => [`xfr.${kind}`, { algorithm: ALGORITHMS[kind], secret: SECRET }]),
    ),
    remotes: Object.fromEntries(
      NAMES.map((name) => [
        name,
        { addresses: [`127.0.0.1:${ports.get(name)}`], key: `xfr.${STORIES[name]}` },
      ]),
    ),
    zones: Object.fromEntries(
      NAMES.map((name) => [`${name}.example`, { primaries: [name], strict: name === "strict" }]),
    ),
  });
  const start = async (name: Story, text: string): Promise<Primary | null> => {
    const kind = STORIES[name];
    if (missing(kind) !== false) return null;
    const secret = name === "other-key" ? OTHER : SECRET;
    const primary = await startPrimary(kind, {
      ...{ folder: site.path(`primary-${name}`), apex: `${name}.example.`, notifyPort: listen },
      ...{ port: ports.get(name)!, key: { ...keyOf(kind), secret }, text },
    });
    site.atEnd(() => primary.stop());
    return primary;
  };
  return { site, start };
}

async function addressOf(server: TestDaemon, name: string): Promise<string> {
  const { message: reply } = await askUdp(server.v4, { name, type: "A" });
  return `${reply.rcode} ${reply.answers.map((one) => one.rdata.join(".")).join(" ")}`.trim();
}

const many = Array.from({ length: 3000 }, (_, i) => `h${i} A 192.0.2.${i % 250}`);
const odd = [
  't TXT "a;b" "\\"" "\\255"',
  "*.w A 192.0.2.9",
  "\\046dot A 192.0.2.8",
  "Case MX 5 Mail",
];
const largeText = (apex: string, serial: number, ...lines: string[]): string =>
  `$ORIGIN ${apex}\n${zoneText(serial, ...odd, ...many, ...lines)}`;
const smallText = (name: Story, serial: number, address: string): string =>
  `$ORIGIN ${name}.example.\n${zoneText(serial, `a A ${address}`)}`;

test("zones of other primaries are transferred, served and saved", async (t) => {
  const { site, start } = await secondarySite(t);
  const shortLived = smallText("expires", 1, "192.0.2.1").replace("7200 1800 1209600", "2 1 4");
  const first: Readonly<Record<Story, string>> = {
    nsd: largeText("nsd.example.", 1, "a A 192.0.2.1"),
    knot: largeText("knot.example.", 1, "a A 192.0.2.1"),
    bind: largeText("bind.example.", 1, "a A 192.0.2.1"),
    "other-key": smallText("other-key", 1, "192.0.2.1"),
    expires: shortLived,
    strict: smallText("strict", 7, "192.0.2.7"),
  };
  const primaries = new Map<Story, Primary | null>();
  for (const name of NAMES) primaries.set(name, await start(name, first[name]));
  let server = await startTestDaemon(site);
  const statusOf = async (name: Story) => (await server.api(`/api/v1/zones/${name}.example`)).body;
  const serves = (name: string, address: string): Promise<true> =>
    until(
      `${name} is ${address}`,
      async () => (await addressOf(server, `${name}.example.`)) === `0 ${address}`,
    );

  for (const kind of PRIMARY_KINDS) {
    await t.test(
      `${kind}: the zone is transferred, and updated after a NOTIFY`,
      { skip: missing(kind) },
      async () => {
        const apex = `${kind}.example.`;
        await serves(`a.${kind}`, "192.0.2.1");
        assert.equal(await addressOf(server, `h2999.${apex}`), `0 192.0.2.${2999 % 250}`);
        assert.equal(await addressOf(server, `x.w.${apex}`), "0 192.0.2.9");
        const next = largeText(apex, 2, "a A 192.0.2.77", "b A 192.0.2.2");
        primaries.get(kind)!.update(next);
        await serves(`b.${kind}`, "192.0.2.2");
        assert.equal(await addressOf(server, `a.${apex}`), "0 192.0.2.77");
        assert.equal(await addressOf(server, `h7.${apex}`), "0 192.0.2.7");
        const status = await statusOf(kind);
        assert.deepEqual(
          [status.source, status.serial, status.secondary.error],
          ["secondary", 2, null],
        );
      },
    );
  }

  const noKnot = missing("knot");
  await t.test(
    "with another key nothing is transferred, and the status gives the reason",
    {
      skip: noKnot,
    },
    async () => {
      const error = await until("the status says why", async () => {
        return (await statusOf("other-key")).secondary?.error ?? null;
      });
      assert.match(error, /unsigned error|MAC|fault|NOTAUTH/);
      assert.match(await addressOf(server, "a.other-key.example."), /^2/);
    },
  );

  await t.test(
    "RFC 1035 §3.3.13: an expired zone gives SERVFAIL until the primary is back",
    {
      skip: noKnot,
    },
    async () => {
      await serves("a.expires", "192.0.2.1");
      await primaries.get("expires")!.stop();
      const asked = "a.expires.example.";
      await until("it has expired", async () => (await addressOf(server, asked)) === "2");
      assert.equal((await statusOf("expires")).state, "expired");
      await start("expires", shortLived);
      await serves("a.expires", "192.0.2.1");
    },
  );

  const noNsd = missing("nsd");
  const kept = savedPath(site.path("state"), "strict.example.");
  await t.test("a transferred zone is saved", { skip: noNsd }, async () => {
    await serves("a.strict", "192.0.2.7");
    const file = readSavedText(kept)!;
    assert.match(
      file,
      /^strict\.example\. 300 IN SOA ns1\.strict\.example\. hostmaster\.strict\.example\. 7 /,
    );
    assert.match(file, /\na\.strict\.example\. 300 IN A 192\.0\.2\.7\n/);
  });

  await t.test(
    "a version that fails the checks does not replace the last good one",
    {
      skip: noNsd,
    },
    async () => {
      // A zone without NS has a warning, and a strict zone must not.
      const unsound = smallText("strict", 8, "192.0.2.8").replace(/^.*\bNS\b.*$/m, "");
      primaries.get("strict")!.update(unsound);
      const error = await until("the status says why", async () => {
        return ((await statusOf("strict")).secondary.error as string | null) ?? null;
      });
      assert.match(error, /^the received zone has errors: ZONE_STRICT/);
      assert.ok((await server.metrics()).get("azimuth_transfers_in_unsound_total")! > 0);
      assert.equal(await addressOf(server, "a.strict.example."), "0 192.0.2.7");
      assert.match(readSavedText(kept)!, /a\.strict\.example\. 300 IN A 192\.0\.2\.7\n/);
    },
  );

  for (const primary of primaries.values()) await primary?.stop();
  await server.stop();
  // From the files alone: without the saved table, and without any primary.
  rmSync(site.path(`state/${SAVED_TABLE_NAME}`), { force: true });
  server = await startTestDaemon(site);
  for (const kind of PRIMARY_KINDS) {
    await t.test(`${kind}: the zone survives a restart`, { skip: missing(kind) }, async () => {
      await serves(`b.${kind}`, "192.0.2.2");
    });
  }
  await t.test(
    "the last good version survives a restart, until a valid one arrives",
    {
      skip: noNsd,
    },
    async () => {
      await serves("a.strict", "192.0.2.7");
      await start("strict", smallText("strict", 9, "192.0.2.9"));
      const refresh = await server.api("/api/v1/zones/strict.example/refresh", "POST");
      assert.equal(refresh.status, 200);
      await serves("a.strict", "192.0.2.9");
    },
  );
});

longTest("a secondary logs its refreshes and transfers", async (t) => {
  const primary = { serial: 5 };
  const listener = createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (octets: Buffer) => {
      const query = parse(new Uint8Array(octets.subarray(2)));
      const soa = recordOf(`@ 60 SOA ns h ${primary.serial} 2 1 3600 60`);
      const whole = [soa, recordOf("@ 60 NS ns"), recordOf("ns 60 A 192.0.2.1"), soa];
      const isSoa = query.questions[0]!.type === Type.SOA;
      const answers = isSoa ? [soa] : whole;
      socket.write(
        framed(composeMessage({ ...query, qr: true, aa: true, answers, authorities: [] })),
      );
    });
  });
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  t.after(() => listener.close());
  const { port } = listener.address() as AddressInfo;
  const [listen, bindPort] = [await freePort(), await freePort()];
  const site = createSite(t, {
    node: { listen: [`127.0.0.1:${listen}`], log: { level: "info" } },
    keys: { "xfr.bind": { algorithm: ALGORITHMS.bind, secret: SECRET } },
    remotes: {
      p: { addresses: [`127.0.0.1:${port}`] },
      bind: { addresses: [`127.0.0.1:${bindPort}`], key: "xfr.bind" },
    },
    zones: { "example.org": { primaries: ["p"] }, "signed.example": { primaries: ["bind"] } },
  });
  const apex = "signed.example.";
  const text = (serial: number, ...more: string[]) =>
    `$ORIGIN ${apex}\n${zoneText(serial, "a A 192.0.2.1", ...more)}`;
  const noBind = missing("bind");
  const bind = noBind
    ? null
    : await startPrimary("bind", {
        ...{ folder: site.path("primary"), apex, notifyPort: listen, port: bindPort },
        ...{ key: keyOf("bind"), signs: true, text: text(1) },
      });
  if (bind !== null) site.atEnd(() => bind.stop());
  const server = await startProcess(site);

  await t.test("a primary whose serial went back is reported at each refresh", async () => {
    await until("it is received", () => /"example.org.".*zone received/.test(server.stderr()));
    primary.serial = 3;
    const warnings = () => server.stderr().match(/serial":3,"have":5.*has an older serial/g) ?? [];
    await until("it is said twice", () => warnings().length >= 2);
  });

  await t.test(
    "changes of a zone that BIND signs arrive incrementally",
    { skip: noBind },
    async () => {
      const is = (name: string, address: string) =>
        until(`${name} is served`, async () => (await ask(server.v4, name)).join() === address);
      await is(`a.${apex}`, "192.0.2.1");
      for (const i of [2, 3, 4]) {
        bind!.update(text(10 * i, `n${i} A 192.0.2.${i}`));
        await is(`n${i}.${apex}`, `192.0.2.${i}`);
      }
      assert.doesNotMatch(server.stderr(), /signed.example.*(transfer failed|do not match)/);
    },
  );
});
