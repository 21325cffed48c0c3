// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { getPriority } from "node:os";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import {
  lowerEnginePriority,
  NICE_COMPILE,
  NICE_CONTROL,
  readOwnTaskId,
  readRunQueueWaitMs,
  setKeepPriorities,
  startWithLowerPriority,
} from "../../../../src/base/system/priority.ts";

/** By name of the thread. */
function niceness() {
  const tasks = readdirSync("/proc/self/task").map((task) => {
    const stat = readFileSync(`/proc/self/task/${task}/stat`, "utf8");
    const end = stat.lastIndexOf(")");
    return [stat.slice(stat.indexOf("(") + 1, end), Number(stat.slice(end + 2).split(" ")[16])];
  });
  return new Map(tasks as [string, number][]);
}

test("a thread lowers its own priority, and that of no other thread", {
  skip: process.platform !== "linux" && "only Linux has niceness by thread",
}, async (t) => {
  const module = new URL("../../../../src/base/system/priority.ts", import.meta.url).href;
  const program = `
    import { parentPort } from "node:worker_threads";
    import { lowerThreadPriority, NICE_CONTROL } from ${JSON.stringify(module)};
    lowerThreadPriority(NICE_CONTROL);
    parentPort.on("message", () => {});
    parentPort.postMessage("done");`;
  const url = new URL(`data:text/javascript,${encodeURIComponent(program)}`);
  const worker = new Worker(url, { name: "gives-way" });
  t.after(() => worker.terminate());
  await new Promise((resolve) => worker.once("message", resolve));
  assert.equal(niceness().get("gives-way"), getPriority() + NICE_CONTROL);
  assert.equal(getPriority(process.pid), getPriority());
});

test("a new thread has its priority lowered before it runs any code", {
  skip: process.platform !== "linux" && "only Linux has niceness by thread",
}, async (t) => {
  const program = `require("node:worker_threads").parentPort.on("message", () => {});`;
  const start = () => new Worker(program, { eval: true, name: "lowered" });
  const worker = startWithLowerPriority(3, start);
  t.after(() => worker.terminate());
  await new Promise((resolve) => worker.once("online", resolve));
  assert.equal(niceness().get("lowered"), Math.min(19, getPriority() + 3));
  assert.equal(getPriority(process.pid), getPriority());
});

test("the threads of V8 get a lower priority, under each name that Node.js has for them", {
  skip: process.platform !== "linux" && "only Linux has niceness by thread",
}, async (t) => {
  const program = `require("node:worker_threads").parentPort.on("message", () => {});`;
  const worker = new Worker(program, { eval: true, name: "node-V8Worker" });
  t.after(() => worker.terminate());
  await new Promise((resolve) => worker.once("online", resolve));
  lowerEnginePriority();
  const values = [...niceness()].flatMap(([name, nice]) => (name.includes("V8") ? [nice] : []));
  assert.deepEqual(new Set(values), new Set([Math.min(19, getPriority() + NICE_COMPILE)]));
});

test("with kept priorities no thread is lowered, nor one that such a thread starts", {
  skip: process.platform !== "linux" && "only Linux has niceness by thread",
}, async (t) => {
  setKeepPriorities(true);
  t.after(() => setKeepPriorities(false));
  const module = new URL("../../../../src/base/system/priority.ts", import.meta.url).href;
  const program = `
    import { once } from "node:events";
    import { getPriority } from "node:os";
    import { parentPort, Worker, workerData } from "node:worker_threads";
    import { lowerThreadPriority, NICE_COMPILE } from ${JSON.stringify(module)};
    lowerThreadPriority(NICE_COMPILE);
    const inner = workerData ? await once(new Worker(new URL(workerData)), "message") : [];
    parentPort.postMessage([getPriority(), ...inner.flat()]);`;
  const url = new URL(`data:text/javascript,${encodeURIComponent(program)}`);
  const worker = startWithLowerPriority(3, () => new Worker(url, { workerData: url.href }));
  assert.deepEqual(await once(worker, "message"), [[getPriority(), getPriority()]]);
});

test("the scheduler wait time of a thread is read by its id", {
  skip: !existsSync("/proc/thread-self/schedstat") && "needs the statistics of Linux's scheduler",
}, () => {
  assert.equal(readOwnTaskId(), process.pid);
  const waitedMs = () => readFileSync("/proc/thread-self/schedstat", "latin1").split(" ")[1] / 1e6;
  const [before, found, after] = [waitedMs(), readRunQueueWaitMs(readOwnTaskId()), waitedMs()];
  assert.ok(before <= found && found <= after);
  assert.equal(readRunQueueWaitMs(0), 0);
});
