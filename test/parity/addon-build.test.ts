// SPDX-License-Identifier: Apache-2.0
/** same-result of src/reconciler/compile/addon-build.ts: the addon builds a large zone as the reference does. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { nameHash } from "../../src/base/common/hash.ts";
import { nameFromText } from "../../src/dns/protocol/names.ts";
import { createScanner } from "../../src/dns/zone/scan.ts";
import { buildWithAddon } from "../../src/reconciler/compile/addon-build.ts";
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

const buildFromWire = (job, wire) => buildWithAddon(job, wire, "wire")?.built ?? null;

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

const FILE_JOB = { ...JOB, isSecondary: false };
const TEXT = [
  ...LINES,
  ...Array.from({ length: 3000 }, (_, i) =>
    i % 100 === 0
      ? `$ORIGIN Part${i}.example.org.\r\n$TTL ${i}\n\n; remark`
      : `t${i} ${i % 7 === 0 ? i : ""} TXT ( "a"\n "b" )\n IN A 192.0.2.4`,
  ),
].join("\n");

test("a large text has the same shards, and the same facts for its edits", { skip }, () => {
  const octets = Buffer.from(TEXT);
  const { built, facts } = buildWithAddon({ ...FILE_JOB, tableOctets: TABLE_SIZE }, octets, "text");
  const reference = compileZone({ ...FILE_JOB, octets });
  assert.deepEqual([reference.faults, describe(built)], [[], describe(reference.built)]);

  const { source, recordCount } = compileZone({ ...FILE_JOB, octets, tableOctets: TABLE_SIZE });
  assert.equal(source.text.checkpoints.length, facts.checkpoints.length + 1);
  assert.ok(facts.checkpoints.length > octets.length / 9000);
  assert.deepEqual({ ...source, text: null }, { ...reference.source, text: null });
  assert.equal(recordCount, reference.recordCount);

  const scanner = createScanner({ apex: nameFromText(JOB.apex), file: "zone" });
  let from = 0;
  for (const { at, context } of source.text.checkpoints) {
    scanner.push(octets.subarray(from, at));
    assert.deepEqual({ at, context }, { at: scanner.position(), context: scanner.context() });
    from = at;
  }
});

test("a large text is declined for a finding, a directive or a very long entry", { skip }, () => {
  const job = { ...FILE_JOB, tableOctets: TABLE_SIZE };
  const long = " ".repeat(2 ** 16 - "x A 192.0.2.1".length);
  for (const line of ["x CNAME a\nx TXT a", "$GENERATE 1-2 g$ TXT a", `x${long} A 192.0.2.17\n`])
    assert.equal(buildWithAddon(job, Buffer.from(`${TEXT}\n${line}`), "text"), null);
});
