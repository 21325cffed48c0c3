// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { allocators, type Scored } from "../../../../src/steering/rules/allocate.ts";

const all: readonly Scored[] = [
  { site: 7, score: 4, utilisation: 0.9 },
  { site: 5, score: 3, utilisation: 0.2 },
  { site: 3, score: 2, utilisation: null },
  { site: 1, score: 1, utilisation: 0.5 },
];
const partsOf = (name: keyof typeof allocators, of = all): Record<number, number> =>
  Object.fromEntries(
    allocators[name](of).map(({ group, part }) => [group, Number(part.toFixed(3))]),
  );

test("top1 takes the best, top3-rotate the three best alike", () => {
  assert.deepEqual(partsOf("top1"), { 7: 1 });
  assert.deepEqual(partsOf("top3-rotate"), { 7: 0.333, 5: 0.333, 3: 0.333 });
});

test("wrr shares by the scores; negative ones count from the worst", () => {
  assert.deepEqual(partsOf("wrr"), { 7: 0.4, 5: 0.3, 3: 0.2, 1: 0.1 });
  const far = all.map((one) => ({ ...one, score: one.score - 10 }));
  assert.deepEqual(partsOf("wrr", far), { 7: 0.5, 5: 0.333, 3: 0.167 });
});

test("least-loaded takes the idlest, and does not favour sites without reports", () => {
  assert.deepEqual(partsOf("least-loaded"), { 5: 1 });
  assert.deepEqual(partsOf("least-loaded", [all[0]!, all[2]!]), { 3: 1 });
  const { 7: full, 5: idle } = partsOf("wrr-least-loaded");
  assert.ok(idle! > 5 * full!);
});
