// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LARGE_FOLDER_FILES } from "../../../../src/reconciler/reload/large-folders.ts";
import { hadLargeFolders, readLastGood } from "../../../../src/reconciler/reload/last-good.ts";
import { packLastGood, writeLastGood } from "../../../../src/reconciler/reload/last-good-packer.ts";
import { zonesToRuns } from "../../../../src/reconciler/reload/zone-runs.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { createFolder } from "../../../support/control.ts";

test("the zones of large folders are stored in runs, and are restored unchanged", (t) => {
  const { folder, write } = createFolder(t);
  for (const name of ["a.test", "b.test.zone", "c.test", "d.test", "E.test", "f.test"])
    write(`z/${name}`, "");
  const file = join(folder, "azimuth.yaml");
  writeFileSync(file, "zoneFolders: [z]\nzones:\n  c.test: { strict: true }\n");
  const loaded = loadConfig(file, { defaultCountryFile: "" }).value!;
  assert.equal(zonesToRuns(loaded.state.zones).length, 3);
  for (const isLarge of [false, true]) {
    const zoneFiles = new Array(isLarge ? LARGE_FOLDER_FILES : 1);
    writeLastGood(folder, packLastGood(file, { ...loaded, zoneFiles }));
    assert.equal(hadLargeFolders(folder), isLarge);
    assert.deepEqual(readLastGood(folder, file)!.state.zones, loaded.state.zones);
  }
});
