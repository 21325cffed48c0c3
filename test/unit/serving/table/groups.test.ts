// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { GROUP_SCAN_MAX, WEIGHT_MAX } from "../../../../src/base/layout/limits.ts";
import {
  formGroup,
  groupWords,
  readGroup,
  shapeGroup,
} from "../../../../src/serving/table/groups.ts";
import { createPlans, PLAN_ROW_WORDS } from "../../../../src/serving/table/plans.ts";
import { member, placeGroup, setShares } from "../../../support/table/group-rows.ts";

const many = (count: number, weight = 1) =>
  Array.from({ length: count }, (_, i) => member(i, { weight }));

test("a group is read back as written, and a failed member changes its words and the sums", (t) => {
  const plans = createPlans(new Int32Array(100 * PLAN_ROW_WORDS));
  const group = placeGroup(plans, [member(4, { weight: 100 }), member(2, { own: 1 }), member(9)]);
  const read = () => readGroup(plans.words, group.row * PLAN_ROW_WORDS);
  assert.deepEqual(read(), {
    slotBits: 0,
    members: [
      { endpoint: 4, weight: 1600, answers: 3, own: 3 },
      { endpoint: 2, weight: 16, answers: 1, own: 1 },
      { endpoint: 9, weight: 16, answers: 3, own: 3 },
    ],
  });
  const store = t.mock.method(Atomics, "store");
  assert.equal(setShares(plans, group, {}), 0);
  assert.equal(store.mock.callCount(), 0);
  assert.ok(setShares(plans, group, { 2: { answers: 0 } }) <= 3);
  assert.deepEqual(read().members[2], { endpoint: 9, weight: 0, answers: 0, own: 3 });
  setShares(plans, group, { 0: { ramp: 1 } });
  assert.equal(read().members[0]!.weight, 100);
});

test("groups that are scanned have no slots, larger ones have enough, whatever the weights", () => {
  assert.equal(formGroup(many(GROUP_SCAN_MAX)).slotBits, 0);
  for (const members of [
    many(GROUP_SCAN_MAX + 1),
    many(4096, WEIGHT_MAX),
    many(65_535),
    [member(0, { weight: WEIGHT_MAX }), ...many(4095)],
  ]) {
    const form = formGroup(members);
    const words = new Int32Array(groupWords(form));
    shapeGroup(words, 0, form);
    const slots = new Uint16Array(words.buffer).subarray((4 + members.length * 4) * 2);
    assert.equal(slots.length, 2 ** form.slotBits);
    const taken = slots.filter((one) => one !== 0);
    assert.equal(new Set(taken).size, members.length, "each member has a slot");
    assert.ok(taken.length <= 0.75 * slots.length);
    assert.ok(taken.length >= 0.375 * slots.length);
  }
});

test("L1: slots stay in place when a member is added or changed, unless the group doubles", () => {
  const slotsOf = (members: ReturnType<typeof many>): Uint16Array => {
    const form = formGroup(members);
    const words = new Int32Array(groupWords(form));
    shapeGroup(words, 0, form);
    return new Uint16Array(words.buffer).slice((4 + members.length * 4) * 2);
  };
  let grown = 0;
  for (let count = GROUP_SCAN_MAX + 1; count < 600; count += 1) {
    const before = slotsOf(many(count, 100));
    const heavier = many(count, 100).map((one, i) => (i === 5 ? { ...one, weight: 150 } : one));
    for (const after of [slotsOf(many(count + 1, 100)), slotsOf(heavier)]) {
      if (before.length !== after.length) {
        grown += 1;
        continue;
      }
      const moved = before.filter((one, i) => one !== 0 && one !== after[i]).length;
      assert.ok(moved < 20, `${moved} of ${count}`);
    }
  }
  assert.ok(grown <= 8, `the table grew ${grown} times`);
});

test("an invalid group fails an assertion", () => {
  assert.throws(() => formGroup([]));
  assert.throws(() => formGroup([member(0, { weight: 0 })]));
  const plans = createPlans(new Int32Array(10 * PLAN_ROW_WORDS));
  const group = placeGroup(plans, [member(0, { own: 1 })]);
  assert.throws(() => setShares(plans, group, { 0: { answers: 2 } }));
  assert.throws(() => setShares(plans, group, { 0: { ramp: 17 } }));
});

test("members that come and go push few others from their slots", () => {
  const all = many(750);
  const ownersOf = (members: typeof all): (number | undefined)[] => {
    const form = formGroup(members, 1);
    const words = new Int32Array(groupWords(form));
    shapeGroup(words, 0, form);
    const slots = new Uint16Array(words.buffer).slice(-(2 ** form.slotBits));
    return [...slots].map((number) => members[number - 1]?.endpoint);
  };
  const [before, after] = [ownersOf(all.slice(0, 700)), ownersOf(all.slice(50))];
  const pushed = before.filter(
    (one, slot) => one !== undefined && one >= 50 && after[slot] !== one,
  );
  assert.ok(pushed.length < 20, `${pushed.length}`);
  assert.equal(formGroup(many(65_535), 1).slotBits, 17);
});
