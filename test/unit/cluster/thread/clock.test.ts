// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createClusterClock,
  createTableTime,
  findMajorityClock,
} from "../../../../src/cluster/thread/clock.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import type { RaftReport } from "../../../../src/runtime/threads/cluster-messages.ts";

test("the clock of the majority is used, and none while there is no clear majority", () => {
  assert.equal(findMajorityClock([-720_000, 10, 20]), 10);
  assert.equal(findMajorityClock([null, 10, 20]), 10);
  assert.equal(findMajorityClock([-720_000, null, 20]), null);
  assert.equal(findMajorityClock([-720_000, 20]), -720_000);
  assert.equal(findMajorityClock([]), null);
});

test("C1: only large clock differences are reported, and so is their end", (t) => {
  t.mock.method(Date, "now", () => 1_000_000);
  const reports: RaftReport[] = [];
  let aheadMs = 0;
  const log = createLog({ thread: "test", level: "silent" });
  const clock = createClusterClock(
    () => Date.now() + aheadMs,
    (one) => reports.push(one),
    log,
  );
  const times = [900, -900, 720_000, 720_900, 400].map((ms) => {
    aheadMs = ms;
    clock.poll();
    return clock.now() - Date.now();
  });
  assert.deepEqual(times, [0, 0, 720_000, 720_000, 0]);
  assert.deepEqual(
    reports,
    [0, 720_000, 0].map((offsetMs) => ({ kind: "cluster-clock", offsetMs })),
  );
});

test("delayed tables are not used to estimate the time", (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const time = createTableTime();
  const take = (at: number, sent: number): number | null => {
    now = at;
    time.take(sent);
    return time.now();
  };
  assert.equal(take(0, 5000), null);
  assert.equal(take(1000, 100_000), null);
  assert.equal(take(2000, 101_000), 101_000);
  // A relay was frozen, and sends what it has kept.
  assert.equal(take(60_000, 102_000), 159_000);
  assert.equal(take(60_001, 103_000), 159_001);
});
