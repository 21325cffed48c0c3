// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { nameToText } from "../../../../../src/dns/protocol/names.ts";
import { groupRowsByOwner } from "../../../../../src/state/merge/records/owners.ts";
import { nameOfKey, rowKey } from "../../../../../src/state/store/zone-rows.ts";

const octet = fc.constantFrom(...Buffer.from("a-*. \\!"), 0, 200);
const label = fc.array(octet, { minLength: 1, maxLength: 2 }).map((one) => [one.length, ...one]);
const owner = fc.array(label, { maxLength: 2 }).map((one) => Uint8Array.of(...one.flat(), 0));
const keys = fc.uniqueArray(fc.record({ owner, type: fc.constantFrom(1, 5, 16) }).map(rowKey), {
  maxLength: 40,
  size: "max",
});
const asStored = (list) => list.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));

test("each owner comes once, with all its rows of each kind", () => {
  const property = fc.property(keys, keys, keys, (rows, taken, others) => {
    const texts = asStored(taken).map((key) => ({ key, text: key }));
    const found = [...groupRowsByOwner(asStored(rows).map(nameOfKey), texts, others)];
    assert.equal(new Set(found.map(({ owner }) => nameToText(owner))).size, found.length);
    const listed = found.flatMap(({ owner, rrsets }) =>
      rrsets.map(({ type, stored, pastText }) => [
        rowKey({ owner, type }),
        stored ? rowKey(stored) : null,
        pastText ?? null,
      ]),
    );
    const expected = Array.from(new Set([...rows, ...taken, ...others]), (key) => [
      key,
      ...[rows, taken].map((list) => (list.includes(key) ? key : null)),
    ]);
    assert.deepEqual(listed.sort(), expected.sort());
  });
  fc.assert(property, { seed: 1 });
});
