// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { createFolder } from "../../../support/control.ts";
import { filesIn, read } from "../../../tidy/tree.ts";

const url = (path: string): string =>
  JSON.stringify(import.meta.resolve(`../../../../src/${path}`));

const PROGRAM = `
  import { writeFileSync } from "node:fs";
  import { isMainThread, Worker, workerData } from "node:worker_threads";
  import { Breach } from ${url("base/common/assert.ts")};
  import { guardThread } from ${url("runtime/telemetry/guard.ts")};
  import { failureCount } from ${url("runtime/telemetry/failure-counts.ts")};
  const cases = {
    rejection: () => void Promise.reject(new Error("nobody waits")),
    write: () => void setImmediate(() => writeFileSync("/dev/full", "x")),
    breach: () => void Promise.reject(new Breach("wrong offset")),
    bug: () => void setImmediate(() => { throw new TypeError("a bug"); }),
    start: () => writeFileSync("/dev/full", "x"),
  };
  guardThread(workerData ?? "main");
  if (isMainThread) {
    cases.rejection();
    const ends = {};
    for (const name of Object.keys(cases)) {
      const worker = new Worker(new URL(import.meta.url), { workerData: name });
      ends[name] = await new Promise((end) => worker.on("error", (e) => end(e.message)).on("exit", end));
    }
    console.log(JSON.stringify({ ...ends, counted: failureCount("unhandledErrors") }));
  } else cases[workerData]();
`;

test("a thread survives a rejection and a failed write, but not an assertion, bug or failed start", (t) => {
  const file = createFolder(t).write("program.mjs", PROGRAM);
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const { stdout, stderr } = spawnSync(process.execPath, [file], { encoding: "utf8", env });
  const noSpace = "ENOSPC: no space left on device, write";
  assert.deepEqual(JSON.parse(stdout), {
    rejection: 0,
    write: 0,
    breach: "wrong offset",
    bug: "a bug",
    start: noSpace,
    counted: 3,
  });
  const lines = stderr.split("\n").filter((line) => line.startsWith("{"));
  assert.deepEqual(
    lines.map((line) => JSON.parse(line)).map(({ thread, err }) => [thread, err.message]),
    [
      ["main", "nobody waits"],
      ["rejection", "nobody waits"],
      ["write", noSpace],
    ],
  );
});

test("every thread is guarded", () => {
  const entries = filesIn("workers", ".ts").filter((path) => path.endsWith("/index.ts"));
  assert.ok(entries.length > 0);
  for (const path of [...entries, "workers/compiler.ts"]) assert.match(read(path), /guardThread\(/);
});
