// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { listStrategyFiles } from "../../../../src/runtime/threads/strategy-thread.ts";
import { createFolder } from "../../../support/control.ts";

test("strategies are the programs of a folder, and each edit is seen", (t) => {
  const { folder, write } = createFolder(t);
  const own = `${folder}/own`;
  assert.deepEqual(listStrategyFiles(own), { files: [], stamp: "" });
  for (const name of ["b.mjs", "a.ts", "notes.md", ".hidden.ts"]) write(`own/${name}`, "1;");
  const { files, stamp } = listStrategyFiles(own);
  assert.deepEqual(files, [`${own}/a.ts`, `${own}/b.mjs`]);
  write("own/a.ts", "12;");
  assert.notEqual(listStrategyFiles(own).stamp, stamp);
});
