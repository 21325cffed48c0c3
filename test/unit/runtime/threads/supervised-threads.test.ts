// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { open } from "node:fs/promises";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import type { ThreadReport } from "../../../../src/runtime/dataplane/threads.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import {
  createSupervisedThreads,
  firstMessage,
} from "../../../../src/runtime/threads/supervised-threads.ts";
import { createSite, until } from "../../../support/daemon.ts";
import { longTest } from "../../../support/long.ts";

/** Says a word, ends when it is told to `stop`, dies when it is told anything else. */
const CODE = `
  const { parentPort } = require("node:worker_threads");
  parentPort.postMessage("up");
  parentPort.on("message", (word) => {
    if (word.kind !== "stop") throw new Error("told to die");
    parentPort.close();
  });`;

function posting() {
  const lines: string[] = [];
  const log = createLog({
    thread: "test",
    destination: { write: (line) => void lines.push(line) },
  });
  const heard: (readonly ThreadReport[])[] = [];
  const supervised = createSupervisedThreads(log, (threads) => heard.push(threads));
  let ends = 0;
  const post = supervised.add(
    "one",
    () => new Worker(CODE, { eval: true }),
    () => {
      ends += 1;
    },
  );
  return { supervised, post, lines, heard, ends: () => ends };
}

const up = (message: unknown): string | null => (message === "up" ? "up" : null);

test("M2: a thread that exits unexpectedly is restarted, and the restart is announced", async () => {
  const { supervised, post, lines, heard, ends } = posting();
  const first = supervised.run(post);
  assert.equal(await firstMessage(first, up), "up");
  supervised.running(post);
  first.postMessage({ kind: "die" });
  await until("another one", () => post.worker !== null && post.worker !== first);
  assert.equal(ends(), 1);
  assert.equal(supervised.threads.get("one"), post.worker);
  const states = heard.map(([one]) => `${one!.state} ${one!.restarts}`);
  assert.deepEqual(states, ["running 0", "restarting 1"]);
  assert.match(lines.join(""), /thread failed.*\n.*will be restarted/);
  await supervised.stop([]);
});

test("threads stop on request, the first group first, and none is restarted", async () => {
  const { supervised, post } = posting();
  const order: string[] = [];
  const other = supervised.add("two", () => new Worker(CODE, { eval: true }));
  for (const one of [post, other]) {
    const worker = supervised.run(one);
    worker.once("exit", () => order.push(one.name));
    await firstMessage(worker, up);
  }
  await supervised.stop(["two"]);
  assert.deepEqual(order, ["two", "one"]);
  assert.equal(post.worker, null);
  await supervised.stop([]);
});

test("a thread held for another process stops, and is restarted only on release", async () => {
  const { supervised, post, ends } = posting();
  const first = supervised.run(post);
  await firstMessage(first, up);
  await supervised.hold(["one", "missing"]);
  assert.deepEqual([supervised.isHolding, post.worker, ends()], [true, null, 1]);
  supervised.release();
  assert.equal(supervised.isHolding, false);
  assert.notEqual(post.worker, first);
  await firstMessage(post.worker!, up);
  await supervised.finish({ kind: "stop" }, 60_000);
  assert.equal(post.worker, null);
});

test("a held thread that has left keeps serving its clients, and release replaces it", async () => {
  const { supervised, post } = posting();
  const leaving = CODE.replace("parentPort.close()", 'parentPort.postMessage({ kind: "left" })');
  const two = supervised.add("two", () => new Worker(leaving, { eval: true }));
  const first = supervised.run(two);
  await firstMessage(first, up);
  await supervised.hold(["two"]);
  assert.equal(two.worker, first);
  supervised.release();
  await until("another one", () => two.worker !== null && two.worker !== first);
  assert.equal(post.worker, null);
  await supervised.terminate();
});

test("M3: a thread that dies before its first message is reported as the cause", async () => {
  const { supervised, post } = posting();
  const worker = supervised.run(post);
  const first = firstMessage(worker, () => null);
  worker.postMessage({ kind: "die" });
  await assert.rejects(first, /told to die/);
  await supervised.terminate();
  const silent = new Worker("process.exit(3)", { eval: true });
  await assert.rejects(firstMessage(silent, up), /exited with code 3/);
});

test("a restart that throws is retried, and affects nothing else", async () => {
  const { supervised, lines } = posting();
  let starts = 0;
  const post = supervised.add("two", () => {
    starts += 1;
    if (starts === 2) throw new Error("too many files are open");
    return new Worker(CODE, { eval: true });
  });
  supervised.run(post).postMessage({ kind: "die" });
  await until("it runs again", () => starts === 3 && post.worker !== null);
  assert.ok(lines.some((line) => line.includes("thread could not be started")));
  await supervised.stop([]);
});

longTest("a stop does not wait forever for a thread that cannot be terminated", async (t) => {
  const pipe = createSite(t, {}).path("pipe");
  execFileSync("mkfifo", [pipe]);
  const { supervised, lines } = posting();
  const code = `require("node:fs").readFileSync(${JSON.stringify(pipe)})`;
  const worker = supervised.run(supervised.add("blocked", () => new Worker(code, { eval: true })));
  const writer = await open(pipe, "w");
  await supervised.finish({ kind: "stop" }, 1000);
  assert.match(lines.join(""), /"thread":"blocked".*thread cannot be ended/);
  await Promise.all([once(worker, "exit"), writer.close()]);
});
