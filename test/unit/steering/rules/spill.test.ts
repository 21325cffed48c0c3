// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { type Filling, fillGroups, type Share } from "../../../../src/steering/rules/spill.ts";

/** Regions and groups on a line: a region is served by the nearest group. */
function onLine(regions: readonly number[], groups: readonly number[], limit: readonly number[]) {
  const harm = (region: number, group: number): number =>
    Math.abs(regions[region]! - groups[group]!);
  const ranks = (region: number): number[][] =>
    groups
      .map((_, group) => group)
      .sort((a, b) => harm(region, a) - harm(region, b) || a - b)
      .map((group) => [group]);
  const nearest = regions.map((_, region) => [{ group: ranks(region)[0]![0]!, part: 1 }]);
  const loss = (region: number): number => {
    const [first, next] = ranks(region);
    return next === undefined
      ? Number.POSITIVE_INFINITY
      : harm(region, next[0]!) - harm(region, first![0]!);
  };
  return (demand: readonly number[]): Filling => ({
    ...{ demand, nearest, ranks, harm: loss, limit: Float64Array.from(limit) },
  });
}

const partsOf = (shares: readonly Share[] | undefined): Record<number, number> =>
  Object.fromEntries((shares ?? []).map(({ group, part }) => [group, Number(part.toFixed(3))]));

test("with capacity everywhere no client moves", () => {
  const { shares, load } = fillGroups(onLine([0, 10], [1, 9], [100, 100])([60, 70]));
  assert.equal(shares.size, 0);
  assert.deepEqual([...load], [60, 70]);
});

test("a full group sheds only its excess, starting with the clients that have the shortest way", () => {
  // Region 1 at 4 is nearly as near to the group at 10 as to that at 0.
  const { shares, load } = fillGroups(onLine([0, 4], [0, 10], [100, 100])([80, 50]));
  assert.deepEqual([...load], [100, 30]);
  assert.deepEqual(partsOf(shares.get(1)), { 0: 0.4, 1: 0.6 });
  assert.equal(shares.has(0), false);
});

test("clients that leave displace no others, and go on until there is capacity", () => {
  const { load, shares } = fillGroups(
    onLine([0, 10, 20], [0, 10, 20], [50, 50, 100])([90, 40, 10]),
  );
  assert.deepEqual([...load], [50, 50, 40]);
  assert.equal(shares.has(1), false);
  assert.deepEqual(partsOf(shares.get(0)), { 0: 0.556, 1: 0.111, 2: 0.333 });
});

test("clients that find no capacity anywhere stay where they were", () => {
  const { load } = fillGroups(onLine([0], [0, 10], [10, 10])([50]));
  assert.deepEqual([...load], [40, 10]);
});

test("a group without a limit takes all that is sent to it", () => {
  const { load } = fillGroups(onLine([0], [0, 10], [10, Number.POSITIVE_INFINITY])([50]));
  assert.deepEqual([...load], [10, 40]);
});

test("for any demand no client is lost, and no site is full while another has capacity", () => {
  const amounts = fc.array(fc.integer({ min: 0, max: 1000 }), { minLength: 6, maxLength: 6 });
  const limits = fc.array(fc.integer({ min: 0, max: 1000 }), { minLength: 4, maxLength: 4 });
  fc.assert(
    fc.property(amounts, limits, (demand, limit) => {
      const filling = onLine([0, 3, 11, 14, 25, 31], [1, 12, 20, 30], limit)(demand);
      const { load, shares } = fillGroups(filling);
      const total = demand.reduce((sum, one) => sum + one, 0);
      assert.ok(Math.abs(load.reduce((sum, one) => sum + one, 0) - total) < 1e-6);
      for (const own of shares.values()) {
        assert.ok(Math.abs(own.reduce((sum, { part }) => sum + part, 0) - 1) < 1e-4);
      }
      const over = load.some((one, group) => one > limit[group]! + 1e-6);
      const open = load.some((one, group) => one < limit[group]! - 1e-6);
      assert.ok(!(over && open), `${[...load]} of ${limit}`);
    }),
    { seed: 14, numRuns: 300 },
  );
});
