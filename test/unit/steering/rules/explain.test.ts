// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Policy } from "../../../../src/steering/resource/types.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { explainSites } from "../../../../src/steering/rules/explain.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import { buildPolicyStructure } from "../../../../src/steering/rules/lines.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import { DOWN, endpoint, policy, pool, pop, region, UP } from "./world.ts";

const pools = [
  pool("eu", [
    endpoint("f1", "fra"),
    endpoint("f2", "fra"),
    endpoint("l1", "lhr"),
    endpoint("s1", "fra", { weight: 0 }),
  ]),
  pool("us", [endpoint("i1", "iad")]),
];
const match = [
  { location: "EU", pools: ["eu"] },
  { location: "default", pools: ["us"] },
];

/** "rank pool pop km living/endpoints", with what sets it apart. */
function sites(fields: Partial<Policy> = {}, at = region("EU", 50, 8)): string[] {
  const pops = [pop("fra", 50, 8), pop("lhr", 50, 0), pop("iad", 39, -77)];
  const index = indexEndpoints({ pools, pops });
  const table = createGroups(index);
  const structure = buildPolicyStructure(policy({ match, ...fields }), [at], table);
  const facts = index.endpoints.map(({ id }) => (id === "eu/f2" ? DOWN : UP));
  const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, 0));
  return explainSites(structure, 0, strengths).map((site) =>
    [
      ...[site.rank, site.pool, site.pop, site.distanceKm, `${site.living}/${site.endpoints}`],
      ...(site.standby ? ["standby"] : []),
      ...(site.otherRow ? ["other row"] : []),
    ].join(" "),
  );
}

test("sites are in the order of trial, with distance and live endpoints", () => {
  assert.deepEqual(sites(), [
    "0 eu fra 0 1/2",
    "1 eu lhr 572 1/1",
    "2 eu fra 0 1/1 standby",
    "3 us iad 6482 1/1 other row",
  ]);
});

test("equal sites share a rank; by weight and without coordinates there is no distance", () => {
  assert.deepEqual(sites({ spread: 2, fence: true }).slice(0, 2), [
    "0 eu fra 0 1/2",
    "0 eu lhr 572 1/1",
  ]);
  assert.equal(sites({ order: "weight" })[0], "0 eu   2/3");
  assert.equal(sites({}, region("EU", null, null))[0], "0 eu   2/3");
});
