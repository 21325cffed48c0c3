// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { mixHash } from "../../../../src/base/common/hash.ts";
import {
  PICKER_ALL,
  PICKER_RANDOM,
  PICKER_RENDEZVOUS,
  PICKER_WRR,
} from "../../../../src/base/layout/gen/enums.ts";
import { ENDPOINT_SIZE } from "../../../../src/base/layout/gen/table.ts";
import { ANSWERS_MAX } from "../../../../src/base/layout/limits.ts";
import { choose } from "../../../../src/serving/answer/choose.ts";
import { createKernel, type Kernel } from "../../../../src/serving/answer/scratch.ts";
import { SETTINGS_WORDS } from "../../../../src/serving/answer/settings.ts";
import { createPlans, PLAN_ROW_WORDS, type Plans } from "../../../../src/serving/table/plans.ts";
import { tableViews } from "../../../../src/serving/table/reader.ts";
import {
  member,
  type PlacedGroup,
  placeGroup,
  setShares,
} from "../../../support/table/group-rows.ts";

interface Drawn {
  readonly k: Kernel;
  readonly plans: Plans;
  readonly group: PlacedGroup;
}

function drawnWith(weights: readonly number[]): Drawn {
  const plans = createPlans(new Int32Array(2000 * PLAN_ROW_WORDS));
  const memory = {
    ...{ table: tableViews(new ArrayBuffer(64)), plans: plans.words, planRows: 1 },
    ...{ settings: new Int32Array(SETTINGS_WORDS), counters: new Float64Array(32) },
  };
  const k = createKernel(memory, { udpSizeMax: 1232 });
  const group = placeGroup(
    plans,
    weights.map((weight, i) => member(i, { weight })),
  );
  return { k, plans, group };
}

function picks({ k, group }: Drawn, picker: number, answers: number, key: number): number[] {
  k.groups[0] = group.row | (127 << 25);
  k.picked.groups = 1;
  choose(k, picker, answers, 0, key);
  return Array.from(k.picked.endpoints.subarray(0, k.picked.count), (at) => at / ENDPOINT_SIZE);
}

const NOBODY = { answers: 0 };
const only = (count: number, living: readonly number[]) =>
  Object.fromEntries(
    Array.from({ length: count }, (_, i) => [i, living.includes(i) ? {} : NOBODY] as const),
  );

test("V1: a failed member moves only its own clients, and a recovered one takes some from each", () => {
  const drawn = drawnWith(Array.from({ length: 300 }, (_, i) => 1 + (i % 7)));
  const look = (): number[] =>
    Array.from({ length: 5000 }, (_, i) => picks(drawn, PICKER_RENDEZVOUS, 1, mixHash(i))[0]!);
  const before = look();
  setShares(drawn.plans, drawn.group, { 41: NOBODY });
  const without = look();
  assert.ok(before.includes(41));
  before.forEach((one, i) => {
    if (one !== 41) assert.equal(without[i], one);
    else assert.notEqual(without[i], 41);
  });
  setShares(drawn.plans, drawn.group, { 41: { ramp: 8 } });
  const half = look();
  half.forEach((one, i) => {
    if (one !== without[i]) assert.deepEqual([one, before[i]], [41, 41]);
  });
  assert.ok(half.includes(41));
});

test("V2: shares follow the weights, however uneven they are", () => {
  const weights = Array.from({ length: 64 }, (_, i) => (i === 0 ? 65_535 : 1 + i * 40));
  const sum = weights.reduce((a, b) => a + b);
  for (const picker of [PICKER_RENDEZVOUS, PICKER_RANDOM, PICKER_WRR]) {
    const drawn = drawnWith(weights);
    const counts = weights.map(() => 0);
    const total = 200_000;
    for (let i = 0; i < total; i += 1) counts[picks(drawn, picker, 1, mixHash(i))[0]!]! += 1;
    for (const [i, weight] of weights.entries()) {
      const expected = (total * weight) / sum;
      const off = Math.abs(counts[i]! - expected);
      assert.ok(off < 5 * Math.sqrt(expected) + 2, `${picker} ${i}: ${counts[i]} of ${expected}`);
    }
  }
});

test("V3: every picker finds the last live member", () => {
  const drawn = drawnWith(new Array(4096).fill(1));
  setShares(drawn.plans, drawn.group, only(4096, [4000]));
  for (const picker of [PICKER_RENDEZVOUS, PICKER_RANDOM, PICKER_WRR, PICKER_ALL]) {
    for (let i = 0; i < 20; i += 1) {
      assert.deepEqual(picks(drawn, picker, 3, mixHash(i)), [4000], `picker ${picker}`);
    }
  }
});

test("the requested number of distinct members is drawn, even if few more are alive", () => {
  const drawn = drawnWith(new Array(100).fill(1));
  const living = [3, 14, 15, 92];
  for (let i = 0; i < 300; i += 1) {
    assert.equal(new Set(picks(drawn, PICKER_RENDEZVOUS, 5, mixHash(i))).size, 5);
    assert.equal(new Set(picks(drawn, PICKER_ALL, 1, mixHash(i))).size, ANSWERS_MAX);
  }
  setShares(drawn.plans, drawn.group, only(100, living));
  for (let i = 0; i < 50; i += 1) {
    assert.deepEqual(
      picks(drawn, PICKER_WRR, 8, mixHash(i)).sort((a, b) => a - b),
      living,
    );
  }
});

test("a group whose last member has just died answers as a moment before", () => {
  const drawn = drawnWith(new Array(40).fill(1));
  setShares(drawn.plans, drawn.group, only(40, []));
  assert.equal(picks(drawn, PICKER_RENDEZVOUS, 1, 7).length, 1);
});

test("a new member takes only its own clients, also where the group gets slots or more of them", () => {
  const look = (count: number): number[] => {
    const drawn = drawnWith(new Array(count).fill(100));
    return Array.from(
      { length: 1000 },
      (_, i) => picks(drawn, PICKER_RENDEZVOUS, 1, mixHash(i))[0]!,
    );
  };
  for (const count of [32, 64, 128, 255]) {
    const [before, after] = [look(count), look(count + 1)];
    assert.deepEqual(
      after.filter((one, i) => one !== before[i] && one !== count),
      [],
      `${count}`,
    );
  }
});
