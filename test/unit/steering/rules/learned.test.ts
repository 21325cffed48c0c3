// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { balanceClients } from "../../../../src/steering/rules/balance.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import { exportLearnedBalance } from "../../../../src/steering/rules/learned.ts";
import { buildPolicyStructure } from "../../../../src/steering/rules/lines.ts";
import { planRegion } from "../../../../src/steering/rules/plans.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import { endpoint, policy, pool, pop, region, UP } from "./world.ts";

/** POPs from west to east, and regions that are nearest to `b`, which is full. */
function inputOf(popIds: readonly string[], regionNames: readonly string[]) {
  const pops = popIds.map((id) => pop(id, 50, { a: -60, b: 0, c: 20 }[id]));
  const endpoints = popIds.map((id) => endpoint(id, id, { capacity: 100 }));
  const index = indexEndpoints({ pops, pools: [pool("p", endpoints)] });
  const table = createGroups(index);
  const regions = regionNames.map((name) => region(name, 50, 1));
  const structure = buildPolicyStructure(policy(), regions, table);
  const { groups } = table;
  const facts = endpoints.map(() => UP);
  const strengths = groups.map((group) => computeGroupStrength(group, index, facts, 0));
  const plans = regions.map((_, i) => planRegion(structure, i, strengths, 0));
  const loads = new Map([["p/b", { load: 100, capacity: 0 }]]);
  return { policies: [{ structure, plans }], index, groups, strengths, loads };
}

test("demand and shares are restored to the regions and sites with the same names", () => {
  const before = balanceClients(inputOf(["b", "c"], ["old"]), null, 0)!;
  const next = balanceClients(
    inputOf(["a", "b", "c"], ["new", "old"]),
    null,
    0,
    exportLearnedBalance(before),
  )!;
  assert.deepEqual([...next.demand.asked], [0, 100]);
  assert.deepEqual(next.shares[1], [
    { group: 1, part: 0.7 },
    { group: 2, part: 0.3 },
  ]);
});
