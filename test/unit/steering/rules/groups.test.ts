// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { endpointFlags } from "../../../../src/base/layout/table.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups, getOrCreateSection } from "../../../../src/steering/rules/groups.ts";
import { endpoint, pool, pop } from "./world.ts";

const pops = [pop("fra"), pop("iad"), pop("syd")];
const edge = pool("edge", [
  endpoint("a", "syd", { v6: "2001:db8::1" }),
  endpoint("b", "fra"),
  endpoint("c", "fra", { weight: 0 }),
  endpoint("d", "syd"),
]);
const tableOf = (...pools: (typeof edge)[]) => createGroups(indexEndpoints({ pools, pops }));

test("a pool has one group per POP and one for all POPs, and standbys are separate", () => {
  const table = tableOf(edge);
  const service = getOrCreateSection(table, "edge", false, 0)!;
  const standby = getOrCreateSection(table, "edge", true, 0)!;
  const named = table.groups.map(({ pop: at, endpoints }) => [at?.id ?? "all", ...endpoints]);
  assert.deepEqual(named, [
    ["fra", 1],
    ["syd", 0, 3],
    ["all", 0, 1, 3],
    ["fra", 2],
  ]);
  assert.deepEqual([...service.atPop], [0, -1, 1]);
  assert.deepEqual([service.sites, service.whole, service.groups], [2, 2, [0, 1, 2]]);
  // At a single POP the group of it is also the group of all.
  assert.deepEqual([standby.sites, standby.whole, standby.groups], [1, 3, [3]]);
  assert.equal(service.families, endpointFlags.V4 | endpointFlags.V6);
  assert.equal(table.groups[0]!.families, endpointFlags.V4);
});

test("groups are made once for each slow start; an empty pool has none", () => {
  const table = tableOf(edge, pool("empty", []));
  const first = getOrCreateSection(table, "edge", false, 1000);
  assert.equal(getOrCreateSection(table, "edge", false, 1000), first);
  assert.notEqual(getOrCreateSection(table, "edge", false, 2000), first);
  assert.deepEqual(
    table.groups.map(({ slowStartMs }) => slowStartMs),
    [1000, 1000, 1000, 2000, 2000, 2000],
  );
  assert.equal(getOrCreateSection(table, "empty", false, 0), null);
  assert.equal(getOrCreateSection(table, "unheard of", false, 0), null);
});
