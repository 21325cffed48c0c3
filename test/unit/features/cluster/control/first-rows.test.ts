// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFirstRows } from "../../../../../src/features/cluster/control/first-rows.ts";

function createWorld() {
  const world = { ms: 0, onDisk: 0, seen: 0, lags: [], hasLeader: 1, storeShared: 0 };
  const store = { poll: () => (world.seen = world.onDisk), head: () => ({ version: world.seen }) };
  const host = { now: () => world.ms, store, services: { storeLags: () => world.lags } };
  return { world, waits: createFirstRows(host, { figure: (name) => world[name] }) };
}

test("a new server waits until it serves the store as it has come, and not for later changes", () => {
  const { world, waits } = createWorld();
  assert.equal(waits(), true);
  world.ms = 600_000;
  assert.equal(waits(), true, "the copy may take long");
  Object.assign(world, { storeShared: 1, onDisk: 7, lags: [{ scope: "a", since: 7 }] });
  assert.equal(waits(), true);
  world.onDisk = 8;
  world.lags = [
    { scope: "a", since: 8 },
    { scope: "b", since: 1, reason: "it has an error" },
  ];
  assert.equal(waits(), false);
});

test("without a leader it does not wait long for a store", () => {
  const { world, waits } = createWorld();
  world.hasLeader = 0;
  assert.equal(waits(), true);
  world.ms = 5000;
  assert.equal(waits(), false);
});
