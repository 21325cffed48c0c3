// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { verifyPlanRows } from "../../../../../src/serving/table/open/open-plans.ts";
import {
  createPlans,
  PLAN_ROW_SIZE,
  PLAN_ROW_WORDS,
  setPlan,
} from "../../../../../src/serving/table/plans.ts";
import { soundTable } from "../../../../support/table/broken.ts";
import { member, placeGroup } from "../../../../support/table/group-rows.ts";

const image = soundTable("steered");
const root = image.directory!.ref;
/** First words of a small group, and of one that is drawn from. */
const SMALL = 4 * PLAN_ROW_WORDS;
const LARGE = 5 * PLAN_ROW_WORDS;
const ROWS = 64;

/** Plan memory of four sound rows: two policies over two regions; and of the groups that they name. */
function soundRows(): Int32Array {
  const words = new Int32Array(new SharedArrayBuffer(ROWS * PLAN_ROW_SIZE));
  const plans = createPlans(words, [{ row: 0, count: 4 }]);
  const own = { own: 1 };
  const small = placeGroup(plans, [member(0, own), member(1, own)]).row;
  const large = placeGroup(
    plans,
    Array.from({ length: 40 }, () => member(0, own)),
  ).row;
  assert.deepEqual([small, large], [4, 5]);
  for (let row = 0; row < 4; row += 1) {
    const entries = [small, large].map((group) => ({ group, families: 1, part: 127 }));
    const rule = { picker: row, answers: 1, allDown: row % 3, tally: 0 };
    setPlan(plans, row, rule, { ttlSecs: 60, state: row, entries });
  }
  return words;
}

test("valid plan rows are accepted, and so is a table without policies", () => {
  assert.equal(verifyPlanRows(image.views, root, soundRows()), null);
  const plain = soundTable("plain");
  assert.equal(verifyPlanRows(plain.views, plain.directory!.ref, new Int32Array(0)), null);
});

const rows: readonly (readonly [string, (words: Int32Array) => Int32Array])[] = [
  ["unknown picker", (words) => set(words, 1, 8)],
  ["a branch is no policy", (words) => set(set(words, 1, 6), 4, 99 << 16)],
  ["unknown all-down rule", (words) => set(words, 1, 3 << 16)],
  ["17 entries", (words) => set(words, 1, 17 << 24)],
  ["unknown state", (words) => set(words, 2, 4)],
  ["group at row 64: it lies outside", (words) => set(words, 4, ROWS)],
  ["outside of plan memory", (words) => words.subarray(0, 4 * PLAN_ROW_WORDS - 1)],
  ["it has no members", (words) => put(words, SMALL, 0)],
  ["0 bits of slots", (words) => put(words, SMALL, 33)],
  ["1 bits of slots", (words) => put(words, SMALL, 2 | (1 << 16))],
  ["18 bits of slots", (words) => put(words, SMALL, 2 | (18 << 16))],
  ["it is cut off", (words) => words.subarray(0, LARGE + 8)],
  ["member 1 is no endpoint", (words) => put(words, SMALL + 8, 3)],
  ["member 0 is no endpoint", (words) => put(words, SMALL + 4, -1)],
  ["member 0 has no such address", (words) => put(words, SMALL + 5, 16 | (2 << 24))],
  ["member 0 has no such address", (words) => put(words, SMALL + 5, 16 | (2 << 21))],
  ["a slot refers to no member", (words) => put(words, LARGE + 4 + 40 * 4, 41)],
];

function set(words: Int32Array, word: number, value: number): Int32Array {
  return put(words, 3 * PLAN_ROW_WORDS + word, value);
}

function put(words: Int32Array, word: number, value: number): Int32Array {
  words[word] = value;
  return words;
}

for (const [what, breaker] of rows) {
  test(what, () => {
    const wrong = verifyPlanRows(image.views, root, breaker(soundRows()));
    assert.equal(wrong?.key, "TABLE_STEERING");
    assert.match(wrong.detail, new RegExp(what));
  });
}
