// SPDX-License-Identifier: Apache-2.0
/**
 * NSD, Knot and BIND as secondaries of Azimuth: the first transfer, NOTIFY, and IXFR after edits, with each
 * algorithm of TSIG and without. Afterwards they have the same records.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import {
  createSite,
  type Sections,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask, frame, openStream } from "../../support/daemon-client.ts";
import { isLong } from "../../support/long.ts";
import { axfr } from "../../support/migration/imported.ts";
import type { SharedKey } from "../../support/peers/primaries.ts";
import { missing, PRIMARY_KINDS, type PrimaryKind } from "../../support/peers/primaries.ts";
import { startSecondary } from "../../support/peers/secondaries.ts";
import { freePort } from "../../support/ports.ts";
import { createPrng, nextRandom } from "../../support/prng.ts";

const SECRET = Buffer.alloc(64, 5).toString("base64");
const keyOf = (algorithm: string): SharedKey => ({
  name: `${algorithm}.key.`,
  algorithm,
  secret: SECRET,
});

async function counter(server: TestDaemon, result: string): Promise<number> {
  const found = [...(await server.metrics())].filter(
    ([key]) => key.startsWith("azimuth_transfers_out_total") && key.includes(`"${result}"`),
  );
  return found.reduce((sum, [, value]) => sum + value, 0);
}

const soaOf = async (port: number, apex: string): Promise<string> =>
  (await ask({ host: "127.0.0.1", port }, apex, "SOA")).join();

/** Odd labels, delegations, wildcards, and `count` plain names, by chance. */
function records(count: number, seed: number): string[] {
  const prng = createPrng(seed);
  const odd = [
    '*.wild TXT "a b" "\\"quoted\\""',
    "\\000\\255\\046 A 192.0.2.99",
    "a.b.c.d.e.f.g AAAA 2001:db8::1",
    "cut NS ns.cut",
    "ns.cut A 192.0.2.98",
    "alias CNAME Target.Example.NET.",
    "_x._tcp SRV 1 2 3 www",
    "d DNAME d.example.net.",
    "unknown TYPE65280 \\# 4 01020304",
  ];
  const plain = Array.from({ length: count }, (_, i) => {
    return `h${i} A 192.0.2.${(nextRandom(prng) >>> 0) % 256}`;
  });
  return [...odd, ...plain];
}

/** `npm run test:long` takes the larger ones; 2,000 are a transfer of several messages, too. */
const [LARGER, LARGEST] = !isLong ? [1000, 2000] : [5000, 50_000];

const sizes = [
  { algorithm: null, size: 0 },
  { algorithm: "hmac-sha256", size: 300 },
  { algorithm: "hmac-md5", size: 300 },
  { algorithm: "hmac-sha384", size: LARGER },
  { algorithm: "hmac-sha512", size: LARGEST },
] as const;

interface Case {
  readonly kind: PrimaryKind;
  readonly apex: string;
  readonly key: SharedKey | null;
  readonly size: number;
  readonly port: number;
}

const cases: Case[] = [];
for (const kind of PRIMARY_KINDS) {
  for (const [i, { algorithm, size }] of sizes.entries()) {
    // Each kind and each size is tried in the short form too.
    if (!isLong && PRIMARY_KINDS[i % PRIMARY_KINDS.length] !== kind) continue;
    const key = algorithm === null ? null : keyOf(algorithm);
    cases.push({ kind, apex: `${kind}${i}.example.`, key, size, port: await freePort() });
  }
}

/** One server for all, with a zone and a remote for each. */
function sectionsOf(primaryPort: number): Sections {
  const keys = sizes.flatMap(({ algorithm }) => (algorithm === null ? [] : [keyOf(algorithm)]));
  const perCase = <T>(make: (one: Case) => T) =>
    Object.fromEntries(cases.map((one) => [one.apex.slice(0, -1), make(one)]));
  return {
    node: { listen: [`127.0.0.1:${primaryPort}`], limits: { tableMiB: 256 } },
    keys: Object.fromEntries(
      keys.map(({ name, algorithm, secret }) => [algorithm, { name, algorithm, secret }]),
    ),
    remotes: perCase(({ port, key }) => ({
      addresses: [`127.0.0.1:${port}`],
      ...(key === null ? {} : { key: key.algorithm }),
    })),
    zones: perCase(({ apex, key }) => ({
      file: `${apex}zone`,
      notify: [apex.slice(0, -1)],
      allowTransfer: key === null ? ["127.0.0.1"] : [{ key: key.algorithm }],
    })),
  };
}

test("NSD, Knot and BIND follow our zones as secondaries", async (t) => {
  const primaryPort = await freePort();
  const site = createSite(t, sectionsOf(primaryPort));
  for (const { apex, size } of cases) site.write(`${apex}zone`, zoneText(1, ...records(size, 7)));
  const server = await startTestDaemon(site);

  await t.test(
    "a client that may transfer zones may open more connections than others",
    async () => {
      const answered = async (from: string): Promise<number> => {
        const streams = await Promise.all(
          Array.from({ length: 128 }, () => openStream(server.v4, from)),
        );
        for (const { socket } of streams)
          socket.write(frame({ name: "nsd0.example.", type: "SOA" }));
        const ends = await Promise.allSettled(streams.map((one) => one.got(1)));
        for (const { socket } of streams) socket.destroy();
        return ends.filter(({ status }) => status === "fulfilled").length;
      };
      await until("all are answered", async () => (await answered("127.0.0.1")) === 128);
      assert.ok((await answered("127.0.1.1")) <= 50);
    },
  );

  for (const { kind, apex, key, size, port } of cases) {
    const skip = missing(kind) || (spawnSync("dig", ["-v"]).error !== undefined && "no dig here");
    const name = `${kind} follows a zone of ${size} names, ${key?.algorithm ?? "unsigned"}`;
    await t.test(name, { skip }, async () => {
      const folder = site.path(`peer-${apex}`);
      mkdirSync(folder, { recursive: true });
      const stop = startSecondary(kind, { folder, apex, port, primaryPort, key });
      site.atEnd(stop);
      const equal = async (what: string): Promise<void> => {
        const ours = axfr(primaryPort, apex, key);
        assert.ok(ours.length > size);
        // Cheap to ask again and again, unlike the zone.
        await until(
          what,
          async () => (await soaOf(port, apex)) === (await soaOf(primaryPort, apex)),
        );
        await until(what, () => {
          const theirs = axfr(port, apex);
          return theirs.length === ours.length && theirs.every((line, i) => line === ours[i]);
        });
      };
      await equal("it has the first version");
      if (key !== null) {
        assert.deepEqual(axfr(primaryPort, apex), [], "nobody else may have it");
        const wrong = { ...key, secret: Buffer.alloc(64, 6).toString("base64") };
        assert.deepEqual(axfr(primaryPort, apex, wrong), []);
      }
      const lines = records(size, 7);
      for (const serial of [2, 3]) {
        const before = await counter(server, "ixfr");
        lines.push(`new${serial} A 192.0.2.${serial}`);
        lines[8] = `changed TXT "${serial}"`;
        site.replace(`${apex}zone`, zoneText(serial, ...lines));
        await until(`we serve ${serial}`, async () =>
          (await soaOf(primaryPort, apex)).includes(` ${serial} `),
        );
        await equal(`it has version ${serial}`);
        assert.ok((await counter(server, "ixfr")) > before, "by IXFR");
      }
      await stop();
    });
  }
});
