// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { Epoch } from "../../../../src/base/common/units.ts";
import { PICKER_WRR, PLAN_STATE_DEGRADED } from "../../../../src/base/layout/gen/enums.ts";
import { PLAN_ENTRIES_MAX, PLAN_FAMILIES } from "../../../../src/base/layout/limits.ts";
import {
  allocateRows,
  createPlans,
  groupRuns,
  PLAN_ROW_SIZE,
  PLAN_ROW_WORDS,
  type PlanEntry,
  readPlan,
  reclaimRows,
  releaseRows,
  retireRows,
  setPlan,
} from "../../../../src/serving/table/plans.ts";
import { member, placeGroup } from "../../../support/table/group-rows.ts";

const rule = { picker: PICKER_WRR, answers: 2, allDown: 1, tally: 300 };
const entry = (group: number, families: number, part = 127): PlanEntry => ({
  group,
  families,
  part,
});

function newPlans(rows: number) {
  return createPlans(new Int32Array(new SharedArrayBuffer(rows * PLAN_ROW_SIZE)));
}

/** What the row says of one family: its groups, whatever their order. */
const servingOf = (entries: readonly PlanEntry[], kind: number): string[] =>
  entries
    .filter(({ families }) => ((families >> kind) & 1) !== 0)
    .map(({ group, part }) => `${group}:${part}`)
    .sort();

const entries = fc.uniqueArray(
  fc.tuple(fc.nat(2 ** 22 - 1), fc.integer({ min: 1, max: 7 }), fc.integer({ min: 1, max: 127 })),
  { selector: ([group]) => group, maxLength: PLAN_ENTRIES_MAX - PLAN_FAMILIES },
);

test("a plan is read back as written, and writing it again stores nothing", () => {
  const plans = newPlans(4);
  const rows = fc.tuple(fc.nat(0x7fffffff), fc.nat(3), entries);
  fc.assert(
    fc.property(rows, ([ttlSecs, state, list]) => {
      const content = { ttlSecs, state, entries: list.map((one) => entry(...one)) };
      setPlan(plans, 2, rule, content);
      const after = readPlan(plans.words, 2);
      assert.deepEqual(
        [after.ttlSecs, after.state, after.picker, after.answers, after.allDown],
        [ttlSecs, state, rule.picker, rule.answers, rule.allDown],
      );
      for (let kind = 0; kind < PLAN_FAMILIES; kind += 1) {
        assert.deepEqual(servingOf(after.entries, kind), servingOf(content.entries, kind));
      }
      assert.equal(after.tally, rule.tally);
      assert.equal(setPlan(plans, 2, rule, content), 0);
    }),
    { numRuns: 300 },
  );
});

test("the octets of the TTL in memory are those on the wire", () => {
  const plans = newPlans(1);
  setPlan(plans, 0, rule, { ttlSecs: 0x01020304, state: 0, entries: [] });
  assert.deepEqual([...new Uint8Array(plans.words.buffer, 0, 4)], [1, 2, 3, 4]);
});

test("O1: changing the group of one family takes a single store", (t) => {
  const plans = newPlans(1);
  const content = { ttlSecs: 30, state: 0 };
  setPlan(plans, 0, rule, { ...content, entries: [entry(7, 3)] });
  const store = t.mock.method(Atomics, "store");
  assert.equal(setPlan(plans, 0, rule, { ...content, entries: [entry(9, 1), entry(7, 2)] }), 1);
  assert.equal(store.mock.callCount(), 1);
});

test("O1: at no moment of a change is a family without a group", (t) => {
  const plans = newPlans(1);
  const changes = fc.array(entries, { minLength: 2, maxLength: 6 });
  let served = 0;
  t.mock.method(Atomics, "store", (words: Int32Array, at: number, value: number) => {
    words[at] = value;
    const { entries: now } = readPlan(words, 0);
    for (let kind = 0; kind < PLAN_FAMILIES; kind += 1) {
      if (((served >> kind) & 1) !== 0) assert.notDeepEqual(servingOf(now, kind), []);
    }
    return value;
  });
  const familiesOf = (list: readonly PlanEntry[]): number =>
    list.reduce((all, { families }) => all | families, 0);
  fc.assert(
    fc.property(changes, (lists) => {
      let before = 0;
      for (const list of lists) {
        const next = list.map((one) => entry(...one));
        served = before & familiesOf(next);
        setPlan(plans, 0, rule, { ttlSecs: 1, state: PLAN_STATE_DEGRADED, entries: next });
        before = familiesOf(next);
      }
      served = 0;
    }),
    { numRuns: 200 },
  );
});

test("groups that rows name are found, each once", () => {
  const plans = newPlans(64);
  const rows = allocateRows(plans, 3)!;
  const small = placeGroup(plans, [member(0), member(1)]);
  const large = placeGroup(
    plans,
    Array.from({ length: 40 }, (_, i) => member(i)),
  );
  const content = { ttlSecs: 1, state: 0 };
  setPlan(plans, rows, rule, { ...content, entries: [entry(small.row, 3)] });
  setPlan(plans, rows + 2, rule, {
    ...content,
    entries: [entry(small.row, 1), entry(large.row, 3)],
  });
  const found = groupRuns(plans.words, [{ row: rows, count: 3 }]);
  assert.deepEqual(found, [
    { row: small.row, count: 1 },
    // 4 words, 40 members of 4, 64 slots in 32 words.
    { row: large.row, count: Math.ceil((4 + 160 + 32) / PLAN_ROW_WORDS) },
  ]);
});

test("O2: retired rows come back when their epoch was observed", () => {
  const plans = newPlans(10);
  const row = allocateRows(plans, 10)!;
  assert.equal(row, 0);
  assert.equal(allocateRows(plans, 1), null);
  retireRows(plans, row, 10, 2 as Epoch);
  reclaimRows(plans, 1 as Epoch);
  assert.equal(allocateRows(plans, 1), null);
  reclaimRows(plans, 2 as Epoch);
  const again = allocateRows(plans, 4)!;
  assert.ok(again >= 0);
  releaseRows(plans, again, 4);
  assert.equal(allocateRows(plans, 10), 0);
});

test("newly allocated rows are empty, and loaded rows are kept", () => {
  const plans = newPlans(3);
  plans.words.fill(-1);
  const row = allocateRows(plans, 1)!;
  assert.equal(readPlan(plans.words, row).entries.length, 0);
  assert.equal(plans.words[PLAN_ROW_WORDS], -1);
  const loaded = createPlans(plans.words, [{ row: 0, count: 2 }]);
  assert.equal(allocateRows(loaded, 1), 2);
});

test("an invalid plan fails an assertion", () => {
  const plans = newPlans(1);
  const content = { ttlSecs: 1, state: 0 };
  const many = Array.from({ length: PLAN_ENTRIES_MAX }, (_, i) => entry(i, 1));
  assert.throws(() => setPlan(plans, 0, rule, { ...content, entries: many }));
  assert.throws(() => setPlan(plans, 0, rule, { ...content, entries: [entry(1, 1, 0)] }));
  assert.throws(() => setPlan(plans, 0, rule, { ...content, entries: [entry(2 ** 22, 1)] }));
});
