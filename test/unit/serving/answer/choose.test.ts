// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { mixHash } from "../../../../src/base/common/hash.ts";
import {
  PICKER_ALL,
  PICKER_INDEPENDENT,
  PICKER_RANDOM,
  PICKER_RENDEZVOUS,
  PICKER_WRR,
} from "../../../../src/base/layout/gen/enums.ts";
import { ENDPOINT_SIZE } from "../../../../src/base/layout/gen/table.ts";
import { choose, clientKey } from "../../../../src/serving/answer/choose.ts";
import { createKernel, type Kernel } from "../../../../src/serving/answer/scratch.ts";
import { SETTINGS_WORDS } from "../../../../src/serving/answer/settings.ts";
import { createPlans, PLAN_ROW_WORDS } from "../../../../src/serving/table/plans.ts";
import { tableViews } from "../../../../src/serving/table/reader.ts";
import { rounds } from "../../../support/long.ts";
import { member, placeGroup } from "../../../support/table/group-rows.ts";

const ENDPOINTS = 64;

/** A kernel over a group of endpoints with these weights; those of weight 0 are left out. */
function kernelWith(weights: readonly number[]): Kernel {
  const plans = createPlans(new Int32Array(64 * PLAN_ROW_WORDS));
  const settings = new Int32Array(SETTINGS_WORDS);
  const table = tableViews(new ArrayBuffer(64));
  const counters = new Float64Array(32);
  const memory = { table, plans: plans.words, settings, counters, planRows: 1 };
  const k = createKernel(memory, { udpSizeMax: 1232 });
  setWeights(k, weights);
  return k;
}

function setWeights(k: Kernel, weights: readonly number[]): void {
  k.plans.fill(0);
  const members = weights.flatMap((weight, i) => (weight === 0 ? [] : [member(i, { weight })]));
  const { row } = placeGroup(createPlans(k.plans), members);
  k.groups[0] = row | (127 << 25);
  k.picked.groups = 1;
}

/** The endpoints that are picked, by number, in order. */
function picks(k: Kernel, picker: number, answers: number, key: number): number[] {
  choose(k, picker, answers, ENDPOINTS, key);
  return Array.from(
    k.picked.endpoints.subarray(0, k.picked.count),
    (at) => (at - ENDPOINTS) / ENDPOINT_SIZE,
  );
}

function countPicks(picker: number, weights: readonly number[], keys: number): number[] {
  const k = kernelWith(weights);
  const counts = weights.map(() => 0);
  for (let i = 0; i < keys; i += 1) {
    counts[picks(k, picker, 1, mixHash(i * 7919))[0]!]! += 1;
  }
  return counts;
}

/** Sum of (seen − expected)² / expected. */
function chiSquare(counts: readonly number[], weights: readonly number[]): number {
  const total = counts.reduce((a, b) => a + b);
  const sum = weights.reduce((a, b) => a + b);
  return counts.reduce((chi, count, i) => {
    const expected = (total * weights[i]!) / sum;
    return expected === 0 ? chi + count : chi + (count - expected) ** 2 / expected;
  }, 0);
}

const WEIGHTS = [
  [1, 1],
  [100, 50, 25],
  [65535, 1, 65535],
  [10, 20, 30, 40, 50, 60, 70, 80],
  [1, 0, 3],
];

test("R1: rendezvous and random share in proportion to the weights", () => {
  // 7 degrees of freedom: above 24.3 once in a thousand. The input is fixed, so it is no gamble.
  for (const weights of WEIGHTS) {
    for (const picker of [PICKER_RENDEZVOUS, PICKER_RANDOM]) {
      const chi = chiSquare(countPicks(picker, weights, 40000), weights);
      assert.ok(chi < 24.3, `picker ${picker}, weights ${weights}: ${chi}`);
    }
  }
});

test("the chi-square bound detects shares that do not match the weights", () => {
  assert.ok(chiSquare(countPicks(PICKER_RENDEZVOUS, [1, 1], 40000), [100, 90]) > 24.3);
});

test("R1: raising a weight only gains clients, and lowering it only loses them", () => {
  fc.assert(
    fc.property(
      fc.array(fc.integer({ min: 1, max: 65535 }), { minLength: 2, maxLength: 8 }),
      fc.nat(7),
      fc.integer({ min: 1, max: 65535 }),
      fc.integer(),
      (weights, which, weight, key) => {
        const at = which % weights.length;
        const changed = weights.map((one, i) => (i === at ? weight : one));
        const k = kernelWith(weights);
        const [before] = picks(k, PICKER_RENDEZVOUS, 1, key);
        setWeights(k, changed);
        const [after] = picks(k, PICKER_RENDEZVOUS, 1, key);
        if (before === after) return;
        assert.equal(weight > weights[at]! ? after : before, at);
      },
    ),
  );
});

test("R1: removing a member moves only its own clients", () => {
  const weights = [10, 20, 30, 40];
  const k = kernelWith(weights);
  const without = [10, 20, 0, 40];
  let moved = 0;
  for (let i = 0; i < 5000; i += 1) {
    setWeights(k, weights);
    const [before] = picks(k, PICKER_RENDEZVOUS, 1, mixHash(i));
    setWeights(k, without);
    const [after] = picks(k, PICKER_RENDEZVOUS, 1, mixHash(i));
    if (before === 2) moved += 1;
    else assert.equal(before, after);
  }
  assert.ok(Math.abs(moved / 5000 - 0.3) < 0.03, `${moved} of 5000`);
});

test("R1: a change of 10 % in one of two equal weights moves about 2.5 % of the clients", () => {
  const k = kernelWith([1000, 1000]);
  let moved = 0;
  const clients = rounds(5000, 20_000);
  for (let i = 0; i < clients; i += 1) {
    setWeights(k, [1000, 1000]);
    const [before] = picks(k, PICKER_RENDEZVOUS, 1, mixHash(i));
    setWeights(k, [1000, 900]);
    if (before !== picks(k, PICKER_RENDEZVOUS, 1, mixHash(i))[0]) moved += 1;
  }
  const share = moved / clients;
  assert.ok(share > 0.018 && share < 0.034, `${moved} of ${clients}`);
});

test("rendezvous gives the requested number of distinct members, with the same first one", () => {
  const weights = [5, 5, 5, 5];
  const k = kernelWith(weights);
  for (let i = 0; i < 200; i += 1) {
    const three = picks(k, PICKER_RENDEZVOUS, 3, mixHash(i));
    assert.equal(new Set(three).size, 3);
    assert.deepEqual(picks(k, PICKER_RENDEZVOUS, 1, mixHash(i)), three.slice(0, 1));
    assert.equal(picks(k, PICKER_RENDEZVOUS, 200, mixHash(i)).length, 4);
  }
});

test("R2: wrr keeps to the shares within a small constant in every window", () => {
  for (const weights of WEIGHTS) {
    const k = kernelWith(weights);
    const sum = weights.reduce((a, b) => a + b);
    const prefix = [weights.map(() => 0)];
    for (let n = 0; n < 3000; n += 1) {
      const next = prefix[n]!.slice();
      next[picks(k, PICKER_WRR, 1, 0)[0]!]! += 1;
      prefix.push(next);
    }
    let worst = 0;
    for (let from = 0; from < 3000; from += 97) {
      for (let to = from + 1; to <= 3000; to += 13) {
        for (const [i, weight] of weights.entries()) {
          const seen = prefix[to]![i]! - prefix[from]![i]!;
          worst = Math.max(worst, Math.abs(seen - ((to - from) * weight) / sum));
        }
      }
    }
    assert.ok(worst < 4, `weights ${weights}: ${worst} picks away from the share`);
  }
});

test("wrr keeps a separate position for each plan row", () => {
  const k = kernelWith([1, 1]);
  assert.equal(k.cursors[0], 0);
  picks(k, PICKER_WRR, 1, 0);
  picks(k, PICKER_WRR, 1, 0);
  assert.equal(k.cursors[0], 2);
});

test("the cursor of wrr wraps around", () => {
  const k = kernelWith([1, 1]);
  k.cursors[0] = 0xffffffff;
  picks(k, PICKER_WRR, 1, 0);
  assert.equal(k.cursors[0], 0);
});

test("a single member is picked directly, and wrr does not advance", () => {
  const k = kernelWith([0, 7, 0]);
  for (const picker of [PICKER_ALL, PICKER_INDEPENDENT, PICKER_RENDEZVOUS, PICKER_WRR]) {
    assert.deepEqual(picks(k, picker, 3, 5), [1]);
  }
  assert.equal(k.cursors[0], 0);
});

test("independent: each member is picked with probability weight / greatest weight", () => {
  const weights = [100, 50, 10];
  const k = kernelWith(weights);
  const counts = [0, 0, 0];
  for (let i = 0; i < 20000; i += 1) {
    const got = picks(k, PICKER_INDEPENDENT, 1, mixHash(i));
    assert.equal(got[0], 0);
    for (const one of got) counts[one]! += 1;
  }
  assert.ok(Math.abs(counts[1]! / 20000 - 0.5) < 0.015, `${counts}`);
  assert.ok(Math.abs(counts[2]! / 20000 - 0.1) < 0.01, `${counts}`);
});

test("independent: with more members than an answer holds, position excludes none", () => {
  const k = kernelWith(Array.from({ length: 20 }, () => 5));
  const seen = new Set<number>();
  for (let i = 0; i < 500; i += 1) {
    const got = picks(k, PICKER_INDEPENDENT, 1, mixHash(i));
    assert.equal(got.length, 8);
    for (const one of got) seen.add(one);
  }
  assert.equal(seen.size, 20);
});

test("all: every member is returned, whatever count was requested", () => {
  const k = kernelWith([1, 0, 3, 4]);
  assert.deepEqual(picks(k, PICKER_ALL, 1, 9), [0, 2, 3]);
});

test("random: members are drawn without replacement", () => {
  const weights = [1, 65535, 1];
  const k = kernelWith(weights);
  for (let i = 0; i < 500; i += 1) {
    assert.equal(new Set(picks(k, PICKER_RANDOM, 3, mixHash(i))).size, 3);
  }
});

test("clients in one network share a key, and different networks have different keys", () => {
  const v4 = (high: number) => ({ family: 4, high, low: 0, scopeBase: 0 });
  const v6 = (high: number, low: number) => ({ family: 6, high, low, scopeBase: 0 });
  assert.equal(clientKey(v4(0x0a000001), 24, 7), clientKey(v4(0x0a0000ff), 24, 7));
  assert.notEqual(clientKey(v4(0x0a000001), 24, 7), clientKey(v4(0x0a0001ff), 24, 7));
  assert.notEqual(clientKey(v4(0x0a000001), 32, 7), clientKey(v4(0x0a000002), 32, 7));
  assert.notEqual(clientKey(v4(0x0a000001), 24, 7), clientKey(v4(0x0a000001), 24, 8));
  assert.equal(clientKey(v4(0x0a000001), 0, 7), clientKey(v4(-1), 0, 7));
  assert.equal(
    clientKey(v6(0x20010db8, 0x10000), 48, 7),
    clientKey(v6(0x20010db8, 0x1ffff), 48, 7),
  );
  assert.notEqual(
    clientKey(v6(0x20010db8, 0x10000), 48, 7),
    clientKey(v6(0x20010db8, 0x20000), 48, 7),
  );
  assert.equal(clientKey(v6(0x20010db8, 1), 32, 7), clientKey(v6(0x20010db8, 2), 32, 7));
  assert.notEqual(clientKey(v6(0x20010db8, 1), 64, 7), clientKey(v6(0x20010db8, 2), 64, 7));
  assert.equal(clientKey(v6(0x20010db8, 1), 24, 7), clientKey(v6(0x20010dff, 1), 24, 7));
});
