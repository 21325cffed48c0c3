// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  scheduleWrites,
  type WriteScheduleOptions,
} from "../../../../src/state/files/write-schedule.ts";

function schedule(options: Pick<WriteScheduleOptions, "write"> & Partial<WriteScheduleOptions>) {
  let ms = 0;
  const reasons: string[] = [];
  const writes = scheduleWrites({
    name: "a.json",
    log: { error: ({ reason }) => reasons.push(reason) },
    now: () => ms,
    intervalMs: () => 10,
    ...options,
  });
  const tickAt = (...times: readonly number[]): void => {
    for (ms of times) writes.tick();
  };
  return { tickAt, close: writes.close, reasons, now: () => ms };
}

test("W1: writes keep the interval, except the last one", () => {
  for (const [delaysFirst, expected] of [
    [false, [0, 10, 19]],
    [true, [10, 19]],
  ] as const) {
    const times: number[] = [];
    const { tickAt, close, now } = schedule({ delaysFirst, write: () => void times.push(now()) });
    tickAt(0, 9, 10, 19);
    void close();
    assert.deepEqual(times, expected);
  }
});

test("W1: the last write waits for one that is running", async () => {
  const running = Promise.withResolvers<void>();
  let count = 0;
  const { tickAt, close } = schedule({
    write() {
      count += 1;
      return running.promise;
    },
  });
  tickAt(0, 100);
  const closed = close();
  assert.equal(count, 1);
  running.resolve();
  await closed;
  assert.equal(count, 2);
});

test("W2: a failure is logged once for each reason and each outage", () => {
  const outcomes = ["full", "full", "read-only", "", "read-only"];
  const { tickAt, reasons } = schedule({
    write() {
      const reason = outcomes.shift();
      if (reason !== "") throw new Error(reason);
    },
  });
  tickAt(0, 10, 20, 30, 40);
  assert.deepEqual(reasons, ["full", "read-only", "read-only"]);
});
