// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import {
  createSavedHistory,
  readHistory,
} from "../../../../src/features/overview/saved-history.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";

test("the next run goes on with the history of the last one", async (t) => {
  const stateFolder = mkdtempSync(join(tmpdir(), "azimuth-history-"));
  t.after(() => rmSync(stateFolder, { recursive: true }));
  const node = { stateFolder, name: "ns1" };
  const warnings: string[] = [];
  const log = { warn: (_: object, text: string) => void warnings.push(text) };
  const point = { at: "2026-12-20T10:00:00.000Z", queriesPerSecond: 3, p50Micros: 9, p99Micros: 9 };
  const points = { hour: [point], day: [], week: [] };

  const first = readHistory({ node, startedAtMs: Date.now() }, log);
  assert.deepEqual(first, { points: null, transitions: [], start: null });
  const ring = createTransitionRing();
  const about = { atMs: 1000, kind: "endpoint", subject: "web/fra1", reason: "" } as const;
  ring.record({ ...about, from: "unknown", to: "up" });
  const options = { stateFolder, log, points: () => points, transitions: ring.list };
  await createSavedHistory(options).close();

  // A control thread that is started again belongs to the same run.
  const same = readHistory({ node, startedAtMs: Date.now() - 60_000 }, log);
  assert.deepEqual([same.transitions, same.start], [ring.list(), null]);
  const next = readHistory({ node, startedAtMs: Date.now() + 60_000 }, log);
  assert.deepEqual(next.points, points);
  const again = createTransitionRing({ earlier: next.transitions });
  again.record(next.start!);
  const texts = again
    .list()
    .map(({ sequence, kind, from, to }) => `${sequence} ${kind} ${from} ${to}`);
  assert.deepEqual(texts, [
    "1 endpoint unknown up",
    "2 server running stopped",
    "3 server stopped running",
  ]);
  assert.deepEqual(again.counts(), { recorded: 3, dropped: 0 });

  mkdirSync(join(stateFolder, "recent.json.tmp"));
  await createSavedHistory(options).close();
  assert.deepEqual(warnings, ["recent.json could not be saved"]);
});
