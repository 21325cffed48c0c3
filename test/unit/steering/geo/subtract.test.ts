// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Prefix, parsePrefix, printPrefix } from "../../../../src/steering/geo/prefix.ts";
import { subtractPrefixes } from "../../../../src/steering/geo/subtract.ts";

function left(whole: string, ...holes: readonly string[]): readonly string[] {
  const prefixOf = (text: string) => parsePrefix(text) as Prefix;
  return subtractPrefixes(prefixOf(whole), holes.map(prefixOf)).map(printPrefix);
}

test("subtracting from a network leaves the fewest possible networks, in order", () => {
  assert.deepEqual(left("10.0.0.0/8", "11.0.0.0/8", "::/0"), ["10.0.0.0/8"]);
  assert.deepEqual(left("10.0.0.0/8", "0.0.0.0/1"), []);
  assert.deepEqual(left("10.0.0.0/8", "10.0.0.0/9", "10.128.0.0/9"), []);
  assert.deepEqual(left("192.0.2.0/30", "192.0.2.1/32"), ["192.0.2.0/32", "192.0.2.2/31"]);
  assert.deepEqual(left("::/0", "4000::/2"), ["::/2", "8000::/1"]);
});
