// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseStoreSource, type Other } from "../../../../src/cluster/store/raft-source.ts";

const file = (isShared: boolean, position = 10, version = 3) => ({ isShared, position, version });

function source(states: readonly Other["state"][], isNew = false, leader = "ns1") {
  const others = states.map((state, i) => ({ name: `ns${i + 2}`, state }));
  return Object.values(
    chooseStoreSource({ own: { position: 10, version: 3 }, isNew, leader, others }),
  ).join(" ");
}

test("a shared store is copied from the server that is furthest ahead, unless all are behind", () => {
  assert.equal(source([file(true), file(true, 11), "away"]), "copy ns3");
  assert.equal(source([file(true, 9)]), "wait ");
});

test("O1: no new store is created while an absent server may have one", () => {
  assert.equal(source(["away", file(false)]), "wait ns2");
  assert.equal(source(["away", file(false)], true), "begin");
  assert.equal(source(["silent", file(false)], true), "wait ns2");
  assert.equal(source([file(false, 9)]), "wait ");
  assert.equal(source([]), "begin");
});

test("the cluster starts from the store with the highest version, and the leader's wins a tie", () => {
  assert.equal(source([file(false, 10, 4)]), "wait ");
  assert.equal(source([file(false)], false, "ns2"), "wait ");
  assert.equal(source([file(false, 10, 2)], false, "ns2"), "begin");
});
