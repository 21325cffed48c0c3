// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { readHealth, writeHealth } from "../../../../src/features/probes/health-file.ts";
import { createFolder } from "../../../support/control.ts";

const NOON = Date.UTC(2026, 11, 20, 12);

test("targets are read back, with their times converted to another clock", (t) => {
  const { folder } = createFolder(t);
  const places = { EU: { status: "down", servers: ["ns1", "ns2"] } } as const;
  const rows = [
    { target: "a", down: true, recoveredAt: null },
    { target: "b", down: false, recoveredAt: 5000 },
    { target: "c", down: false, recoveredAt: null, places },
  ];
  writeHealth(folder, rows, NOON);
  const { targets, problem } = readHealth(folder, NOON + 4000, 60_000);
  assert.equal(problem, null);
  assert.deepEqual(targets, [rows[0], { ...rows[1], recoveredAt: 1000 }, rows[2]]);
  // The clock was set back meanwhile: nothing recovers in the future.
  assert.equal(readHealth(folder, NOON, 10).targets[1]!.recoveredAt, 10);
});

test("the valid rows of a damaged file are read", (t) => {
  const { folder, write } = createFolder(t);
  assert.deepEqual(readHealth(folder, 0, 0), {
    targets: [],
    isAhead: false,
    problem: null,
    isDamaged: false,
  });
  write("health.json", '{"targets": [');
  assert.match(readHealth(folder, 0, 0).problem!, /JSON/);
  write("health.json", '{"version": 2}');
  assert.match(readHealth(folder, 0, 0).problem!, /no list/);
  const good = { target: "a", down: true, recoveredAt: null };
  const wrong = [null, { ...good, down: 1 }, { ...good, recoveredAt: "soon" }];
  const places = [{ EU: null }, { EU: { status: "up" } }, 1].map((one) => ({
    ...good,
    places: one,
  }));
  write("health.json", JSON.stringify({ version: 1, targets: [good, ...wrong, ...places] }));
  const { targets, problem } = readHealth(folder, 0, NOON);
  assert.deepEqual(targets, [good]);
  assert.match(problem!, /^6 of 7 rows are not valid/);
});
