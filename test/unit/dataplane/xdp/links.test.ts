// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import { getSystemErrorName } from "node:util";
import { createLink } from "../../../../src/dataplane/xdp/links.ts";

const at = (index: number, mtu = 1500) => ({ index, mtu });

test("the program is attached again only where that can change something", () => {
  const codes = ["EBUSY", null, "EBUSY", "ERANGE", null];
  const tries: number[] = [];
  const keep = createLink({ attach: (index) => codes[tries.push(index) - 1] ?? null }, "native");
  assert.equal(keep(at(4)), "another XDP program is attached to the interface");
  assert.deepEqual([keep(at(4)), keep(at(4))], [null, null]);
  assert.equal(keep(null), "there is no Ethernet interface of this name");
  assert.equal(keep(at(4)), null, "the program that keeps it busy is the own one");
  for (let i = 0; i < 2; i += 1) assert.match(keep(at(5, 9000)), /ERANGE.*lower its MTU of 9000/);
  assert.equal(keep(at(5)), null);
  assert.deepEqual(tries, [4, 4, 4, 5, 5]);
});

test("a driver without XDP and a VLAN each get their remedy", () => {
  const keep = createLink(
    { attach: () => getSystemErrorName(-constants.errno.EOPNOTSUPP) },
    "native",
  );
  assert.equal(keep(at(4)), "its driver does not support XDP; set node.xdp.mode: generic");
  assert.match(keep({ ...at(5), kind: "vlan" }), /name its parent interface/);
});
