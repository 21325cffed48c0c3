// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import * as enums from "../../../../src/base/layout/gen/enums.ts";
import * as gen from "../../../../src/base/layout/gen/plan.ts";
import {
  allDownRules,
  group,
  pickers,
  plan,
  planEntry,
  planStates,
  planStructs,
} from "../../../../src/base/layout/plan.ts";
import { listFieldOffsets, sizeOf } from "../../../../src/base/layout/schema.ts";

test("generated offsets are those of the rows", () => {
  assert.deepEqual(
    [gen.PLAN_SIZE, gen.PLAN_TTL, gen.PLAN_SETTINGS, gen.PLAN_STATE, gen.PLAN_TALLY],
    [sizeOf(plan), ...listFieldOffsets(plan)],
  );
  assert.deepEqual(
    [gen.PLAN_ENTRY_SIZE, gen.PLAN_ENTRY_GROUP],
    [sizeOf(planEntry), ...listFieldOffsets(planEntry)],
  );
  assert.deepEqual(
    [gen.GROUP_SIZE, gen.GROUP_MEMBERS, gen.GROUP_WEIGHT_V4, gen.GROUP_WEIGHT_V6],
    [sizeOf(group), ...listFieldOffsets(group).slice(0, 3)],
  );
  assert.equal(planStructs.length, 4);
});

test("O1: every field is a whole word, so that no read is torn", () => {
  for (const s of planStructs) {
    for (const field of s.fields) assert.deepEqual([field.width, field.count], [4, 1], field.name);
  }
});

test("each value packed into the settings word fits its octet", () => {
  for (const set of [pickers, allDownRules, planStates]) {
    const values: number[] = Object.values(set);
    assert.deepEqual(
      values,
      values.map((_, i) => i),
    );
    assert.ok(values.length <= 256);
  }
  assert.equal(enums.PICKER_WRR, pickers.WRR);
  assert.equal(enums.ALL_DOWN_SERVFAIL, allDownRules.SERVFAIL);
});
