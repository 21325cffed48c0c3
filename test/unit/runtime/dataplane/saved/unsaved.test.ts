// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createUnsaved,
  describeUnsavedChange,
  noteRows,
  noteSegments,
} from "../../../../../src/runtime/dataplane/saved/unsaved.ts";
import { INCREMENT_SIZE_MAX } from "../../../../../src/serving/table/increment.ts";
import { PLAN_ROW_SIZE } from "../../../../../src/serving/table/plans.ts";

const OUTLINE = { used: 200, planRows: 10 };

test("only ranges still in use are saved, and neighbouring rows as one range", () => {
  const unsaved = createUnsaved(false);
  noteSegments(unsaved, [{ ref: 64, size: 100 }], []);
  noteSegments(unsaved, [{ ref: 256, size: 40 }], [{ ref: 64, size: 100 }]);
  noteRows(unsaved, 9, 3);
  noteRows(unsaved, 3, 1);
  noteRows(unsaved, 1, 2);
  assert.deepEqual(describeUnsavedChange(unsaved, OUTLINE), {
    used: 296,
    planRows: 12,
    ranges: [
      { memory: 0, at: 256, size: 40 },
      { memory: 1, at: PLAN_ROW_SIZE, size: 3 * PLAN_ROW_SIZE },
      { memory: 1, at: 9 * PLAN_ROW_SIZE, size: 3 * PLAN_ROW_SIZE },
    ],
  });
});

test("a large change is not listed", () => {
  const large = createUnsaved(false);
  noteSegments(large, [{ ref: 64, size: INCREMENT_SIZE_MAX }], []);
  assert.equal(describeUnsavedChange(large, OUTLINE), null);
  const many = createUnsaved(false);
  noteRows(many, 0, 1_000_000);
  assert.equal(many.rows.size, 0);
  assert.equal(describeUnsavedChange(many, OUTLINE), null);
});
