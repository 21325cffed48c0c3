// SPDX-License-Identifier: Apache-2.0
/** same-result of src/reconciler/compile/wire-build.ts: the addon builds a large secondary zone as the reference does. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { nameHash } from "../../src/base/common/hash.ts";
import { nameFromText } from "../../src/dns/protocol/names.ts";
import { buildFromWire } from "../../src/reconciler/compile/wire-build.ts";
import { compileZone } from "../../src/reconciler/compile/zone.ts";
import { type BuiltZone, shardOctets } from "../../src/serving/table/build/build-zone.ts";
import { nativeForTests } from "../support/native.ts";
import { versionOfText } from "../support/zones/saved-zones.ts";

const { reason: skip } = nativeForTests();
const JOB = { apex: "example.org.", file: "zone", steered: [], known: null, isSecondary: true };
const TABLE_SIZE = 2 ** 26;

/** Returns two labels whose names have the same hash. */
function findCollision(): readonly [string, string] {
  const seen = new Map<number, string>();
  for (let i = 0; ; i += 1) {
    const label = (Math.imul(i, 0x9e37_79b1) >>> 0).toString(36);
    const name = nameFromText(`${label}.${JOB.apex}`)!;
    const hash = nameHash(name, 0, name.length);
    if (seen.has(hash)) return [seen.get(hash)!, label];
    seen.set(hash, label);
  }
}

const [FIRST, SECOND] = findCollision();
const LINES = [
  "$TTL 300\n@ SOA ns host 1 2 3 4 5\n@ NS ns\nns A 192.0.2.1",
  `${FIRST} A 192.0.2.2\n${SECOND} TXT a\n${FIRST} TXT b\n*.${SECOND} MX 1 ${FIRST}`,
  ...Array.from({ length: 3000 }, (_, i) => `many MX ${i} .`),
  ...Array.from({ length: 2000 }, (_, i) => [
    `h${i}.a.n${i >> 4} A 192.0.2.1\n AAAA ::${i}`,
    `*.w${i} CNAME Ns`,
    `cut${i} NS ns.cut${i}\n DS 1 13 2 ab\nns.cut${i} A 192.0.2.3`,
  ]).flat(),
];

function describe({ shards, denial, ...fields }: BuiltZone) {
  const octets = Array.from(shards.at.subarray(1), (_, i) => Buffer.from(shardOctets(shards, i)));
  return { ...fields, digests: [...shards.digests], octets, denial: denial.segments };
}

/** Without the size of a table, the reference builds the zone. */
function buildBoth(more: string, known: Uint8Array | null = null) {
  const received = versionOfText([...LINES, more].join("\n"));
  const direct = buildFromWire({ ...JOB, known, tableOctets: TABLE_SIZE }, received.wire);
  return { direct, received, ...compileZone({ ...JOB, known, received }) };
}

test("a large zone has the same shards, and leaves out those that are in force", { skip }, () => {
  const first = buildBoth("");
  assert.deepEqual([first.faults, describe(first.direct!)], [[], describe(first.built!)]);

  const next = buildBoth("new TXT a", first.built!.shards.digests);
  assert.deepEqual(describe(next.direct!), describe(next.built!));
  assert.equal(describe(next.direct!).octets.filter(({ length }) => length > 0).length, 1);
  assert.equal(buildFromWire({ ...JOB, tableOctets: 2 ** 19 }, first.received.wire), null);
});

test("a large zone with a finding is left to the reference", { skip }, () => {
  for (const line of [`${SECOND} CNAME ns`, `${FIRST} TXT b`, "a.cut7 TXT hidden"]) {
    const { direct, faults } = buildBoth(line);
    assert.deepEqual([direct, faults.length], [null, 1], line);
  }
});
