// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { collectAfterStartIfIdle, collectGarbage, whenCalm } from "../../../src/system/garbage.ts";

test("unused memory is returned to the system", () => {
  const size = 64 * 1024 * 1024;
  // Garbage of other tests in this process must not be freed between two measurements.
  collectGarbage();
  const before = process.memoryUsage().arrayBuffers;
  let held: Uint8Array | null = new Uint8Array(size);
  assert.ok(process.memoryUsage().arrayBuffers >= before + held.length / 2);
  held = null;
  collectGarbage();
  assert.ok(process.memoryUsage().arrayBuffers < before + size / 2);
});

test("work that can wait is done once, when the process is no longer busy", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  let micros = Number.POSITIVE_INFINITY;
  t.mock.method(process, "cpuUsage", () => ({ user: micros, system: 0 }));
  let calls = 0;
  const wait = (): void => {
    for (let i = 0; i < 10; i += 1) t.mock.timers.tick(4000);
  };
  whenCalm(() => (calls += 1));
  wait();
  assert.equal(calls, 0);
  micros = 1000;
  wait();
  assert.equal(calls, 1);
});

test("a thread with deadlines collects only when other programs are calm too", async (t) => {
  const old = [{}];
  const garbage = new WeakRef(old[0]);
  await turn();
  collectGarbage();
  old.pop();
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(process, "cpuUsage", () => ({ user: 0, system: 0 }));
  let load = 1000;
  const { mock } = t.mock.method(os, "loadavg", () => [load]);
  syncBuiltinESMExports();
  const looksWithin = (ticks: number): number => {
    mock.resetCalls();
    for (let i = 0; i < ticks; i += 1) t.mock.timers.tick(4000);
    return mock.callCount();
  };
  collectAfterStartIfIdle();
  looksWithin(10);
  const whileBusy = looksWithin(10);
  load = 0;
  looksWithin(10);
  const afterwards = looksWithin(10);
  // Otherwise the imports of later tests would keep the mocked timers.
  t.mock.timers.reset();
  mock.restore();
  syncBuiltinESMExports();
  assert.deepEqual([whileBusy > 0, afterwards, garbage.deref()], [true, 0, undefined]);
});
