// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAlarms } from "../../../../src/reconciler/jobs/alarms.ts";

test("an alarm fires once at its time, and all alarms fire when the clock is set", () => {
  const clock = { wall: 1e6, steady: 0 };
  const pass = (ms: number) =>
    Object.assign(clock, { wall: clock.wall + ms, steady: clock.steady + ms });
  const alarms = createAlarms(
    () => clock.wall,
    () => clock.steady,
  );
  for (const [name, secs] of Object.entries({ soon: 1, late: 60, gone: 1 })) alarms.set(name, secs);
  alarms.clear("gone");
  assert.deepEqual(alarms.ringing(), []);
  pass(1000);
  assert.deepEqual([alarms.ringing(), alarms.ringing()], [["soon"], []]);
  assert.deepEqual(alarms.among(["soon", "gone"]), ["soon"]);
  clock.wall -= 5000;
  assert.deepEqual([alarms.ringing(), alarms.ringing()], [["soon", "late"], []]);
});
