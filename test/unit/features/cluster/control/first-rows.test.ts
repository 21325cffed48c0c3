// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { createFirstStoreWait } from "../../../../../src/features/cluster/control/first-rows.ts";

function createWorld(isFollower = true) {
  const world = { ms: 0, onDisk: 0, seen: 0, lags: [], hasLeader: 1, storeShared: 0 };
  const store = { poll: () => (world.seen = world.onDisk), head: () => ({ version: world.seen }) };
  const asked = [];
  const transfer = { store: () => asked[asked.push(Promise.withResolvers()) - 1].promise };
  const host = { now: () => world.ms, store, transfer, services: { storeLags: () => world.lags } };
  return {
    world,
    asked,
    waits: createFirstStoreWait(host, { figure: (name) => world[name] }, isFollower),
  };
}

test("a new server waits until it serves the store as received, and not for later changes", () => {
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

test("without a leader a new server does not wait long for a store", () => {
  const { world, waits } = createWorld();
  world.hasLeader = 0;
  assert.equal(waits(), true);
  world.ms = 5000;
  assert.equal(waits(), false);
});

test("a voter that has replayed only a part of the log waits for the rest", async () => {
  const { world, asked, waits } = createWorld(false);
  world.storeShared = 1;
  assert.deepEqual([waits(), waits(), asked.length], [true, true, 1]);
  asked[0].reject(new Error("the leader has changed"));
  await turn();
  assert.deepEqual([waits(), asked.length], [true, 2]);
  Object.assign(world, { onDisk: 7, lags: [{ scope: "a", since: 7 }] });
  asked[1].resolve();
  await turn();
  assert.equal(waits(), true);
  world.lags = [];
  assert.equal(waits(), false);
});

test("a voter does not wait for ever for a leader that confirms nothing", async () => {
  const { world, asked, waits } = createWorld(false);
  world.storeShared = 1;
  assert.equal(waits(), true);
  world.ms = 30_000;
  asked[0].reject(new Error("unknown question"));
  await turn();
  assert.equal(waits(), false);
});
