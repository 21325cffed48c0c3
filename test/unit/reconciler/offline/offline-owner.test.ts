// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { chownSync, mkdirSync, statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { compileConfig } from "../../../../src/reconciler/offline/compile-config.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { readTable } from "../../../../src/runtime/dataplane/saved/read-table.ts";
import { createFolder } from "../../../support/control.ts";

const NOBODY = 65_534;
const skip = process.geteuid?.() !== 0 && "needs root";

test("a table that root compiles belongs to the owner of the state folder", { skip }, async (t) => {
  const { folder, write } = createFolder(t);
  mkdirSync(join(folder, "state"));
  chownSync(join(folder, "state"), NOBODY, NOBODY);
  const config = write("a.yaml", "node: { limits: { tableMiB: 16 } }\nzones: {}\n");
  const { uid, gid } = statSync((await compileConfig(config, null)).written!.file);
  assert.deepEqual([uid, gid], [NOBODY, NOBODY]);
});

test("a saved table that cannot be opened is reported, and a missing one is not", (t) => {
  const { folder } = createFolder(t);
  const faults = () => readTable(createMemory(16), folder);
  assert.deepEqual(faults(), { header: null, faults: [] });
  // Root may read any file, but no loop of links.
  symlinkSync("table.azimuth", join(folder, "table.azimuth"));
  assert.match(JSON.stringify(faults()), /table.azimuth cannot be read: symbolic links/);
});
