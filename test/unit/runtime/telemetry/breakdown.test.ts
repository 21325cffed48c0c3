// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  addRow,
  COLUMNS_MAX,
  createBreakdown,
  OTHER_POPS,
  savedBreakdown,
} from "../../../../src/runtime/telemetry/breakdown.ts";

const rates = (given: Record<string, number>) => new Map(Object.entries(given));

test("B1: a column ends with its traffic, and POPs beyond the limit are summed up", () => {
  const all = createBreakdown(2);
  addRow(all, 1, rates({ "pop:fra": 1, "pop:iad": 0 }));
  addRow(all, 2, rates({ "type:A": 2 }));
  assert.deepEqual([...all.columns.keys()], ["pop:fra", "type:A"]);
  addRow(all, 3, rates({ "type:A": 1234.5 }));
  assert.deepEqual(savedBreakdown(all, 8), { times: [2, 3], columns: { "type:A": [2, 1230] } });

  const many = Array.from({ length: COLUMNS_MAX + 9 }, (_, i) => [`pop:p${i}`, 1] as const);
  addRow(all, 4, new Map([...many, ["code:SERVFAIL", 7]]));
  assert.equal(all.columns.size, COLUMNS_MAX + 2);
  assert.deepEqual(
    [all.columns.get(OTHER_POPS)![1], all.columns.get("code:SERVFAIL")![1]],
    [10, 7],
  );
});

test("B2: a POP that was saved as part of the others is unknown, not zero", () => {
  const first = createBreakdown(4);
  addRow(first, 1, rates({ "pop:fra": 9 }));
  addRow(first, 2, rates({ "pop:fra": 9, "pop:iad": 2, "pop:gru": 1 }));
  const saved = savedBreakdown(first, 1);
  assert.deepEqual(saved.columns, { "pop:fra": [9, 9], [OTHER_POPS]: [0, 3] });
  const second = createBreakdown(4, saved);
  addRow(second, 3, rates({ "pop:iad": 50 }));
  assert.deepEqual(savedBreakdown(second, 2).columns["pop:iad"], [0, null, 50]);
});
