// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import {
  FORCED_FILE_NAME,
  readForced,
  writeForced,
} from "../../../../src/state/files/forced-file.ts";
import type { ForcedState } from "../../../../src/steering/health/verdict.ts";
import { createFolder } from "../../../support/control.ts";

const NOON = Date.UTC(2026, 10, 22, 12);

const states: readonly ForcedState[] = [
  {
    ...{ scope: "pop", id: "fra", state: "draining", source: "verb", author: "ops" },
    ...{ reason: "Schränke 保守", since: NOON, until: NOON + 1 },
    leaving: { from: NOON - 500, ms: 1_200_000 },
  },
  {
    ...{ scope: "endpoint", id: "edge/fra1", state: "up", source: "verb", author: "ops" },
    ...{ reason: "", since: NOON, until: null },
  },
];

/** Reads a file with this text; gives what was read and the folder. */
function read(t: TestContext, text: string) {
  const { folder, write } = createFolder(t);
  write(FORCED_FILE_NAME, text);
  return { folder, ...readForced(folder) };
}

const fileOf = (version: unknown, ...forced: object[]) => JSON.stringify({ version, forced });

test("a written file is read back, and nothing else is left in the folder", (t) => {
  const { folder } = createFolder(t);
  assert.deepEqual(readForced(folder), { states: [], problem: null, isDamaged: false });
  const before = readdirSync(folder);
  writeForced(folder, states);
  writeForced(folder, states);
  assert.deepEqual(readForced(folder), { states, problem: null, isDamaged: false });
  assert.deepEqual(readdirSync(folder).toSorted(), [...before, FORCED_FILE_NAME].toSorted());
  writeForced(folder, []);
  assert.deepEqual(readForced(folder).states, []);
});

test("files of later and earlier versions are read by the keys that are known", (t) => {
  const row = { subject: "pop:fra", state: "draining", ttlSecs: 30, who: { team: "edge" } };
  for (const version of [0, 1, 2, 77]) {
    const { states, problem, folder } = read(t, fileOf(version, row));
    assert.equal(problem, null);
    assert.deepEqual(
      states.map(({ id, author, reason, since, until }) => [id, author, reason, since, until]),
      [["fra", "", "", null, null]],
    );
    assert.ok(existsSync(join(folder, FORCED_FILE_NAME)));
  }
});

test("P2: a file that is damaged is set aside", (t) => {
  const { folder } = createFolder(t);
  writeForced(folder, states);
  const whole = readFileSync(join(folder, FORCED_FILE_NAME), "utf8");
  const texts = [
    "",
    whole.slice(0, 100),
    "null",
    "[]",
    "7",
    fileOf("1"),
    '{"version":1}',
    "\u0000",
  ];
  for (const text of texts) {
    const got = read(t, text);
    assert.deepEqual(got.states, [], text);
    assert.match(got.problem!, /; the file was renamed to forced\.json\.damaged$/, text);
    assert.ok(!existsSync(join(got.folder, FORCED_FILE_NAME)));
    assert.equal(readFileSync(join(got.folder, "forced.json.damaged"), "utf8"), text);
  }
});

test("P2: invalid rows are skipped, and the other rows take effect", (t) => {
  const good = { subject: "edge/fra1", state: "up", since: "2026-11-22T12:00:00.000Z" };
  const bad = [
    { ...good, state: "shedding" },
    { ...good, subject: "fra" },
    { ...good, subject: 7 },
    { ...good, until: "soon" },
    { ...good, until: "-000001-01-01T00:00:00Z" },
    { ...good, since: 5 },
  ];
  const { states, problem } = read(t, fileOf(1, good, ...bad));
  assert.deepEqual(
    states.map(({ id, since }) => [id, since]),
    [["edge/fra1", NOON]],
  );
  assert.match(problem!, /^6 of 7 states are not valid/);
});

test("P2: something that is not a file is set aside as well", (t) => {
  const { folder } = createFolder(t);
  mkdirSync(join(folder, FORCED_FILE_NAME));
  assert.match(readForced(folder).problem!, /^a folder, not a file; the file was renamed/);
  assert.deepEqual(readForced(folder), { states: [], problem: null, isDamaged: false });
});
