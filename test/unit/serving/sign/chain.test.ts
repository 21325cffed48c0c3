// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { putHashLabel } from "../../../../src/dns/protocol/hash-label.ts";
import { compareNames } from "../../../../src/dns/protocol/names.ts";
import {
  chainKeyFromName,
  collectSortedKeys,
  encodeNsecTypeBitmap,
  findNextChainKey,
  nameFromChainKey,
} from "../../../../src/serving/sign/chain.ts";
import { name } from "../../../support/table/tables.ts";

const apex = name("example.");

test("keys convert back to their names, and sort in canonical order", () => {
  const owners = [
    "",
    "a.",
    "z.a.",
    "\\000.a.",
    "\\001\\000.z.",
    "*.z.",
    "\\200.z.",
    "a\\000.",
    "ab.",
  ];
  const names = owners.map((owner) => name(`${owner}example.`));
  const added = collectSortedKeys((add) => {
    for (const one of names) add(chainKeyFromName("nsec", one, apex));
  });
  const sorted = names.toSorted(compareNames);
  for (const [i, one] of sorted.entries()) {
    const next = findNextChainKey({ kept: null, added }, chainKeyFromName("nsec", one, apex));
    assert.deepEqual(nameFromChainKey(next, apex), sorted[(i + 1) % sorted.length]);
  }
});

test("the key of NSEC3 is the hash without salt and iterations", () => {
  const label = new Uint8Array(33);
  putHashLabel(label, 0, chainKeyFromName("nsec3", name("a.example."), apex), 0);
  assert.equal(Buffer.from(label.subarray(1)).toString(), "6cd522290vma0nr8lqu1ivtcofj94rga");
});

test("a bitmap has a block for each 256 types, without zeros at its end (RFC 4034 §4.3)", () => {
  const first = [0, 6, 0x40, 1, 0, 0, 0, 3];
  assert.deepEqual(encodeNsecTypeBitmap([1, 15, 46, 47, 1234]), [
    ...first,
    4,
    27,
    ...Array(26).fill(0),
    0x20,
  ]);
  assert.deepEqual(encodeNsecTypeBitmap([]), []);
});
