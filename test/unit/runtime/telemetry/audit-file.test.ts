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
  chooseSeries,
  openAuditFile,
} from "../../../../src/runtime/telemetry/audit-file.ts";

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

test("a full file is rotated, and the oldest is deleted", (t) => {
  const folder = folderFor(t);
  const size = JSON.stringify({ ...entry("00"), id: `0-${Date.now()}00` }).length + 1;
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

test("ids page through all files in both directions, also after a rotation", (t) => {
  const file = openAuditFile(folderFor(t), { sizeMax: 2000, oldMax: 5 });
  const add = (i: number) => file.append({ ...entry(String(i)), detail: "ü".repeat(i * 30) });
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
  assert.equal(last(file, 1)[0].detail, "ü".repeat(420));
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

test("naming an author does not hide an entry from the search for its token", (t) => {
  const file = openAuditFile(folderFor(t));
  file.append({ ...entry("drain"), who: "ana (token ci)" });
  file.append({ ...entry("reload"), who: '"ana (token ci)"' });
  assert.deepEqual(
    last(file, 10, { who: "token ci" }).map(({ operation }) => operation),
    ["drain"],
  );
});

test("floods of refusals, weak callers and followers displace no change", (t) => {
  const file = openAuditFile(folderFor(t), { sizeMax: 1000, oldMax: 1 });
  file.append(entry("drain"));
  file.append({ ...entry("refused"), status: 403 });
  const [, gone] = withIds(file, 2);
  for (const more of [{ status: 400 }, { limited: true }, { follower: "ams1" }])
    for (let i = 0; i < 50; i += 1) file.append({ ...entry("flood"), ...more });

  assert.deepEqual(last(file, 1000)[0], entry("drain"));
  assert.deepEqual(last(file, 10, { before: gone.id }), [entry("drain")]);
});

test("pages lead through all series and long lines, also if the clock is set back", (t) => {
  const folder = folderFor(t);
  const old = [0, 1, 2].map((i) => ({ ...entry(String(i)), detail: "ü".repeat(20_000) }));
  const lines = old.map((one, i) => `${JSON.stringify({ ...one, id: `0-${i}` })}\n`);
  appendFileSync(join(folder, AUDIT_NAME), lines.join(""));

  t.mock.timers.enable({ apis: ["Date"] });
  const kinds = [{}, { status: 403 }, { limited: true }];
  for (let i = 3; i < 12; i += 1) {
    t.mock.timers.setTime(Date.UTC(2026, 11, 20 - i));
    openAuditFile(folder).append({ ...entry(String(i)), ...kinds[i % kinds.length] });
  }

  const file = openAuditFile(folder);
  const numbers = (query: AuditQuery) =>
    last(file, 100, query).map(({ operation }) => Number(operation));
  const all = [...Array(12).keys()];
  assert.deepEqual(numbers({}), all);
  assert.deepEqual(last(file, 100)[0], old[0]);
  for (const [i, { id }] of withIds(file, 100).entries()) {
    assert.match(id, /^\d{1,20}-\d{1,15}$/);
    assert.deepEqual(numbers({ before: id }), all.slice(0, i));
    assert.deepEqual(numbers({ after: id }), all.slice(i + 1));
  }
});

test("a limited caller cannot displace what a follower has forwarded, nor changes by its failures", () => {
  const choose = (fields: object) => chooseSeries({ status: 200, ...fields });
  assert.notEqual(choose({ follower: "ams1" }), choose({ follower: "ams1", limited: true }));
  assert.equal(choose({ limited: true, status: 503 }), "refused");
  assert.equal(choose({ status: 503 }), "changes");
});
