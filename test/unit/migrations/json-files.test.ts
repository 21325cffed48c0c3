// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readLatencies } from "../../../src/features/latency/file.ts";
import { latencies } from "../../../src/migrations/json-files.ts";
import { copyState, runStep } from "../../support/released/draft.ts";

test("latencies of 0.5.0 are whole, and those without a list to compare get one", async (t) => {
  const folder = copyState(t, "ff0fcb575/single");
  const file = join(folder, "latencies.json");
  const { compared, ...withoutCompared } = JSON.parse(readFileSync(file, "utf8"));
  await runStep(latencies, folder);
  const saved = readLatencies(folder, 0, Infinity);
  assert.ok(compared.length > 0 && saved.compared.length === compared.length);
  // A file that lacks a list is set aside by its first reading.
  assert.deepEqual(readLatencies(folder, 0, Infinity), saved);

  writeFileSync(file, JSON.stringify(withoutCompared));
  await runStep(latencies, folder);
  assert.deepEqual(readLatencies(folder, 0, Infinity).compared, saved.latencies);
});
