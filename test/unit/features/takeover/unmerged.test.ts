// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openUnmerged } from "../../../../src/features/takeover/unmerged.ts";
import { createFolder } from "../../../support/control.ts";

test("a file that the operator has removed is written again only if its text differs", (t) => {
  const { folder } = createFolder(t);
  const unmerged = openUnmerged(folder, { warn() {} });
  unmerged.write("a", [], ["one\n"]);
  rmSync(join(folder, "unmerged/a.txt"));
  unmerged.write("a", [], ["one\n"]);
  assert.equal(existsSync(join(folder, "unmerged/a.txt")), false);
  unmerged.write("a", [], ["two\n"]);
  assert.equal(existsSync(join(folder, "unmerged/a.txt")), true);
});
