// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Policy } from "../../../../src/steering/resource/types.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import { buildPolicyStructure } from "../../../../src/steering/rules/lines.ts";
import { createMissedSitesFinder } from "../../../../src/steering/rules/missed.ts";
import { createPlanner } from "../../../../src/steering/rules/planner.ts";
import { buildBalanceRows } from "../../../../src/steering/rules/rows.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import { DOWN, endpoint, policy, pool, pop, region, UP } from "./world.ts";

/** Ten POPs, a to j, ever farther from the region. */
const pops = [..."abcdefghij"].map((id, i) => pop(id, 0, 2 + 8 * i));

/** What a region served by `served` misses while `dead` are down. */
function missed(fields: Partial<Policy>, dead: string, served: string, drained = ""): string {
  const own = pops.map(({ id }) => endpoint(id, id, { weight: 100 }));
  const index = indexEndpoints({ pops, pools: [pool("p", own)] });
  const table = createGroups(index);
  const structure = buildPolicyStructure(policy(fields), [region("here", 0, 0)], table);
  const facts = pops.map(({ id }) =>
    dead.includes(id) ? DOWN : drained.includes(id) ? { ...UP, status: "draining" as const } : UP,
  );
  const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, 0));
  const policies = [{ structure, plans: [createPlanner(structure, strengths, 0)(0)] }];
  const input = { policies, index, groups: table.groups, strengths, loads: new Map() };
  const rows = buildBalanceRows(input);
  const siteOf = (id: string): number => rows.sites.sites.findIndex((one) => one.pop.id === id);
  const shares = [...served].map((id) => ({ group: siteOf(id), part: 1 / served.length }));
  return createMissedSitesFinder(input, rows)(0, shares)
    .map((site) => rows.sites.sites[site]!.pop.id)
    .join("");
}

test("with shares for all, only the eight largest of ten POPs count as missing when down", () => {
  const spread = { scorer: "geo-latency-inverse", allocator: "wrr" } as const;
  assert.equal(missed(spread, "", "abcdefgh"), "");
  assert.equal(missed(spread, "h", "abcdefgi"), "h");
  assert.equal(missed(spread, "ij", "abcdefgh"), "");
});

test("when the best site is chosen, a down site that is better than the serving one counts as missing", () => {
  assert.equal(missed({ allocator: "top1" }, "ac", "b"), "a");
  assert.equal(missed({ allocator: "top1" }, "c", "a"), "");
  assert.equal(missed({ scorer: "rtt" }, "abd", "c"), "ab");
  assert.equal(missed({ allocator: "top3-rotate" }, "bd", "ace"), "b");
});

test("by load, down sites before the last one that takes clients count as missing", () => {
  assert.equal(missed({}, "bd", "ac"), "b");
  assert.equal(missed({}, "bd", "ace"), "bd");
});

test("a site that wants no clients does not count as missing", () => {
  assert.equal(missed({ allocator: "top1" }, "b", "c", "a"), "b");
});

test("with a strategy, all down sites count as missing, since it does not score them", () => {
  assert.equal(missed({ strategy: "own" }, "bi", "a"), "bi");
});
