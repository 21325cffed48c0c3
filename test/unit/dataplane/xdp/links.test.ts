// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLink } from "../../../../src/dataplane/xdp/links.ts";

const at = (index: number, mtu = 1500) => ({ index, hardware: [2, 0, 0, 0, 0, 1], mtu, place: 0 });

test("the program is attached again only where that can change something", () => {
  const codes = ["EBUSY", null, "EBUSY", "ERANGE", null];
  const tries: number[] = [];
  const keep = createLink({ attach: (index) => codes[tries.push(index) - 1] ?? null }, "native");
  assert.equal(keep(at(4)), "another program has the interface");
  assert.deepEqual([keep(at(4)), keep(at(4))], [null, null]);
  assert.equal(keep(null), "no Ethernet interface");
  assert.equal(keep(at(4)), null, "the program that keeps it busy is the own one");
  assert.deepEqual([keep(at(5, 9000)), keep(at(5, 9000))], ["ERANGE", "ERANGE"]);
  assert.equal(keep(at(5)), null);
  assert.deepEqual(tries, [4, 4, 4, 5, 5]);
});
