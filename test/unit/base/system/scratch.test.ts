// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { createScratchFolder, sweepScratchFolders } from "../../../../src/base/system/scratch.ts";
import { checkImportReport } from "../../../../src/features/import/check.ts";
import { withSpooledInput } from "../../../../src/features/zones/offline.ts";
import { fetchZone, openNextRevision } from "../../../../src/reconciler/compile/revision-files.ts";
import { openForWriting } from "../../../../src/state/store/database.ts";
import { createFolder } from "../../../support/control.ts";

/** Calls `run` while the temporary folder is `folder`. */
async function withTemporary<T>(folder: string, run: () => T | Promise<T>): Promise<T> {
  const before = process.env["TMPDIR"];
  process.env["TMPDIR"] = folder;
  try {
    return await run();
  } finally {
    if (before === undefined) delete process.env["TMPDIR"];
    else process.env["TMPDIR"] = before;
  }
}

test("a scratch folder is private, and created in the first writable location", async (t) => {
  const [temporary, state] = [createFolder(t).folder, createFolder(t).folder];
  const placeOf = async (tmp: string, stateFolder?: string): Promise<string> => {
    const folder = await withTemporary(tmp, () => createScratchFolder(stateFolder));
    assert.equal(statSync(folder).mode & 0o777, 0o700);
    rmSync(folder, { recursive: true });
    return dirname(folder);
  };
  const missing = join(temporary, "missing");
  assert.equal(await placeOf(temporary, state), temporary);
  assert.equal(await placeOf(missing, state), state);
  assert.equal(await placeOf(missing), "/dev/shm");
});

test("a start removes the scratch folders of a killed server, and nothing else", async (t) => {
  const { folder } = createFolder(t);
  const before = readdirSync(folder);
  const left = await withTemporary(join(folder, "missing"), () => createScratchFolder(folder));
  writeFileSync(join(left, "zone"), "");
  sweepScratchFolders(folder);
  assert.deepEqual(readdirSync(folder), before);
});

test("apply, import and zone check work without a temporary folder", async (t) => {
  const { folder } = createFolder(t);
  const before = readdirSync(folder);
  const read = async (text: string) => new TextEncoder().encode(text);
  const zone = "$TTL 5\n@ SOA ns host 1 2 3 4 5\n@ NS ns.example.\n";
  const files = Object.entries({ "azimuth.yaml": "zoneFolders: [d]", "d/example.org": zone });
  await withTemporary(join(folder, "missing"), async () => {
    const source = openNextRevision(folder, new Map(), new Set());
    const file = await fetchZone({ ...source, tree: new Map(files), read }, "d/example.org");
    assert.ok(file.startsWith(folder) && statSync(file).size === zone.length);
    source.scratch.remove();
    assert.deepEqual(readdirSync(folder), before);

    assert.deepEqual(
      (
        await checkImportReport({ yaml: "zones: {}", notes: [] } as never, "bind", {
          zonesFolder: folder,
        })
      ).errors,
      [],
    );
    assert.equal(await withSpooledInput({ file: "/dev/null" }, (text) => statSync(text!).size), 0);
  });
});

test("without a temporary folder the store keeps SQLite's temporary data in memory", async (t) => {
  const { folder } = createFolder(t);
  const modeWith = (temporary: string) =>
    withTemporary(temporary, () => {
      const connection = openForWriting(folder, false);
      const mode = connection.sql("PRAGMA temp_store").get()!["temp_store"];
      connection.close();
      return mode;
    });
  const [inFiles, inMemory] = [0, 2];
  assert.equal(await modeWith(folder), inFiles);
  assert.equal(await modeWith(join(folder, "missing")), inMemory);
});
