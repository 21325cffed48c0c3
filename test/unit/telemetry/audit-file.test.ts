// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import {
  AUDIT_NAME,
  type AuditFile,
  type AuditQuery,
  openAuditFile,
} from "../../../src/telemetry/audit-file.ts";

const entry = (operation: string) => ({
  at: "2026-11-22T10:00:00.000Z",
  who: "ops",
  from: "192.0.2.1",
  operation,
  parameters: { subject: "fra" },
  status: 200,
  detail: "",
});

function withIds(file: AuditFile, limit: number, query: AuditQuery = {}) {
  const steps = file.last(limit, query);
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

const last = (file: AuditFile, limit: number, query: AuditQuery = {}) =>
  withIds(file, limit, query).map(({ id: _, ...rest }) => rest);

function folderFor(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-audit-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

test("the newest entries are read back in their order", (t) => {
  const folder = folderFor(t);
  const file = openAuditFile(folder);
  assert.deepEqual(last(file, 10), []);
  for (const name of ["a", "b", "c"]) file.append(entry(name));
  assert.deepEqual(last(file, 2), [entry("b"), entry("c")]);
  assert.deepEqual(last(openAuditFile(folder), 10).length, 3);
  assert.equal(statSync(join(folder, AUDIT_NAME)).mode & 0o777, 0o600);
});

test("a full file is put aside, and the oldest goes", (t) => {
  const folder = folderFor(t);
  const size = JSON.stringify(entry("00")).length + 1;
  const file = openAuditFile(folder, { sizeMax: 2 * size, oldMax: 2 });
  for (let i = 10; i < 19; i += 1) file.append(entry(String(i)));
  assert.deepEqual(readdirSync(folder).sort(), ["audit.1.jsonl", "audit.2.jsonl", AUDIT_NAME]);
  const names = last(file, 100).map(({ operation }) => operation);
  assert.deepEqual(names, ["14", "15", "16", "17", "18"]);
  assert.deepEqual(
    last(file, 3).map(({ operation }) => operation),
    ["16", "17", "18"],
  );
});

test("a line that a crash has cut off spoils no other", (t) => {
  const folder = folderFor(t);
  openAuditFile(folder).append(entry("a"));
  appendFileSync(join(folder, AUDIT_NAME), '{"at":"2026');
  const file = openAuditFile(folder);
  file.append(entry("b"));
  assert.deepEqual(last(file, 10), [entry("a"), entry("b")]);
});

test("a folder that is not there is an error", (t) => {
  const file = openAuditFile(join(folderFor(t), "nowhere"));
  assert.throws(() => file.append(entry("a")), /ENOENT/);
  assert.deepEqual(last(file, 1), []);
});

test("ids lead through all files in both directions, also after a rotation", (t) => {
  const file = openAuditFile(folderFor(t), { sizeMax: 40_000, oldMax: 5 });
  const add = (i: number) => file.append({ ...entry(String(i)), detail: "ü".repeat(i * 700) });
  for (let i = 0; i < 10; i += 1) add(i);
  const ids = withIds(file, 100).map(({ id }) => id);
  for (let i = 10; i < 15; i += 1) add(i);
  const numbers = (query: AuditQuery, limit = 100) =>
    last(file, limit, query).map(({ operation }) => Number(operation));
  const all = [...Array(15).keys()];
  for (const [i, id] of ids.entries()) {
    assert.deepEqual(numbers({ before: id }), all.slice(0, i));
    assert.deepEqual(numbers({ after: id }), all.slice(i + 1));
  }
  assert.deepEqual(numbers({ before: ids[9] }, 2), [7, 8]);
  assert.deepEqual(numbers({ before: "1-5" }), [], "its file is gone, and so are the older ones");
  assert.equal(last(file, 1)[0].detail, "ü".repeat(9800));
});

test("entries are found by author, result and words", (t) => {
  const file = openAuditFile(folderFor(t));
  file.append(entry("drain"));
  file.append({ ...entry("reload"), who: "ana", parameters: {}, status: 422, detail: "Refused." });
  const found = (query: AuditQuery) => last(file, 10, query).map(({ operation }) => operation);
  assert.deepEqual(found({ who: "ana" }), ["reload"]);
  assert.deepEqual(found({ result: "done" }), ["drain"]);
  assert.deepEqual(found({ result: "failed", find: "refused" }), ["reload"]);
  assert.deepEqual(found({ find: "FRA drain" }), ["drain"]);
  assert.deepEqual(found({ find: "fra reload" }), []);
});
