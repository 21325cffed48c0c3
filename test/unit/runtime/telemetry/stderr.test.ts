// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { failureCount } from "../../../../src/runtime/telemetry/failure-counts.ts";
import { createLineWriter } from "../../../../src/runtime/telemetry/stderr.ts";
import { createFolder } from "../../../support/control.ts";

test("lines that a full disk refuses are counted, and reported when there is room", (t) => {
  const [full, room] = [openSync("/dev/full", "w"), [] as string[]];
  t.after(() => closeSync(full));
  let isFull = true;
  const { write } = createLineWriter((octets) => {
    if (isFull) return writeSync(full, octets);
    room.push(Buffer.from(octets).toString());
    return octets.length;
  });
  const before = failureCount("droppedLines");
  write("one\n");
  write("two\n");
  assert.equal(failureCount("droppedLines") - before, 2);
  isFull = false;
  write("three\n");
  write("four\n");
  assert.deepEqual([room[0], JSON.parse(room[1]!).dropped, room[2]], ["three\n", 2, "four\n"]);
});

test("a pipe that is not read delays nothing, and later gets whole lines in order", (t) => {
  const path = join(createFolder(t).folder, "pipe");
  execFileSync("mkfifo", [path]);
  const pipe = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  t.after(() => closeSync(pipe));
  const { write } = createLineWriter((octets) => writeSync(pipe, octets));
  const before = failureCount("droppedLines");
  const lines = Array.from({ length: 300 }, (_, i) => `${i} ${"x".repeat(5000)}`);
  for (const line of lines) write(`${line}\n`);
  const dropped = failureCount("droppedLines") - before;
  assert.ok(dropped > 0 && dropped < 100, `${dropped} were dropped`);

  const buffer = Buffer.alloc(1 << 16);
  let text = "";
  while (!text.includes("log lines were dropped")) {
    text += buffer.toString("latin1", 0, readSync(pipe, buffer));
    write("more\n");
  }
  const kept = lines.length - dropped;
  assert.deepEqual(text.split("\n").slice(0, kept), lines.slice(0, kept));
});
