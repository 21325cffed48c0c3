// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { appendFileSync, copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { auditIds } from "../../../src/migrations/audit-ids.ts";
import { openAuditFile } from "../../../src/runtime/telemetry/audit-file.ts";
import { copyState, runStep } from "../../support/released/draft.ts";

function readAudit(folder: string, query = {}) {
  const reading = openAuditFile(folder).last(100, query);
  for (;;) {
    const { done, value } = reading.next();
    if (done) return value;
  }
}

test("all entries of 0.2.0 can be paged, also across a rotation and a clock that was set back", async (t) => {
  const folder = copyState(t, "9f1ebea6/single");
  const file = join(folder, "audit.jsonl");
  const old = readFileSync(file, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  copyFileSync(file, join(folder, "audit.1.jsonl"));
  appendFileSync(file, '{"at":"2026');

  await runStep(auditIds, folder);
  const entries = readAudit(folder);
  assert.deepEqual(
    entries.map(({ id: _, ...entry }) => entry),
    [...old, ...old],
  );
  for (const [i, { id }] of entries.entries())
    assert.deepEqual(readAudit(folder, { after: id }), entries.slice(i + 1));
});
