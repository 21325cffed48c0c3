// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { createFilesRead } from "../../../../src/reconciler/jobs/files-read.ts";

const stamps = (...files: string[]) => files.map((file) => ({ file, stamp: "1" }));

test("a file maps to everything that it was last read for", () => {
  const read = createFilesRead();
  read.set("a.", stamps("a", "common"));
  read.set("b.", stamps("b", "common", "common"));
  read.set("c.", stamps("c", "common"));
  assert.deepEqual(read.readersOf(["a"]), ["a."]);
  assert.deepEqual(read.readersOf(["common", "a"]), ["a.", "b.", "c."]);
  read.set("b.", stamps("b"));
  assert.deepEqual(read.readersOf(["common"]), ["a.", "c."]);
  read.set("a.", []);
  assert.deepEqual(read.readersOf(["a", "nobody's"]), []);
  assert.deepEqual(read.get("b."), stamps("b"));
  assert.equal([...read.all()].length, 3);
});

test("the files read for a removed zone are forgotten and returned", () => {
  const read = createFilesRead();
  read.set("a", stamps("a.zone", "common"));
  read.set("b", stamps("b.zone", "common"));
  assert.deepEqual(read.forget(["a", "unknown"]), stamps("a.zone", "common"));
  assert.deepEqual([read.get("a"), read.readersOf(["a.zone", "common"])], [undefined, ["b"]]);
});

test("a file that is named after a zone belongs to it only if it was read for it", () => {
  const read = createFilesRead();
  const own = { file: "/zones/a.example.zone", stamp: "1" };
  read.set("a.example.", [own]);
  read.set("b.example.", [own]);
  assert.deepEqual(read.readersOf([own.file]), ["a.example.", "b.example."]);
  assert.deepEqual(read.readersOf(["/other/a.example.zone"]), []);
  read.forget(["a.example."]);
  assert.deepEqual(read.readersOf([own.file]), ["b.example."]);
});
