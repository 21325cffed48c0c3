// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createUnshared, RETURN_MS } from "../../../../src/features/verdicts/unshared.ts";

function open() {
  const clock = { now: 0 };
  const lease = (state: "up" | "down", forMs = 1000) => ({
    value: { state, reason: "", by: "" },
    ...{ forMs, endsAt: clock.now + forMs },
  });
  const stored = new Map([
    ["p a", lease("up")],
    ["p b", lease("up")],
  ]);
  const present = createUnshared(stored, () => clock.now);
  const send = (key: string, state: "up" | "down") =>
    present.take(key.slice(0, 2), new Map([[key, lease(state)]]));
  const states = () =>
    [...present.entries()].map(([key, one]) => `${key} ${one.value.state}`).sort();
  return { clock, stored, present, send, states };
}

test("U1: a verdict whose heartbeat stops expires only while other heartbeats continue", () => {
  const { clock, present, send, states } = open();
  send("p a", "up");
  clock.now = 5000;
  present.tick(true);
  send("q c", "down");
  assert.deepEqual(states(), ["p a up", "p b up", "q c down"]);
  assert.deepEqual(send("p d", "up"), ["p d", "p a"]);
  assert.deepEqual(states(), ["p b up", "p d up", "q c down"], "b was never sent here");
});

test("U2: the store decides again when the cluster is back", () => {
  const { clock, stored, present, send, states } = open();
  for (const key of ["p a", "p b", "p c"]) send(key, "down");
  present.written(["p a"]);
  assert.deepEqual(present.tick(false), []);
  clock.now = RETURN_MS;
  assert.deepEqual(present.tick(false), ["p c"]);
  assert.deepEqual(states(), ["p a up", "p b down"]);
  stored.delete("p b");
  assert.deepEqual(present.tick(false), ["p b"]);
});
