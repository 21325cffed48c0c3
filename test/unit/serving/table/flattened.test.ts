// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { appendFlattened, readFlattened } from "../../../../src/serving/table/flattened.ts";
import {
  buildVariants,
  indexVariants,
  readVariants,
} from "../../../../src/serving/table/variants.ts";
import { variantSets } from "../../../support/dnssec/variant-sets.ts";

const address = Uint8Array.of(192, 0, 2, 1);
const signature = new Uint8Array(64).fill(7);
const keys = [{ fields: new Uint8Array(18), signatures: signature }];
const block = buildVariants(indexVariants(variantSets([[address]])), keys, null);

test("the flattened RRset is read back at every size, and the variants stay", () => {
  assert.equal(readFlattened(block), null);
  for (const size of [0, 1, 2, 3]) {
    const flat = { ttl: 70_000, rdatas: [address, new Uint8Array(size)], signatures: [signature] };
    const longer = appendFlattened(block, Type.A, flat);
    assert.equal(longer.length % 4, 0);
    assert.deepEqual(readFlattened(longer), flat);
    assert.deepEqual(readVariants(longer).signaturesOf([address]), [signature]);
  }
});

test("a wrong size does not lead out of the block", () => {
  const longer = appendFlattened(block, Type.A, { ttl: 1, rdatas: [address], signatures: [] });
  longer.set([255, 255], block.length + 6);
  const table = Uint8Array.of(...longer, 1, 2, 3, 4);
  assert.deepEqual(readFlattened(table.subarray(0, longer.length))?.rdatas, [address]);
});
