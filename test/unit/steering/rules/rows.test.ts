// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import { buildPolicyStructure } from "../../../../src/steering/rules/lines.ts";
import { createPlanner } from "../../../../src/steering/rules/planner.ts";
import { buildBalanceRows, resolveRow, siteRanks } from "../../../../src/steering/rules/rows.ts";
import { measureWay } from "../../../../src/steering/rules/sites.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import { DOWN, endpoint, policy, pool, pop, region, UP } from "./world.ts";

test("rows of all policies follow each other, and each knows the sites that can serve it", () => {
  const index = indexEndpoints({
    pops: [pop("a", 0, 0), pop("b", 0, 10), pop("c", 0, 20)],
    pools: [
      pool("p", [
        endpoint("a", "a"),
        endpoint("b", "b"),
        endpoint("c", "c", { v4: null, v6: "2001:db8::1" }),
      ]),
      pool("q", [endpoint("c", "c")]),
    ],
  });
  const table = createGroups(index);
  const regions = [region("west", 0, 1), region("east", 0, 19)];
  const two = [{ location: "default", pools: ["p", "q"] }];
  const structures = [policy(), policy({ id: "other", match: two, slowStartSecs: 5 })].map((one) =>
    buildPolicyStructure(one, regions, table),
  );
  const strengths = table.groups.map((group) =>
    computeGroupStrength(
      group,
      index,
      index.endpoints.map(() => UP),
      0,
    ),
  );
  const policies = structures.map((structure) => ({
    structure,
    plans: regions.map((_, i) => createPlanner(structure, strengths, 0)(i)),
  }));
  const input = { policies, index, groups: table.groups, strengths, loads: new Map() };
  const rows = buildBalanceRows(input);
  assert.deepEqual([...rows.first], [0, 2, 4]);
  const namesOf = (row: number): string[] =>
    [...siteRanks(input, rows, resolveRow(input, rows, row))].map((rank) =>
      rank
        .map((site) => `${rows.sites.sites[site]!.pool}@${rows.sites.sites[site]!.pop.id}`)
        .join(),
    );
  // The plan of the west begins with IPv4, which c of the first pool does not have.
  assert.deepEqual(namesOf(0), ["p@a", "p@b"]);
  assert.deepEqual(namesOf(2), ["p@a", "p@b", "q@c"]);
  assert.equal(resolveRow(input, rows, 3).region, 1);
  assert.equal(
    Math.round(measureWay(input.policies[0].structure.regions[0], rows.sites.sites[0].pop).km),
    111,
  );
});

test("a pool with too few endpoints up is skipped, as in the plan", () => {
  const index = indexEndpoints({
    pops: [pop("a", 0, 0), pop("b", 0, 10), pop("c", 0, 20)],
    pools: [
      { ...pool("p", [endpoint("a", "a"), endpoint("b", "b")]), minUpRatio: 0.6 },
      pool("q", [endpoint("c", "c")]),
    ],
  });
  const table = createGroups(index);
  const match = [{ location: "default", pools: ["p", "q"] }];
  const structure = buildPolicyStructure(policy({ match }), [region("west", 0, 1)], table);
  const sitesFor = (...dead: string[]): string[] => {
    const facts = index.endpoints.map(({ id }) => (dead.includes(id) ? DOWN : UP));
    const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, 0));
    const policies = [{ structure, plans: [createPlanner(structure, strengths, 0)(0)] }];
    const input = { policies, index, groups: table.groups, strengths, loads: new Map() };
    const rows = buildBalanceRows(input);
    const ranks = [...siteRanks(input, rows, resolveRow(input, rows, 0))];
    return ranks.flat().map((site) => rows.sites.sites[site]!.pop.id);
  };
  assert.deepEqual(sitesFor(), ["a", "b", "c"]);
  assert.deepEqual(sitesFor("p/a"), ["c"]);
  assert.deepEqual(sitesFor("p/a", "q/c"), ["b"]);
});
