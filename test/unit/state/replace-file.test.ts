// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { replaceFile } from "../../../src/state/replace-file.ts";
import { createFolder } from "../../support/control.ts";

test("the old file stays until the new one is whole, and nothing is left of one that fails", async (t) => {
  const { folder } = createFolder(t);
  const file = join(folder, "kept");
  await replaceFile(file, 0o600, (handle) => handle.writeFile("old"));
  assert.equal(statSync(file).mode & 0o777, 0o600);
  const names = readdirSync(folder);
  const failing = replaceFile(file, 0o600, async (handle) => {
    await handle.writeFile("half");
    assert.equal(readFileSync(file, "utf8"), "old");
    throw new Error("the disk is full");
  });
  await assert.rejects(failing, /the disk is full/);
  assert.equal(readFileSync(file, "utf8"), "old");
  assert.deepEqual(readdirSync(folder), names);
});
