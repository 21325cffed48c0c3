// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  doubtTargets,
  type GuardedWay,
  SHRINK_MAX,
} from "../../../../src/steering/health/shrink-guard.ts";

/** A pool in which each endpoint has a target of its own. */
const pool = (name: string, count: number): readonly GuardedWay[] =>
  Array.from({ length: count }, (_, i) => ({ group: name, targets: [`${name}${i}`] }));

const names = (name: string, count: number): ReadonlySet<string> =>
  new Set(pool(name, count).flatMap(({ targets }) => targets));

const none = (): boolean => false;

test("one endpoint may always fail, unless it is the last; of many a third is too much", () => {
  const doubted = (size: number, falling: number): number =>
    doubtTargets(pool("a", size), none, names("a", falling)).size;
  assert.deepEqual([doubted(1, 1), doubted(2, 1), doubted(2, 2)], [1, 0, 2]);
  assert.deepEqual([doubted(10, 3), doubted(10, 4), doubted(100, 30)], [0, 4, 0]);
});

test("endpoints that are already down, and those of other pools, are not counted", () => {
  const ways = [...pool("a", 10), ...pool("b", 10)];
  const isDown = (target: string): boolean => names("a", 8).has(target);
  const falling = new Set([...names("a", 9), ...names("b", 5)]);
  assert.deepEqual([...doubtTargets(ways, isDown, falling)], [...names("b", 5)]);
});

test("with any table, no pool loses its last endpoint or more than its part at once", () => {
  const way = fc.record({
    group: fc.constantFrom("a v4", "a v6", "b v4"),
    // Endpoints of several pools may share a target.
    targets: fc.uniqueArray(fc.nat(30).map(String), { maxLength: 3 }),
  });
  const some = fc.uniqueArray(fc.nat(30).map(String)).map((list) => new Set(list));
  fc.assert(
    fc.property(fc.array(way, { maxLength: 40 }), some, some, (ways, down, wanted) => {
      const isDown = (target: string): boolean => down.has(target);
      const falling = wanted.difference(down);
      const doubted = doubtTargets(ways, isDown, falling);
      const after = down.union(falling.difference(doubted));
      for (const [group, members] of Map.groupBy(ways, (one) => one.group)) {
        const left = (gone: ReadonlySet<string>): number =>
          members.filter(({ targets }) => !targets.some((one) => gone.has(one))).length;
        const [before, then] = [left(down), left(after)];
        assert.ok(before === 0 || then > 0, `${group} is empty`);
        assert.ok(before - then <= Math.max(1, before * SHRINK_MAX), `${before} to ${then}`);
      }
    }),
    { seed: 20261220, numRuns: 2000 },
  );
});

test("an endpoint with a spare probe leaves only with its second failure", () => {
  const ways = [{ group: "p", targets: ["a", "b"], spare: 1 }];
  assert.deepEqual([...doubtTargets(ways, () => false, new Set(["b"]))], []);
  assert.deepEqual([...doubtTargets(ways, (key) => key === "a", new Set(["b"]))], ["b"]);
});
