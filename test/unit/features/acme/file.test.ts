// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { readChallenges, writeChallenges } from "../../../../src/features/acme/file.ts";

test("challenges outlive the process; rows that are no challenges are counted", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-challenges-"));
  t.after(() => rmSync(folder, { recursive: true }));
  assert.deepEqual(readChallenges(folder), { challenges: [], problem: null, isDamaged: false });
  const beside = [{ owner: "a.example.org.", type: 1, ttl: 60, rdata: "wAACAQ==" }];
  const one = { name: "_acme-challenge.a.example.org.", zone: "example.org.", value: "x" };
  const kept = { ...one, until: "2026-11-22T11:00:00.000Z", beside };
  writeChallenges(folder, [kept]);
  assert.deepEqual(readChallenges(folder), { challenges: [kept], problem: null, isDamaged: false });
  const file = join(folder, "challenges.json");
  writeFileSync(file, JSON.stringify({ challenges: [kept, { ...kept, until: "soon" }] }));
  const read = readChallenges(folder);
  assert.deepEqual(read.challenges, [kept]);
  assert.match(read.problem!, /^1 of 2 rows are not valid/);
  writeFileSync(file, "{");
  assert.notEqual(readChallenges(folder).problem, null);
});
