// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { DIRECTORY_ZONE_COUNT, SEGMENT_SIZE } from "../../../../../src/base/layout/gen/table.ts";
import { createMemory } from "../../../../../src/runtime/dataplane/memory.ts";
import { readTable } from "../../../../../src/runtime/dataplane/saved/read-table.ts";
import { verifyTable } from "../../../../../src/runtime/dataplane/saved/verify-table.ts";
import { createFolder } from "../../../../support/control.ts";
import { saved } from "../../../../support/table/saved.ts";

test("verification finds an inconsistent table that the digest cannot detect", async (t) => {
  const { folder } = createFolder(t);
  await saved(folder);
  const memory = createMemory(16);
  const read = readTable(memory, folder);
  assert.ok(read.header !== null);
  assert.deepEqual(verifyTable(memory, read.header), []);
  // What a digest cannot know: the writer was not sound.
  memory.table.u32[(read.header.root + SEGMENT_SIZE + DIRECTORY_ZONE_COUNT) >> 2]! += 1;
  assert.ok(verifyTable(memory, read.header).length > 0);
});
