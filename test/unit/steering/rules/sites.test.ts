// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups, getOrCreateSection } from "../../../../src/steering/rules/groups.ts";
import { computeSiteLoads, indexSites } from "../../../../src/steering/rules/sites.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import { DOWN, endpoint, pool, pop, UP } from "./world.ts";

/**
 * Builds two POPs with two pools and their sites, and a function that gives the load and capacity
 * of each site.
 */
function world(popCapacity = 0, capacity = 500) {
  const pops = [{ ...pop("a"), capacity: popCapacity }, pop("b", 10)];
  const index = indexEndpoints({
    pops,
    pools: [
      pool("p", [
        endpoint("a1", "a", { weight: 100, capacity }),
        endpoint("a2", "a", { weight: 100, capacity }),
        endpoint("b1", "b", { weight: 100, capacity: 300 }),
        endpoint("wait", "b", { weight: 0 }),
      ]),
      pool("q", [endpoint("a3", "a", { weight: 100 })]),
    ],
  });
  const table = createGroups(index);
  for (const [id, slowStartMs] of [
    ["p", 0],
    ["p", 60_000],
    ["q", 0],
  ] as const) {
    for (const standby of [false, true]) getOrCreateSection(table, id, standby, slowStartMs);
  }
  const sites = indexSites(table.groups, index);
  const look = (loads: Record<string, number>, dead: string[] = []) => {
    const facts = index.endpoints.map(({ id }) => (dead.includes(id) ? DOWN : UP));
    const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, 0));
    const reports = Object.entries(loads).map(([id, load]) => [id, { load, capacity: 0 }] as const);
    const { load, capacity: room } = computeSiteLoads(
      sites,
      table.groups,
      index,
      strengths,
      new Map(reports),
    );
    return { load: [...load], room: [...room] };
  };
  return { sites, table, index, look };
}

test("policies with different slow starts share a site, and standbys and whole pools are not sites", () => {
  const { sites, table } = world();
  assert.deepEqual(
    sites.sites.map((one) => `${one.pool}@${one.pop.id}`),
    ["p@a", "p@b", "q@a"],
  );
  const numbers = table.groups.map((group, i) => [group.pop?.id, sites.ofGroup[i]]);
  assert.equal(numbers.filter(([, site]) => site === 0).length, 2);
  assert.ok(numbers.every(([id, site]) => id !== undefined || site === -1));
});

test("a silent endpoint is as busy as its neighbours; a site without reports is unknown", () => {
  assert.deepEqual(world().look({ "p/a1": 100 }).load, [200, Number.NaN, Number.NaN]);
});

test("a down endpoint adds neither load nor capacity", () => {
  const { load, room } = world().look({ "p/a1": 100, "p/a2": 80 }, ["p/a2"]);
  assert.deepEqual([load[0], room[0]], [100, 500]);
  assert.equal(world().look({ "p/a1": 100 }, ["p/a1", "p/a2"]).room[0], 0);
});

test("the capacity of a POP is shared by its pools as they use it now", () => {
  const { room } = world(800, 0).look({ "p/a1": 150, "p/a2": 150, "q/a3": 100 });
  assert.deepEqual(room, [600, 300, 200]);
  assert.equal(world(0, 0).look({ "p/a1": 150 }).room[0], Number.POSITIVE_INFINITY);
});

test("a machine with a silent agent keeps its last capacity, or gets that of its neighbours", () => {
  const roomOf = (popCapacity: number, now: Record<string, number>, last = now) => {
    const { sites, table, index } = world(popCapacity, 0);
    const facts = index.endpoints.map(() => UP);
    const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, 0));
    const [loads, lastLoads] = [now, last].map(
      (all) => new Map(Object.entries(all).map(([id, capacity]) => [id, { load: 9, capacity }])),
    );
    return computeSiteLoads(sites, table.groups, index, strengths, loads!, lastLoads).capacity[0];
  };
  const both = { "p/a1": 500, "p/a2": 200 };
  assert.equal(roomOf(0, { "p/a1": 500 }, both), 700);
  assert.equal(roomOf(0, {}, both), 700);
  assert.equal(roomOf(0, { "p/a1": 500 }), 1000);
  assert.equal(roomOf(600, {}, { "p/a1": 0, "p/a2": 0 }), 600);
  // It reports, and has no limit.
  assert.equal(roomOf(0, { "p/a1": 500, "p/a2": 0 }), Number.POSITIVE_INFINITY);
});
