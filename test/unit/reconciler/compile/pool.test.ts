// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import {
  beginPool,
  createPool,
  growPool,
  restPool,
  THREADS,
  takeBegunPool,
  wakePool,
} from "../../../../src/reconciler/compile/pool.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

test("a pool that was started early is handed out only once", async (t) => {
  const { write } = createFolder(t);
  const entry = pathToFileURL(write("double.mjs", "export const double = (n) => n * 2;"));
  beginPool(entry);
  beginPool(entry);
  const pool = takeBegunPool(entry);
  assert.equal(takeBegunPool(entry), null);
  assert.equal(pool?.threads.length, 1);
  assert.equal(await pool.run(21, { name: "double" }), 42);
  await pool.destroy();
});

test("a thread that dies before it has work affects nothing else", async (t) => {
  const { write } = createFolder(t);
  const pool = createPool(pathToFileURL(write("idle.mjs", "export default () => 1;")));
  // As the pool reports it: without a listener the report itself is thrown.
  assert.doesNotThrow(() => pool.emit("error", new Error("it died idle")));
  await pool.destroy();
});

const WAIT = `const pause = new Int32Array(new SharedArrayBuffer(4));
export const wait = (ms) => void Atomics.wait(pause, 0, 0, ms);
export const nothing = () => {};`;

test("one-thread: one thread runs all jobs until the pool may grow", async (t) => {
  const pool = createPool(pathToFileURL(createFolder(t).write("wait.mjs", WAIT)));
  t.after(() => pool.destroy());
  wakePool(pool);
  const jobs = [1000, 0, 0].map((ms) => pool.run(ms, { name: "wait" }));
  assert.equal(pool.threads.length, 1);
  growPool(pool);
  assert.equal(pool.threads.length, Math.min(2, THREADS));
  await Promise.all(jobs);
});

test("idle-ends: idle threads exit, and the next job still gets a thread", async (t) => {
  const entry = pathToFileURL(createFolder(t).write("wait.mjs", WAIT));
  // Its first thread can end only if piscina follows a change of `minThreads`.
  const pool = createPool(entry, { idleMs: 10, minThreads: 1 });
  t.after(() => pool.destroy());
  for (let i = 0; i < 2; i += 1) {
    wakePool(pool);
    await pool.run(0, { name: "wait" });
    restPool(pool);
    await until("the last one ends", () => pool.threads.length === 0);
  }
});
