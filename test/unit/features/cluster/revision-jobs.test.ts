// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { LINES_MAX, revisionJobs } from "../../../../src/features/cluster/revision-jobs.ts";
import { FILES_FOLDER, treeText } from "../../../../src/state/revision/revision.ts";

const folder = mkdtempSync(join(tmpdir(), "azimuth-jobs-"));
mkdirSync(join(folder, FILES_FOLDER), { recursive: true });
after(() => rmSync(folder, { recursive: true }));

const placeOf = (text: string): string => join(folder, FILES_FOLDER, hash("sha256", text));

function keep(text: string): string {
  writeFileSync(placeOf(text), text);
  return hash("sha256", text);
}

function treeOf(files: Record<string, string>): string {
  const all = Object.entries({ "azimuth.yaml": "", ...files });
  return keep(treeText(new Map(all.map(([path, text]) => [path, keep(text)]))));
}

const diff = (before: string, after: string, more = {}) =>
  revisionJobs.diff(folder, {
    before,
    after,
    find: "",
    offset: 0,
    limit: 9,
    hasLines: true,
    ...more,
  });

test("names come in pages, the configuration first, and without any content", () => {
  const old = treeOf({ a: "1", B: "1", same: "" });
  const next = treeOf({ "azimuth.yaml": "secret", B: "2", c: "1", same: "" });
  const files = [
    { path: "azimuth.yaml", change: "changed" },
    { path: "B", change: "changed" },
    { path: "a", change: "removed" },
  ];
  assert.deepEqual(diff(old, next, { hasLines: false, limit: 3 }), { count: 4, files, next: "3" });
  const rest = diff(old, next, { offset: 3 });
  assert.deepEqual([rest.files[0]?.change, rest.files[0]?.added, rest.next], ["added", 1, ""]);
  assert.equal(diff(old, next, { find: "b" }).count, 1);
  assert.equal(diff("", next).count, 4);
});

test("long differences are cut and end the page; binary and huge files are only named", () => {
  const long = `${"x".repeat(5000)}\n${"y\n".repeat(2 * LINES_MAX)}`;
  const next = treeOf({ b: "\0secret", c: "huge", d: long, e: "1" });
  truncateSync(placeOf("huge"), 2 ** 26 + 1);
  const { files, next: cursor } = diff(treeOf({}), next);
  assert.deepEqual([files.map(({ shown }) => shown), cursor], [["binary", "large"], "2"]);
  assert.ok(files.every(({ lines }) => lines === undefined));
  const page = diff(treeOf({}), next, { offset: 2 });
  const [{ shown, added, lines }] = page.files;
  assert.deepEqual([shown, added, lines.length, page.next], ["part", 2001, LINES_MAX, "3"]);
  assert.equal(lines[0].text.length, 1002);
});

test("a file that is missing or damaged gives no difference", () => {
  const next = treeOf({ a: "whole" });
  writeFileSync(placeOf("whole"), "who");
  assert.throws(() => diff("", next), /damaged/);
  assert.throws(() => diff("0".repeat(64), next), /does not have the files/);
});
