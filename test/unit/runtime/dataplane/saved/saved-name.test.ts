// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  hasSavedTable,
  SAVED_TABLE_NAME,
} from "../../../../../src/runtime/dataplane/saved/saved-name.ts";
import { createFolder } from "../../../../support/control.ts";

test("a saved table is found by its name", (t) => {
  const { folder, write } = createFolder(t);
  assert.equal(hasSavedTable(folder), false);
  write(SAVED_TABLE_NAME, "");
  assert.equal(hasSavedTable(folder), true);
});
