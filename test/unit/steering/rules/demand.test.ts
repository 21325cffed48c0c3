// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  computeExpectedLoad,
  createDemand,
  observeLoad,
} from "../../../../src/steering/rules/demand.ts";
import type { Share } from "../../../../src/steering/rules/spill.ts";

const all = (group: number): readonly Share[] => [{ group, part: 1 }];
const times = { stepMs: 5000, ttlMs: [60_000, 60_000, 60_000], delayMs: 38_000 };

test("the first report is divided among regions by their addresses", () => {
  const shares = [all(0), all(0), all(1)];
  const demand = createDemand([1, 3, 7], shares, 2);
  observeLoad(demand, { ...times, shares, load: Float64Array.of(400, 50) });
  assert.deepEqual([...demand.asked], [100, 300, 50]);
});

test("a site that does not report leaves its regions as they were", () => {
  const shares = [all(0), all(1)];
  const demand = createDemand([1, 1], shares, 2);
  observeLoad(demand, { ...times, shares, load: Float64Array.of(100, Number.NaN) });
  assert.deepEqual([...demand.asked], [100, 0]);
  observeLoad(demand, { ...times, shares, load: Float64Array.of(Number.NaN, Number.NaN) });
  assert.deepEqual([...demand.asked], [100, 0]);
});

test("clients that are still at their old site are not mistaken for new demand", () => {
  const before = [all(0), all(1)];
  const demand = createDemand([1, 1], before, 2);
  observeLoad(demand, { ...times, shares: before, load: Float64Array.of(100, 100) });
  // The region moves, and for now all of its clients are where they were.
  const after = [all(1), all(1)];
  observeLoad(demand, { ...times, shares: after, load: Float64Array.of(100, 100) });
  assert.ok(Math.abs(demand.asked[0]! - 100) < 3, `${demand.asked[0]}`);
  for (let i = 0; i < 100; i += 1) {
    observeLoad(demand, { ...times, shares: after, load: computeExpectedLoad(demand) });
  }
  assert.ok(Math.abs(computeExpectedLoad(demand)[1]! - 200) < 6, `${computeExpectedLoad(demand)}`);
  assert.equal(demand.present[0], after[0]);
});

test("more demand is seen within a few reports, and a trim stays within its bounds", () => {
  const shares = [
    all(0),
    [
      { group: 0, part: 0.5 },
      { group: 1, part: 0.5 },
    ],
  ];
  const demand = createDemand([1, 1], shares, 2);
  observeLoad(demand, { ...times, shares, load: Float64Array.of(150, 50) });
  for (let i = 0; i < 5; i += 1) {
    observeLoad(demand, { ...times, shares, load: Float64Array.of(300, 100) });
  }
  assert.ok(Math.abs(computeExpectedLoad(demand)[0]! - 300) < 5);
  // What no demand explains: half of a region costs ten times as much as the other half.
  for (let i = 0; i < 1000; i += 1) {
    observeLoad(demand, {
      ...times,
      shares: [shares[1]!, shares[1]!],
      load: Float64Array.of(1000, 100),
    });
  }
  assert.ok(demand.trim.every((one) => Math.abs(one) <= 0.7));
  assert.ok(demand.trim[0]! > demand.trim[1]!);
});

test("demand follows the queries of regions, not their number of addresses", () => {
  const shares = [all(0), all(0)];
  const demand = createDemand([1000, 10], shares, 1);
  const guess = [0, 500];
  for (let i = 0; i < 30; i += 1) {
    observeLoad(demand, { ...times, guess, shares, load: Float64Array.of(400) });
  }
  assert.ok(demand.asked[0]! < 2 && demand.asked[1]! > 398, `${demand.asked}`);
});

test("a region that has never asked loses its demand as soon as the others have asked enough", () => {
  const shares = [all(0), all(0)];
  const askedWith = (queries: number, clients: number): number => {
    const demand = createDemand([1, 1], shares, 1);
    const load = Float64Array.of(400);
    observeLoad(demand, { ...times, shares, load });
    demand.clients[0] = clients;
    observeLoad(demand, { ...times, guess: [0, queries], shares, load });
    return Math.round(demand.asked[0]!);
  };
  assert.deepEqual([askedWith(500, 0), askedWith(5, 0), askedWith(500, 1)], [0, 160, 160]);
});

test("demand at most doubles at a step, and grows faster in a surge", () => {
  const shares = [all(0), all(1)];
  const demand = createDemand([1, 1], shares, 2);
  observeLoad(demand, { ...times, shares, load: Float64Array.of(100, 100) });
  demand.surgeLoad[1] = 1;
  observeLoad(demand, { ...times, shares, load: Float64Array.of(900, 900) });
  assert.deepEqual([...demand.asked], [200, 400]);
});

test("the first report is attributed to where clients are, not to where an earlier plan had them", () => {
  const demand = createDemand([1], [all(1)], 2);
  const step = { ...times, ttlMs: [1000], shares: [all(0)] };
  observeLoad(demand, { ...step, load: Float64Array.of(100, 0) });
  assert.deepEqual([...computeExpectedLoad(demand)], [100, 0]);
});

test("each region moves at the pace of its own TTL", () => {
  const demand = createDemand([1, 1], [all(0), all(0)], 2);
  const load = Float64Array.of(100, 0);
  observeLoad(demand, { ...times, ttlMs: [10_000, 3_600_000], shares: [all(1), all(1)], load });
  const moved = demand.settling.map((own) => own.find(({ group }) => group === 1)!.part);
  assert.ok(moved[0]! > 0.6 && moved[1]! < 0.01, `${moved}`);
});
