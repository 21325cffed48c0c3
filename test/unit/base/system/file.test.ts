// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { truncateSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { FILE_SIZE_MAX, openRegular, readRegular } from "../../../../src/base/system/file.ts";
import { createFolder } from "../../../support/control.ts";

test("a regular file is read whole, also an empty one and one without a size", (t) => {
  const { write } = createFolder(t);
  assert.deepEqual(readRegular(write("a", "text")), new TextEncoder().encode("text"));
  assert.deepEqual(readRegular(write("b", "")), new Uint8Array(0));
  const status = readRegular("/proc/self/status");
  assert.ok(typeof status !== "string" && status.length > 100);
});

test("pipes and devices are refused without blocking; folders and missing files are reported", (t) => {
  const { folder } = createFolder(t);
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  assert.equal(readRegular(pipe), "a pipe or device, not a file");
  assert.equal(readRegular("/dev/zero"), "a pipe or device, not a file");
  assert.equal(readRegular(folder), "a folder, not a file");
  assert.equal(readRegular(join(folder, "none")), "no such file or folder");
  assert.throws(() => openRegular(pipe), /not a file/);
});

test("a file over the size limit gives an error instead of its text", (t) => {
  const { write } = createFolder(t);
  const file = write("a", "12345");
  assert.equal(readRegular(file, 4), "it has 5 bytes, but the maximum is 4");
  assert.equal((readRegular(file, 5) as Uint8Array).length, 5);
});

test("only the beginning of a large binary file is read", (t) => {
  const { write } = createFolder(t);
  const file = write("a", "");
  truncateSync(file, 200 * 1024 * 1024);
  const seen: number[] = [];
  const refuse = (head: Uint8Array): string => {
    seen.push(head.length);
    return "zeros";
  };
  assert.equal(readRegular(file, FILE_SIZE_MAX, { refuse }), "zeros");
  assert.deepEqual(seen, [64 * 1024 * 1024]);
  const later = (_: Uint8Array, at: number): string | null => (at === 0 ? null : `${at}`);
  assert.equal(readRegular(file, FILE_SIZE_MAX, { refuse: later }), `${64 * 1024 * 1024}`);
});
