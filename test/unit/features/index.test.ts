// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { features } from "../../../src/features/index.ts";

test("the registry names each folder of src/features once", () => {
  const folder = new URL("../../../src/features/", import.meta.url);
  const folders = readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && entry.name !== "gen")
    .map(({ name }) => name);
  assert.deepEqual(features.toSorted(), folders.sort());
});
