// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { isPrivateAddress } from "../../../../src/serving/answer/private-address.ts";
import { parsePrefix } from "../../../../src/steering/geo/prefix.ts";
import { privatePrefixes } from "../../../../src/steering/geo/private.ts";

test("the private IPv4 addresses are exactly those of the maps", () => {
  const ranges = privatePrefixes
    .map(parsePrefix)
    .filter(({ family }) => family === 4)
    .map(({ octets, length }) => {
      const first = Buffer.from(octets).readUInt32BE();
      return [first, first + 2 ** (32 - length) - 1];
    });

  for (const address of ranges.flatMap(([first, last]) => [first - 1, first, last, last + 1])) {
    const isListed = ranges.some(
      ([first, last]) => address >>> 0 >= first && address >>> 0 <= last,
    );
    assert.equal(isPrivateAddress(4, address | 0), isListed, address.toString(16));
  }
});
