// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { dnskeyOf, dnskeyText } from "../../../../src/serving/sign/key-records.ts";
import type { KeyUse, SigningSpec } from "../../../../src/serving/sign/types.ts";
import {
  keysOf,
  linesOf,
  madeUpKey,
  signedTable,
  sourceWith,
  specWith,
} from "../../../support/dnssec/signed-table.ts";

const textOf = (key: KeyUse): string => dnskeyText(dnskeyOf(key));
const table = signedTable();

function sign(text: string, fields: Partial<SigningSpec>): string[] {
  return keysOf(table.sign({ source: sourceWith(text), spec: specWith(fields) }));
}

/** The tags of the keys that sign a type at the apex. */
const signersOf = (type: string): number[] =>
  linesOf(table, "RRSIG")
    .map((line) => line.split(" "))
    .filter((words) => words[2] === type)
    .map((words) => Number(words[8]));

test("each key is published, signs, and goes to the parent according to its use", () => {
  const ksk = madeUpKey(1, { signsZone: false, isForParent: true });
  const zsk = madeUpKey(2, { signsKeys: false });
  const coming = madeUpKey(3, { signsKeys: false, signsZone: false, isPublished: false });
  assert.deepEqual(sign("", { keys: [ksk, zsk, coming], dnskeyTtlSecs: 77 }), []);
  assert.deepEqual(linesOf(table, "DNSKEY"), [ksk, zsk].map((key) => `@ 77 ${textOf(key)}`).sort());
  assert.deepEqual(linesOf(table, "CDNSKEY"), [`@ 77 ${textOf(ksk)}`]);
  assert.match(linesOf(table, "CDS").join(), new RegExp(`^@ 77 ${ksk.tag} 13 2 \\w{64}$`));
  for (const type of ["DNSKEY", "CDS", "CDNSKEY"]) assert.deepEqual(signersOf(type), [ksk.tag]);
  assert.deepEqual(signersOf("SOA"), [zsk.tag]);
});

test("another provider's records are published beside ours, and a copy of ours only once", () => {
  const [own, other] = [madeUpKey(1, { isForParent: true }), madeUpKey(2)];
  const text = [own, other].map((key) => `@ 5 DNSKEY ${textOf(key)}\n@ 5 CDNSKEY ${textOf(key)}\n`);
  assert.deepEqual(sign(`${text.join("")}@ 5 CDS 0 0 0 00\n`, { keys: [own] }), []);
  const both = [own, other].map((key) => `@ 3600 ${textOf(key)}`).sort();
  assert.deepEqual([linesOf(table, "DNSKEY"), linesOf(table, "CDNSKEY")], [both, both]);
  assert.match(linesOf(table, "CDS").join(), new RegExp(`^@ 3600 ${own.tag} 13 2 \\w+$`));
  sign(text.join(""), { keys: [own], deletesDs: true });
  assert.deepEqual(linesOf(table, "CDNSKEY"), ["@ 3600 0 3 0 AA=="]);
  assert.deepEqual(linesOf(table, "CDS"), ["@ 3600 0 0 0 00"]);
});

test("a foreign key of another algorithm, and a ZONEMD, are findings", () => {
  const text = `@ 5 DNSKEY ${textOf(madeUpKey(2, {}, 15))}\n@ 5 ZONEMD 1 1 1 ${"00".repeat(48)}\n`;
  assert.deepEqual(sign(text, {}), ["DNSSEC_ZONEMD", "DNSSEC_FOREIGN_KEY"]);
  assert.equal(linesOf(table, "DNSKEY").length, 2);
  assert.deepEqual(linesOf(table, "ZONEMD"), []);
});

test("the SOA expires before the signatures, and is refreshed several times until then", () => {
  const timesWith = (validitySecs: number) => {
    sign("", { schedule: { ...specWith({}).schedule, validitySecs, renewSecs: 1000 } });
    return linesOf(table, "SOA")[0]!.split(" ").slice(-4, -1).map(Number);
  };
  const [refresh, retry, expire] = timesWith(1e8);
  assert.deepEqual(timesWith(expire! + 999), [refresh, retry, expire! - 1]);
  assert.deepEqual(timesWith(1040), [10, 10, 40]);
});

test("the spec alone decides on NSEC3PARAM", () => {
  sign("@ 0 NSEC3PARAM 1 0 5 abcd\n", { denial: "nsec3" });
  assert.deepEqual(linesOf(table, "NSEC3PARAM"), ["@ 120 1 0 0 -"]);
  sign("@ 0 NSEC3PARAM 1 0 5 abcd\n", { denial: "nsec" });
  assert.deepEqual(linesOf(table, "NSEC3PARAM"), []);
});

test("keys with one tag, and keys that no validator could use, are refused", () => {
  const key = madeUpKey(1);
  for (const keys of [
    [key, { ...key, id: "other" }],
    [{ ...key, tag: key.tag ^ 1 }],
    [{ ...key, isPublished: false }],
    [{ ...key, signsKeys: false }],
    [{ ...key, signsZone: false }, madeUpKey(2, { isPublished: false })],
  ]) {
    assert.deepEqual(sign("", { keys }), ["DNSSEC_KEYS_UNUSABLE"]);
  }
});
