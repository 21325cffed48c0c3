// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { statfsSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  findTableAtTime,
  keepTable,
  listEarlierTables,
} from "../../../../../src/runtime/dataplane/saved/history.ts";
import { createFolder } from "../../../../support/control.ts";

test("the table for a given time is found, and the oldest are deleted when there are too many", (t) => {
  const { folder, write } = createFolder(t);
  const save = (secs: number, octetsMax = 1000): void => {
    const file = write(`${secs}.new`, new Uint8Array(300));
    keepTable(folder, file, secs, octetsMax);
  };
  assert.equal(findTableAtTime(folder, 1_800_000_000), null);
  for (const secs of [1_800_000_000, 1_800_000_100, 1_800_000_200]) save(secs);
  assert.equal(findTableAtTime(folder, 1_799_999_999), null);
  assert.equal(findTableAtTime(folder, 1_800_000_150)!.savedAtSecs, 1_800_000_100);
  assert.equal(findTableAtTime(folder, 1_900_000_000)!.savedAtSecs, 1_800_000_200);
  save(1_800_000_300);
  assert.deepEqual(
    listEarlierTables(folder).map(({ savedAtSecs }) => savedAtSecs),
    [1_800_000_300, 1_800_000_200, 1_800_000_100],
  );
  writeFileSync(join(folder, "history", "notes.txt"), "no table");
  save(1_800_000_400, 0);
  assert.equal(listEarlierTables(folder).length, 3);
});

test("earlier tables are deleted before they fill the disk", (t) => {
  const { folder, write } = createFolder(t);
  const { bavail, bsize } = statfsSync(folder);
  for (const secs of [1_800_000_000, 1_800_000_100, 1_800_000_200]) {
    const file = write(`${secs}.new`, "");
    // A sparse file, which only claims that size.
    truncateSync(file, Math.floor(0.4 * bavail * bsize));
    keepTable(folder, file, secs, Number.MAX_SAFE_INTEGER);
  }
  assert.deepEqual(
    listEarlierTables(folder).map(({ savedAtSecs }) => savedAtSecs),
    [1_800_000_200, 1_800_000_100],
  );
});
