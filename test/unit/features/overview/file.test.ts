// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type Recent, readRecent, writeRecent } from "../../../../src/features/overview/file.ts";

function folderOf(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-recent-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

const at = "2026-12-20T10:00:00.000Z";
const about = { at, atMs: Date.parse(at), kind: "endpoint", subject: "web/fra1" };
const recent: Recent = {
  savedAtMs: Date.parse(at) + 5000,
  points: {
    hour: [{ at, queriesPerSecond: 12.5, p50Micros: 9, p99Micros: null }],
    ...{ day: [], week: [] },
  },
  transitions: [7, 8].map((sequence) => {
    return { ...about, sequence, from: "up", to: "down", reason: "timeout" };
  }),
};

test("a saved overview file is read back unchanged", async (t) => {
  const folder = folderOf(t);
  assert.deepEqual(readRecent(folder), { recent: null, problem: null, isDamaged: false });
  const long = { ...recent.transitions[1]!, reason: "x".repeat(5000) };
  await writeRecent(folder, { ...recent, transitions: [recent.transitions[0]!, long] });
  const { recent: read, problem } = readRecent(folder);
  assert.equal(problem, null);
  assert.equal(read!.transitions[1]!.reason.length, 1000);
  await writeRecent(folder, recent);
  assert.deepEqual(
    { ...readRecent(folder).recent, version: undefined },
    { ...recent, version: undefined },
  );
});

test("a damaged file is put aside", async (t) => {
  const folder = folderOf(t);
  const file = join(folder, "recent.json");
  await writeRecent(folder, recent);
  const text = readFileSync(file, "utf8");
  const damaged = [
    text.slice(0, 100),
    text.replace('"version":1', '"version":2'),
    text.replace('"sequence":8', '"sequence":9'),
    text.replace("12.5", '"many"'),
    "",
  ];
  for (const one of damaged) {
    writeFileSync(file, one);
    const { recent: read, problem } = readRecent(folder);
    assert.equal(read, null);
    assert.match(problem!, /renamed to recent\.json\.damaged$/);
    assert.equal(existsSync(file), false);
    assert.equal(readFileSync(`${file}.damaged`, "utf8"), one);
  }
});
