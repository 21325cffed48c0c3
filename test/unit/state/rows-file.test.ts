// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { readRows } from "../../../src/state/rows-file.ts";
import { createFolder } from "../../support/control.ts";

test("rows are read, and a file without them says why", (t) => {
  const { folder, write } = createFolder(t);
  const read = (text: string) => readRows(write("a.json", text), "targets", 100);
  assert.equal(readRows(`${folder}/none`, "targets", 100), null);
  assert.deepEqual(read('{ "targets": [1, null] }'), [1, null]);
  for (const text of ["", "null", '{ "targets": [1']) {
    assert.equal(read(text), "the file is not complete JSON", text);
  }
  for (const text of ["{}", '{ "targets": 1 }']) {
    assert.equal(read(text), "the file has no list of targets", text);
  }
  assert.match(String(read(`{ "targets": [${" ".repeat(100)}] }`)), /100/);
});
