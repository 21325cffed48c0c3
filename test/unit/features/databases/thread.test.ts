// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { readNote } from "../../../../src/features/databases/files.ts";
import { startDatabaseThread } from "../../../../src/features/databases/thread.ts";
import type { DatabaseConfig } from "../../../../src/state/config/node/databases.ts";
import { createSite } from "../../../support/daemon.ts";

async function update(t: TestContext, program: string, deadlineMs?: number) {
  const file = createSite(t, {}).path("city.mmdb");
  const entry = new URL(`data:text/javascript,${encodeURIComponent(program)}`);
  const order = { kind: "update", force: false, dryRun: false } as const;
  const job = { config: "", database: { file } as DatabaseConfig, order };
  const outcome = await startDatabaseThread(entry, job, deadlineMs).outcome;
  return { outcome, note: readNote(file) };
}

test("a thread that does not end is stopped, and the next update waits", async (t) => {
  const { outcome, note } = await update(t, "setInterval(() => {}, 1000);", 50);
  const detail = "it was not done after 0.05 s, and was stopped";
  assert.deepEqual(outcome, { result: "failed", detail, report: null });
  assert.deepEqual([note.error, note.failures], [detail, 1]);
});

test("a thread that dies counts as a failed update", async (t) => {
  const { outcome, note } = await update(t, 'throw new Error("no memory");');
  assert.deepEqual([outcome?.result, note.error, note.failures], ["failed", "no memory", 1]);
});
