// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { CONTROL_BLOCK_STALE_SINCE_SECS } from "../../../../../src/base/layout/gen/control.ts";
import { createMemory } from "../../../../../src/runtime/dataplane/memory.ts";
import { readTable } from "../../../../../src/runtime/dataplane/saved/read-table.ts";
import {
  clearTable,
  publishTable,
  removeTable,
  sweepSaved,
} from "../../../../../src/runtime/dataplane/saved/saved.ts";
import { SAVED_TABLE_NAME } from "../../../../../src/runtime/dataplane/saved/saved-name.ts";
import { currentEpoch, currentRoot } from "../../../../../src/serving/table/publish.ts";
import { createFolder } from "../../../../support/control.ts";
import { saved } from "../../../../support/table/saved.ts";

test("a loaded table becomes active when published, keeps its age, and can be withdrawn", async (t) => {
  const { folder } = createFolder(t);
  await saved(folder);
  const memory = createMemory(16);
  const read = readTable(memory, folder);
  assert.ok(read.header !== null);
  assert.equal(currentRoot(memory.control), 0);
  publishTable(memory, read.header);
  assert.equal(currentRoot(memory.control), read.header.root);
  assert.equal(currentEpoch(memory.control), 1);
  assert.equal(memory.control[CONTROL_BLOCK_STALE_SINCE_SECS >> 2], 1234);
  clearTable(memory, read.header);
  assert.ok(Buffer.alloc(memory.table.u8.length).equals(Buffer.from(memory.shared.table)));
  removeTable(folder);
  removeTable(folder);
  assert.deepEqual(readTable(memory, folder), { header: null, faults: [] });
});

test("only the leftovers of an interrupted save are deleted", async (t) => {
  const { folder, write } = createFolder(t);
  await saved(folder);
  const before = readdirSync(folder);
  write(`${SAVED_TABLE_NAME}.tmp`, "");
  write(`${SAVED_TABLE_NAME}.4711.tmp`, "");
  sweepSaved(folder);
  assert.deepEqual(readdirSync(folder).toSorted(), before.toSorted());
});
