// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { dnskeyOf, keyOfDnskey } from "../../../../src/serving/sign/key-records.ts";
import type { Signer } from "../../../../src/serving/sign/types.ts";
import {
  hashSigner,
  keysOf,
  madeUpKey,
  signedTable,
  sourceWith,
  specWith,
} from "../../../support/dnssec/signed-table.ts";
import { digest } from "../../../support/table/tables.ts";

test("B1: a wrong signature of the DNSKEY, of the SOA, or of a whole batch is not published", () => {
  let isWrong = (_type: number): boolean => false;
  const sign: Signer["sign"] = (key, messages) => {
    const signatures = hashSigner.sign(key, messages);
    for (const i of messages.ends.keys()) {
      if (isWrong(messages.octets[(messages.ends[i - 1] ?? 0) + 1]!)) signatures[i * 64]! ^= 1;
    }
    return signatures;
  };
  const table = signedTable({ ...hashSigner, sign });
  for (const wrong of [48, 6]) {
    isWrong = (type) => type === wrong;
    assert.deepEqual(keysOf(table.sign({ source: sourceWith("") })), ["DNSSEC_NOT_VERIFIED"]);
    assert.equal(table.inForce(), null);
  }
  isWrong = () => false;
  table.sign({ source: sourceWith("") });
  const before = table.digest();
  isWrong = () => true;
  assert.deepEqual(keysOf(table.sign({ source: sourceWith("w 1 TXT a\n") })), [
    "DNSSEC_NOT_VERIFIED",
  ]);
  assert.equal(table.digest(), before);
});

test("B2: a signature is reused only if all that it covers is equal", () => {
  const table = signedTable();
  const signed = (text: string): number => {
    table.sign({ source: sourceWith(`${text}\n`) });
    return table.signed;
  };
  signed("w 60 MX 1 a.example.net.");
  assert.equal(signed("w 60 MX 1 A.Example.Net."), 0);
  assert.equal(signed("w 61 MX 1 a.example.net."), 1);
  assert.equal(signed("w 61 MX 2 a.example.net."), 1);
  assert.equal(signed("w 61 MX 2 a.example.net.\nw 61 MX 3 a.example.net."), 1);
});

test("signatures of an earlier key with the same tag are not reused", () => {
  const first = madeUpKey(1);
  // The tag is a sum, so two words may change places.
  const octets = dnskeyOf(first);
  octets.set([...octets.subarray(6, 8), ...octets.subarray(4, 6)], 4);
  const second = { ...first, ...keyOfDnskey(octets, (_, all) => digest(all)) };
  assert.equal(second.tag, first.tag);
  const table = signedTable();
  table.sign({ source: sourceWith("w 60 TXT a\n"), spec: specWith({ keys: [first] }) });
  const all = table.signed;
  table.sign({ spec: specWith({ keys: [second] }) });
  assert.equal(table.signed, all);
});
