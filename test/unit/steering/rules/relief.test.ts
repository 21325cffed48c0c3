// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups, getOrCreateSection } from "../../../../src/steering/rules/groups.ts";
import { computeReliefSteps, fillMembers } from "../../../../src/steering/rules/relief.ts";
import { endpoint, pool, pop } from "./world.ts";

const near = (a: readonly number[], b: readonly number[]): void =>
  assert.ok(a.length === b.length && a.every((one, i) => Math.abs(one - b[i]!) < 0.001), `${a}`);

test("weights hold while there is room", () => {
  near(fillMembers([95, 5], [2, 2]), [1, 1]);
});

test("an endpoint that would be overloaded gives the rest to the others, by their weights", () => {
  near(fillMembers([100, 100, 100], [0.2, 1, 1]), [0.5, 1, 1]);
  near(fillMembers([100, 100, 100], [0.2, 0.35, 1]), [0.2 / 0.45, 0.35 / 0.45, 1]);
});

test("a machine of half the capacity gets half as much when the site fills up", () => {
  const own = [
    endpoint("big", "a", { weight: 100, capacity: 1000 }),
    endpoint("small", "a", { weight: 100, capacity: 500 }),
  ];
  const index = indexEndpoints({ pops: [pop("a")], pools: [pool("p", own)] });
  const table = createGroups(index);
  getOrCreateSection(table, "p", false, 0);
  const loads = (big: number, small: number) =>
    new Map([
      ["p/big", { load: big, capacity: 0 }],
      ["p/small", { load: small, capacity: 0 }],
    ]);
  assert.deepEqual([...computeReliefSteps(table.groups, index, loads(200, 200), null)], [16, 16]);
  assert.deepEqual([...computeReliefSteps(table.groups, index, loads(650, 650), null)], [16, 8]);
  // Noise changes nothing.
  assert.deepEqual(
    [...computeReliefSteps(table.groups, index, loads(640, 650), Uint8Array.of(16, 8))],
    [16, 8],
  );
  // One that does not report is not known to be idle.
  const silent = new Map([["p/big", { load: 900, capacity: 0 }]]);
  assert.deepEqual([...computeReliefSteps(table.groups, index, silent, null)], [16, 16]);
  // If it has reported before, it is as full as the others.
  const last = new Map([["p/small", { load: 1, capacity: 0 }]]);
  assert.deepEqual([...computeReliefSteps(table.groups, index, silent, null, last)], [16, 8]);
});
