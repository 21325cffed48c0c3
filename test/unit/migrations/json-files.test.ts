// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readLatencies } from "../../../src/features/latency/file.ts";
import { latencies, secondaryTimers } from "../../../src/migrations/json-files.ts";
import { peekSavedZone } from "../../../src/state/files/saved-zone.ts";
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

test("a secondary zone with an appended difference keeps its latest timers", async (t) => {
  const folder = copyState(t, "70c82c15/single");
  writeFileSync(join(folder, "zones/damaged.json"), "null");
  await runStep(secondaryTimers, folder);
  const { serial, expiresAt, file } = peekSavedZone(join(folder, "zones/fetched.example.zone"));
  assert.deepEqual(
    [serial, expiresAt, file.size, file.base],
    [2, 3_945_843_451_651, 75_039, { serial: 1, size: 74_728 }],
  );
});
