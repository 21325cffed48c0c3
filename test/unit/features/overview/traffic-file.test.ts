// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readTraffic, writeTraffic } from "../../../../src/features/overview/traffic-file.ts";
import { createFolder } from "../../../support/control.ts";

test("saved traffic is read back, and a column of the wrong length counts as damage", async (t) => {
  const { folder } = createFolder(t);
  const none = { times: [], columns: {} };
  const spans = {
    hour: { times: [1, 2], columns: { "pop:fra": [null, 2.5] } },
    day: none,
    week: none,
  };
  await writeTraffic(folder, spans);
  assert.deepEqual(readTraffic(folder).value, spans);
  const file = join(folder, "traffic.json");
  writeFileSync(file, readFileSync(file, "utf8").replace("null,", ""));
  const { value, isDamaged } = readTraffic(folder);
  assert.deepEqual([value, isDamaged], [null, true]);
});
