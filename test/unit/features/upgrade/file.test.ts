// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  UPGRADE_FILE_NAME,
  upgradeFile,
  writeUpgrade,
} from "../../../../src/features/upgrade/file.ts";
import { createFolder } from "../../../support/control.ts";

test("the notices of an upgrade end with a rollback, and those of 0.5.0 are read", (t) => {
  const { folder, write } = createFolder(t);
  const lists = { endpoints: [], endpointCount: 0, names: [], nameCount: 0 };
  const saved = {
    from: "0.4.0",
    atMs: 1,
    differences: [{ since: "0.5.0", change: "a", ...lists }],
  };

  writeUpgrade(folder, saved);
  assert.deepEqual(upgradeFile.read(folder).value, saved);
  const written = JSON.parse(readFileSync(join(folder, UPGRADE_FILE_NAME), "utf8"));
  assert.deepEqual(written.differences, [], "what 0.5.0 shows");

  write(
    UPGRADE_FILE_NAME,
    JSON.stringify({ ...written, found: { ...written.found, by: "99.0.0" } }),
  );
  assert.deepEqual(upgradeFile.read(folder).value!.differences, []);

  write(UPGRADE_FILE_NAME, JSON.stringify(saved));
  assert.deepEqual(upgradeFile.read(folder).value, saved);
});
