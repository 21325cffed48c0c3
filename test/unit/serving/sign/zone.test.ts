// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildEmptyZone } from "../../../../src/serving/table/build/build-zone.ts";
import {
  APEX,
  DAY,
  keysOf,
  linesOf,
  NOW,
  signedTable,
  sourceWith,
  specWith,
} from "../../../support/dnssec/signed-table.ts";
import { checkHistory } from "../../../support/dnssec/signing-history.ts";
import { digest, name } from "../../../support/table/tables.ts";

test("Z1: any order of edits, renewals, pools and keys gives the same zone as signing from scratch", () => {
  for (const seed of [0, 1]) checkHistory(seed, 16, 1);
});

test("a renewal without an edit replaces every signature, in one version with a newer serial", () => {
  const table = signedTable();
  const first = table.sign({ source: sourceWith("w 60 TXT a\n") }).value!;
  const before = linesOf(table, "RRSIG");
  const renewed = table.sign({ nowSecs: NOW + 4 * DAY }).value!;
  assert.ok(renewed.serial > first.serial);
  assert.equal(linesOf(table, "SOA")[0]!.split(" ")[4], `${renewed.serial}`);
  assert.deepEqual(
    linesOf(table, "RRSIG").filter((one) => before.includes(one)),
    [],
  );
  assert.deepEqual([table.signed, renewed.signing!.source.serial], [before.length, 1]);
});

test("a zone that was served unsigned is signed from the table, under a newer serial", () => {
  const table = signedTable();
  table.put(sourceWith("w 60 TXT a\n", [], 0xffff_ffff));
  const schedule = { ...specWith().schedule, serialOffset: 0 };
  const { signed, serial } = table.sign({ spec: specWith({ schedule }) }).value!;
  assert.deepEqual([signed, serial], [true, 0]);
});

test("the served serial rises when that of the source falls", () => {
  const table = signedTable();
  const signSerial = (serial: number): number =>
    table.sign({ source: sourceWith("w 60 TXT a\n", [], serial) }).value!.serial;

  const first = signSerial(2_025_010_401);
  assert.equal(signSerial(2_024_010_401), first + 1);
  assert.equal(signSerial(2_024_010_402), first + 2);
  assert.ok(table.sign({ nowSecs: NOW + 4 * DAY }).value!.serial > first + 2);
});

test("a placeholder stays one, and is replaced by a signed zone", () => {
  const table = signedTable();
  assert.deepEqual(keysOf(table.sign()), ["TABLE_REFERENCE"]);
  table.put(buildEmptyZone(name(APEX), digest));
  assert.equal(table.sign().value!.signing, undefined);
  assert.equal(table.sign({ source: sourceWith("") }).value!.signed, true);
});

test("without keys the source is served, and its serial does not go back", () => {
  const table = signedTable();
  const { serial } = table.sign({ source: sourceWith("w 60 TXT a\n"), nowSecs: NOW + 9 * DAY })
    .value!;
  const spec = specWith({ keys: [] });
  const off = table.sign({ spec }).value!;
  assert.deepEqual([off.signed, off.serial], [false, serial + 1]);
  assert.deepEqual(
    table.lines().map((line) => line.split(" ")[2]),
    ["NS", "SOA", "TXT"],
  );
  assert.equal(table.sign({ spec, source: sourceWith("", [], 2) }).value!.serial, serial + 2);
});

test("without keys a source that was signed elsewhere is served as it is", () => {
  const [table, other] = [signedTable(), signedTable()];
  other.sign({ source: sourceWith("w 60 TXT a\n"), spec: specWith({ denial: "nsec3" }) });
  const text = other.lines().filter((line) => !/^\S+ \d+ (SOA|NS) /.test(line));
  const spec = specWith({ keys: [] });
  table.sign({ spec, source: sourceWith(`${text.join("\n")}\n`, [], 2) });
  table.sign({ spec: { ...spec, step: 2 } });
  assert.deepEqual(table.lines(), other.lines());
});

test("the largest TTL counts what is signed, and falls when its record goes", () => {
  const table = signedTable();
  const largest = (text: string): number => {
    table.sign({ source: sourceWith(`cut 99999 NS ns.cut\nns.cut 99999 A 192.0.2.1\n${text}`) });
    return table.facts().largestTtl;
  };
  assert.deepEqual([largest("w 7200 TXT a\n"), largest("")], [7200, 3600]);
});
