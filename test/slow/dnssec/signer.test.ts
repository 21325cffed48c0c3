// SPDX-License-Identifier: Apache-2.0
/**
 * The signer by itself: its zones before the verifiers of ldns, BIND and Knot, long random histories, and
 * large zones in the pool.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createCompilers } from "../../../src/reconciler/compile/compilers.ts";
import { generateKey } from "../../../src/runtime/keys/key-pair.ts";
import { createSigner } from "../../../src/runtime/keys/signer.ts";
import { FLAGS_KSK, FLAGS_ZSK } from "../../../src/serving/sign/key-records.ts";
import { computeNextRenewal } from "../../../src/serving/sign/windows.ts";
import {
  ALL_KINDS,
  APEX,
  hostLines,
  keyUse,
  NOW,
  type SignedTable,
  signedTable,
  sourceWith,
  specWith,
  writtenShards,
} from "../../support/dnssec/signed-table.ts";
import { checkHistory } from "../../support/dnssec/signing-history.ts";
import { rounds, skipUnlessLong } from "../../support/long.ts";
import { findDaemon } from "../../support/peers/peers.ts";
import { workerEntry } from "../../support/program.ts";
import { name } from "../../support/table/tables.ts";

const VERIFIERS: Readonly<Record<string, readonly string[]>> = {
  "ldns-verify-zone": [],
  "dnssec-verify": ["-z", "-o", APEX],
  kzonecheck: ["-d", "on", "-o", APEX],
};
const missing = Object.keys(VERIFIERS).filter((one) => findDaemon(one) === null);
const skip = missing.length > 0 && `needs ${missing.join(", ")}`;

/** What the verifiers object to. */
function objections(t: TestContext, lines: readonly string[]): string[] {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-signer-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "zone");
  const isSoa = (line: string): number => Number(line.split(" ")[2] === "SOA");
  writeFileSync(file, `${lines.toSorted((a, b) => isSoa(b) - isSoa(a)).join("\n")}\n`);
  return Object.entries(VERIFIERS).flatMap(([program, args]) => {
    const run = spawnSync(findDaemon(program)!, [...args, file], {
      encoding: "utf8",
      timeout: 60_000,
    });
    return run.status === 0 ? [] : `${program}: ${run.stdout}${run.stderr}`;
  });
}

/** A KSK and a ZSK for each algorithm. */
function realKeys(algorithms: readonly number[]) {
  const pairs = algorithms.flatMap((one) => [
    generateKey(one, FLAGS_KSK),
    generateKey(one, FLAGS_ZSK),
  ]);
  const keys = pairs.map(({ key }, i) =>
    keyUse(key, i % 2 === 0 ? { signsZone: false, isForParent: true } : { signsKeys: false }),
  );
  return { keys, privateKeys: new Map(pairs.map(({ key, pkcs8 }) => [key.id, pkcs8])) };
}

for (const algorithms of [[13], [15, 8, 14]]) {
  test(`algorithms ${algorithms}: three verifiers accept each version of a zone`, { skip }, (t) => {
    const { keys, privateKeys } = realKeys(algorithms);
    const table = signedTable(createSigner(privateKeys));
    const edited = ALL_KINDS.replace(/^(safe|a\.b\.c|far\.below) .*\n/gm, "").concat(
      "n.e.w NS mail\n",
    );
    let serial = 0;
    for (const denial of ["nsec", "nsec3", "nsec"] as const) {
      for (const text of [ALL_KINDS, edited]) {
        serial += 1;
        const input = { spec: specWith({ keys, denial }), nowSecs: Date.now() / 1000 };
        assert.deepEqual(table.sign({ ...input, source: sourceWith(text, [], serial) }).faults, []);
        assert.deepEqual(objections(t, table.lines()), []);
      }
    }
    const forged = table.lines().map((line) => line.replace("192.0.2.25", "192.0.2.26"));
    assert.equal(objections(t, forged).length, 3);
  });
}

test("any history of a small zone gives the same result as signing from scratch", () => {
  for (let seed = 2; seed < rounds(8, 500); seed += 1) checkHistory(seed, 40, 2);
});

test("any history of a zone with changing shards and segments equals signing from scratch", () => {
  for (let seed = 0; seed < rounds(1, 50); seed += 1) checkHistory(seed, 40, 1016);
});

test("any history of a zone with slices gives the same result as signing from scratch", () => {
  for (let seed = 0; seed < rounds(1, 20); seed += 1) checkHistory(seed, 12, 4200);
});

for (const denial of ["nsec", "nsec3"] as const) {
  test(`${denial}: the pool signs a large zone as one thread does, and a renewal signs one slice`, {
    skip: denial === "nsec" && skipUnlessLong,
  }, async (t) => {
    const compilers = createCompilers(workerEntry("compiler"));
    t.after(() => compilers.close());
    const { keys, privateKeys } = realKeys([denial === "nsec" ? 13 : 15]);
    const spec = specWith({ keys, denial });
    const inPool = async (table: SignedTable, fields: object) => {
      const { value } = await compilers.sign(
        {
          ...table.inputOf({ spec, ...fields }),
          privateKeys,
        },
        false,
        () => {},
      );
      table.put(value!);
      return value!;
    };
    const source = sourceWith(hostLines(4200));
    const table = signedTable(undefined, 16 << 20);
    const first = await inPool(table, { source });
    assert.equal(first.signing!.source, source);
    assert.equal(first.shards.verified, true);
    const nowSecs = computeNextRenewal(spec, name(APEX), source.ownerCount, NOW);
    const renewed = await inPool(table, { nowSecs });
    assert.ok(Math.abs(renewed.signing!.made! / first.signing!.made! - 0.5) < 0.05);
    assert.ok(writtenShards(renewed) <= writtenShards(first) / 2 + 1);
    if (denial === "nsec3") {
      // Ed25519 gives equal signatures without the addon too.
      const alone = signedTable(createSigner(privateKeys), 16 << 20);
      alone.sign({ source, spec, nowSecs });
      assert.equal(table.digest(), alone.digest());
    }
    const job = { ...table.inputOf({ spec, nowSecs: 2e9 }), privateKeys: new Map() };
    await assert.rejects(
      compilers.sign(job, false, () => {}),
      /private key/,
    );
    assert.equal((await inPool(table, { nowSecs })).signing!.made, 0, "the pool goes on");
  });
}

test("the digests of a large zone are those of its present version, whoever has changed a copy", () => {
  const table = signedTable(undefined, 32 << 20);
  const hosts = hostLines(66_000);
  for (const serial of [1, 2, 1]) {
    const built = sourceWith(hosts, [], serial);
    table.put(built);
    table.inForce()!.header.shardDigests.fill(0);
    assert.deepEqual(table.inForce()!.header.shardDigests, built.shards.digests);
  }
});
