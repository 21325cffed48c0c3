// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { indexZone, iterateRRsets } from "../../../../../src/dns/zone/owner-index.ts";
import { describeOverride } from "../../../../../src/state/merge/records/merge-rrset.ts";
import { mergeZoneRows } from "../../../../../src/state/merge/records/merge-zone.ts";
import { computeServedSerial } from "../../../../../src/state/merge/records/zone-file.ts";
import { baseOf, type RRsetRow } from "../../../../../src/state/store/zone-rows.ts";
import { zoneValue } from "../../../../support/table/tables.ts";

function fileOf(text: string) {
  const value = zoneValue("example.org.", `$TTL 300\n${text}\n`);
  return { value, index: indexZone(value) };
}

function setOf(line: string) {
  const { value, index } = fileOf(line);
  return [...iterateRRsets(value, index)][0] ?? null;
}

/** Written when the file had `before`; without `now` it deletes that. */
function row(before: string, now = ""): RRsetRow {
  return { ...(setOf(now) ?? { ...setOf(before)!, rdatas: [] }), base: baseOf(setOf(before)) };
}

const [ONE, TWO, THREE] = [1, 2, 3].map((last) => `a A 192.0.2.${last}`) as [
  string,
  string,
  string,
];
const SIGNED = "@ RRSIG SOA 13 2 300 20300101000000 20200101000000 1 example.org. AAAA";

const CASES: readonly (readonly [what: string, file: string, rows: RRsetRow[], fates: string])[] = [
  ["the file still says the same", `${ONE}\nb A 192.0.2.9`, [row(ONE, TWO)], "counts"],
  ["the file has another address", THREE, [row(ONE, TWO)], "overridden"],
  ["the file has another TTL", "a 60 A 192.0.2.1", [row(ONE, TWO)], "counts"],
  ["the file has dropped the set", "", [row(ONE, TWO)], "overridden"],
  ["the file has caught up", TWO, [row(ONE, TWO)], "absorbed"],
  ["the file has dropped it too", "", [row(ONE)], "absorbed"],
  ["the file has got a CNAME", "a CNAME b", [row("", TWO)], "overridden"],
  ["the file has got an address", ONE, [row("", "a CNAME b")], "overridden"],
  ["a CNAME has replaced the address", ONE, [row(ONE), row("", "a CNAME b")], "counts counts"],
  ["the replaced address changes", TWO, [row(ONE), row("", "a CNAME b")], "overridden overridden"],
  ["another type of the name changes", `${ONE}\na TXT x`, [row(ONE, TWO)], "counts"],
  ["the file is signed now", `${ONE}\n${SIGNED}`, [row(ONE, TWO)], "overridden"],
];

for (const [what, file, rows, fates] of CASES) {
  test(`${what}: ${fates}`, () => {
    assert.equal(
      [...mergeZoneRows(fileOf(file), rows)]
        .map(({ row, lost }) => (row ? "counts" : lost ? "overridden" : "absorbed"))
        .join(" "),
      fates,
    );
  });
}

const overriddenBy = (...given: Parameters<typeof mergeZoneRows>) =>
  [...mergeZoneRows(...given)].flatMap(({ lost }) => (lost ? describeOverride(lost) : []));

test("TTL and data are merged separately, also if the TTL of the base is not recorded", () => {
  const a = (ttl: number, last: number): string => `a ${ttl} A 192.0.2.${last}`;
  const cases = [
    [a(77, 1), a(77, 2), a(60, 1), a(60, 2), ""],
    [a(77, 1), a(60, 1), a(77, 3), a(60, 3), ""],
    [a(300, 1), a(60, 2), a(60, 1), a(60, 2), ""],
    [a(300, 1), a(10, 2), a(60, 1), a(60, 2), "a.example.org. A (only the TTL 10)"],
    [a(300, 1), "", a(60, 1), "", ""],
    [a(300, 1), "", a(300, 3), a(300, 3), "a.example.org. A"],
    [a(300, 1), a(60, 1), "", "", "a.example.org. A"],
  ] as const;
  for (const [base, api, file, served, named] of cases) {
    const rows = [{ ...row(base, api), ...(api === "" && { ttl: 0 }) }];
    const [verdict] = mergeZoneRows(fileOf(file), rows);
    const result = verdict!.row ?? setOf(file);
    assert.equal(baseOf(result), baseOf(setOf(served)), `${base}, ${api}, ${file}`);
    assert.equal(overriddenBy(fileOf(file), rows).join(), named);
  }
});

test("a row that was set back to the file's value is not named as overridden", () => {
  assert.deepEqual(overriddenBy(fileOf(THREE), [row(ONE, TWO)]), ["a.example.org. A"]);
  assert.deepEqual(overriddenBy(fileOf(THREE), [row(ONE, ONE)]), []);
});

test("a changed file gets its own serial or the next one, and a flushed file keeps it", () => {
  const file = { digest: "a", serial: 1, flushed: "f" };
  const serial = (digest: string, inFile: number, counter = 10) =>
    computeServedSerial({ file, serial: counter }, { digest, serial: inFile });
  assert.deepEqual(
    [serial("a", 1), serial("b", 1), serial("b", 10), serial("b", 50)],
    [10, 11, 11, 50],
  );
  assert.deepEqual([serial("f", 10), serial("f", 10, 12)], [10, 13]);
  assert.equal(serial("b", 2 ** 32 - 9, 2 ** 32 - 1), 1);
  assert.equal(
    computeServedSerial({ file: null, serial: 0 }, { digest: "b", serial: 2 ** 31 + 5 }),
    2 ** 31 + 5,
  );
});
