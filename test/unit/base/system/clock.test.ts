// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { monotonicMs } from "../../../../src/base/system/clock.ts";
import { codeOf, read, sources } from "../../../tidy/tree.ts";

test("all threads share one clock, whenever they were started", async () => {
  const module = new URL("../../../../src/base/system/clock.ts", import.meta.url).href;
  const text = `
    const { parentPort } = require("node:worker_threads");
    import(${JSON.stringify(module)}).then((c) => parentPort.postMessage(c.monotonicMs()));`;
  const before = monotonicMs();
  const worker = new Worker(text, { eval: true });
  const [there] = (await once(worker, "message")) as [number];
  const after = monotonicMs();
  assert.ok(before <= there, `${before} ${there}`);
  assert.ok(there <= after, `${there} ${after}`);
  await worker.terminate();
});

test("the clock is the system clock that the native pump uses", {
  skip: process.platform !== "linux" && "only Linux has /proc/uptime",
}, () => {
  const before = monotonicMs();
  const [uptime] = readFileSync("/proc/uptime", "latin1").split(" ");
  // Time of a suspended machine is in the one and not in the other; there is none in a test.
  assert.ok(Math.abs(Number(uptime) * 1000 - before) < 60_000, `${uptime} ${before}`);
});

test("all code that sets the time of a packet slot imports the shared clock", () => {
  const wrong = sources().filter((path) => {
    const code = codeOf(path);
    return /PACKET_SLOT_NOW_MS\b[^\n]*\] = /.test(code) && !code.includes("io/clock.ts");
  });
  assert.deepEqual(wrong, []);
  assert.ok(read("workers/udp/dgram.ts").includes("PACKET_SLOT_NOW_MS"));
});
