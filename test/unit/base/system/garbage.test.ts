// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import v8 from "node:v8";
import {
  collectAfterStartIfIdle,
  collectGarbage,
  collectInPause,
  whenCalm,
} from "../../../../src/base/system/garbage.ts";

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

test("a thread with deadlines collects only when other programs are idle too", async (t) => {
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

test("a thread that answers collects only in a pause of its requests, on an idle machine", async (t) => {
  const old = [{}];
  const garbage = new WeakRef(old[0]);
  await turn();
  collectGarbage();
  old.pop();
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const state = { load: 0, requests: 0, looks: 0 };
  const { mock } = t.mock.method(os, "loadavg", () => [state.load]);
  syncBuiltinESMExports();
  const isStillWaiting = (load: number, requestsPerTick: number): boolean => {
    state.load = load;
    for (let i = 0; i < 10; i += 1) {
      state.looks = 0;
      state.requests += requestsPerTick;
      t.mock.timers.tick(4000);
    }
    return state.looks > 0;
  };

  collectInPause(() => {
    state.looks += 1;
    return state.requests;
  });
  const waits = [isStillWaiting(0, 1), isStillWaiting(1000, 0), isStillWaiting(0, 0)];

  t.mock.timers.reset();
  mock.restore();
  syncBuiltinESMExports();
  assert.deepEqual([...waits, garbage.deref()], [true, true, false, undefined]);
});

const MODULE = import.meta.resolve("../../../../src/base/system/garbage.ts");

test("cached code stays valid after a collection", () => {
  const script = `
    const { cachedDataVersionTag } = await import("node:v8");
    const garbage = await import("${MODULE}");
    const before = cachedDataVersionTag();
    garbage.stopIdleCollections();
    garbage.collectGarbage();
    process.stdout.write(String(cachedDataVersionTag() === before));`;
  assert.equal(String(execFileSync(process.execPath, ["-e", script])), "true");
});

test("an overloaded machine delays a collection, but not for ever", async (t) => {
  // A copy, because servers of other tests may be waiting in the shared module.
  const { collectWhenCalm } = await import(`${MODULE}?copy`);
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(process, "cpuUsage", () => ({ user: 0, system: 0 }));
  const { mock } = t.mock.method(os, "loadavg", () => [100_000]);
  syncBuiltinESMExports();

  let calls = 0;
  collectWhenCalm(() => (calls += 1));
  const callsByMinute = [1, 2, 3, 4].map(() => {
    for (let second = 0; second < 60; second += 1) t.mock.timers.tick(1000);
    return calls;
  });

  t.mock.timers.reset();
  mock.restore();
  syncBuiltinESMExports();
  assert.deepEqual(callsByMinute, [0, 0, 0, 1]);
});

test("one collection follows a burst of work, and none comes during it or without it", async (t) => {
  const { collectAfterBursts } = await import(`${MODULE}?bursts`);
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval"] });
  t.mock.method(process, "cpuUsage", () => ({ user: 0, system: 0 }));
  const work = { utilization: 0 };
  t.mock.method(performance, "eventLoopUtilization", () => work);
  const { mock } = t.mock.method(v8, "getHeapStatistics", () => ({ total_physical_size: 1e7 }));
  syncBuiltinESMExports();

  let calls = 0;
  collectAfterBursts(() => (calls += 1));
  const callsByPhase = [0, 1, 0, 1, 0].map((utilization) => {
    work.utilization = utilization;
    for (let second = 0; second < 300; second += 1) t.mock.timers.tick(1000);
    return calls;
  });

  t.mock.timers.reset();
  mock.restore();
  syncBuiltinESMExports();
  assert.deepEqual(callsByPhase, [0, 0, 1, 1, 1], "the second burst has not grown the heap");
});
