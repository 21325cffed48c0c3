// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { AUDIT_NAME, openAuditFile } from "../../../src/api/audit-file.ts";

const entry = (operation: string) => ({
  at: "2026-11-22T10:00:00.000Z",
  who: "ops",
  from: "192.0.2.1",
  operation,
  parameters: { subject: "fra" },
  status: 200,
  detail: "",
});

function folderFor(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-audit-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

test("the newest entries are read back in their order", (t) => {
  const folder = folderFor(t);
  const file = openAuditFile(folder);
  assert.deepEqual(file.last(10), []);
  for (const name of ["a", "b", "c"]) file.append(entry(name));
  assert.deepEqual(file.last(2), [entry("b"), entry("c")]);
  assert.deepEqual(openAuditFile(folder).last(10).length, 3);
  assert.equal(statSync(join(folder, AUDIT_NAME)).mode & 0o777, 0o600);
});

test("a full file is put aside, and the oldest goes", (t) => {
  const folder = folderFor(t);
  const size = JSON.stringify(entry("00")).length + 1;
  const file = openAuditFile(folder, { sizeMax: 2 * size, oldMax: 2 });
  for (let i = 10; i < 19; i += 1) file.append(entry(String(i)));
  assert.deepEqual(readdirSync(folder).sort(), ["audit.1.jsonl", "audit.2.jsonl", AUDIT_NAME]);
  const names = file.last(100).map(({ operation }) => operation);
  assert.deepEqual(names, ["14", "15", "16", "17", "18"]);
  assert.deepEqual(
    file.last(3).map(({ operation }) => operation),
    ["16", "17", "18"],
  );
});

test("a line that a crash has cut off spoils no other", (t) => {
  const folder = folderFor(t);
  openAuditFile(folder).append(entry("a"));
  appendFileSync(join(folder, AUDIT_NAME), '{"at":"2026');
  const file = openAuditFile(folder);
  file.append(entry("b"));
  assert.deepEqual(file.last(10), [entry("a"), entry("b")]);
});

test("a folder that is not there is an error", (t) => {
  const file = openAuditFile(join(folderFor(t), "nowhere"));
  assert.throws(() => file.append(entry("a")), /ENOENT/);
  assert.deepEqual(file.last(1), []);
});
