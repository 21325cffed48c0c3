// SPDX-License-Identifier: Apache-2.0
/** What fences and standbys promise, in drawn combinations of policies. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { endpointFlags } from "../../../../src/base/layout/table.ts";
import { decodeSteps } from "../../../../src/steering/resource/schema/schema-shares.ts";
import { buildPolicyStructures } from "../../../../src/steering/rules/compose.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { computeBranchParts } from "../../../../src/steering/rules/forks.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import { overlayShares } from "../../../../src/steering/rules/overlay.ts";
import { createPlanner } from "../../../../src/steering/rules/planner.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import "../../../support/seeded.ts";
import { endpoint, policy, pool, pop, region, UP } from "./world.ts";

const { V4, V6 } = endpointFlags;
const REGIONS = ["EU/DE", "EU/FR", "NA/US", "AS/JP"].map((name) => region(name, 50, 8));
const v6 = "2001:db8::1";
const ADDRESSES = { a: {}, b: {}, c: {}, d: { v6 }, e: { v6 }, six: { v4: null, v6 } };
const POOLS = Object.entries(ADDRESSES).map(([id, fields]) =>
  pool(id, [endpoint("x", "fra", fields)]),
);

/** Plans the last policy. `policies` has the rules by location, and `statuses` is by pool. */
function planLast(policies, statuses = {}) {
  const index = indexEndpoints({ pools: POOLS, pops: [pop("fra", 50, 8)] });
  const table = createGroups(index);
  const decoded = policies.map(({ rules, ...fields }, i) => {
    const match = Object.entries(rules).map(([location, steps]) => decodeSteps(location, steps));
    return policy({ id: `p${i}`, families: undefined, ...fields, match });
  });
  const structure = buildPolicyStructures(decoded, () => REGIONS, table).at(-1);
  const facts = index.endpoints.map(({ pool }) => ({ ...UP, status: statuses[pool] ?? "up" }));
  const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, 0));
  const plans = REGIONS.map((_, i) => createPlanner(structure, strengths, 0)(i));
  const listPools = ({ entries }, flags = V4 | V6) => [
    ...new Set(
      entries.flatMap(({ group, families }) => (families & flags ? table.groups[group].pool : [])),
    ),
  ];
  return { plans, listPools, table, strengths };
}

function drawPolicy(level: number) {
  const inner = Array.from({ length: level }, (_, i) => `policy:p${i}`);
  const entry = fc.constantFrom("a", "b", "c", "d", "e", ...inner, ...inner);
  const steps = fc
    .tuple(fc.uniqueArray(entry, { minLength: 1, maxLength: 2 }), fc.boolean())
    .map(([[first, second], isShared]) =>
      isShared && second ? { [first]: 95, [second]: 5 } : [first, second ?? []].flat(),
    );
  const rules = fc.record(
    { "EU/DE": steps, EU: steps, NA: steps, default: steps },
    { requiredKeys: ["default"] },
  );
  return fc.record({ rules, fence: fc.boolean() });
}

const combinations = fc.tuple(drawPolicy(0), drawPolicy(1), drawPolicy(2));

const findLocation = ({ rules }, name) =>
  [name, name.slice(0, 2), "default"].find((key) => rules[key]);
const listEntries = (steps) => (Array.isArray(steps) ? steps : Object.keys(steps));

/** The pools that the rules name for a client, and the policies on the way. */
function follow(policies, from, name, location = findLocation(from, name)) {
  const ways = listEntries(from.rules[location]).map((entry) =>
    entry.startsWith("policy:")
      ? follow(policies, policies[entry.at(-1)], name)
      : { pools: [entry], passed: [] },
  );
  return {
    pools: ways.flatMap(({ pools }) => pools),
    passed: [from, ...ways.flatMap(({ passed }) => passed)],
  };
}

test("a fence holds inside any combination of policies, whatever is down", () => {
  const status = fc.constantFrom("up", "down", "down", "draining");
  const outages = fc.record({ a: status, b: status, c: status, d: status, e: status });
  const property = fc.property(combinations, outages, (policies, statuses) => {
    const { plans, listPools } = planLast(policies, statuses);
    for (const [i, { name }] of REGIONS.entries()) {
      const { pools, passed } = follow(policies, policies[2], name);
      const fences = passed.filter(({ fence }) => fence);
      if (fences.length === 0) continue;

      // Within a fence, the clients of one rule may get each other's pools.
      const inside = fences.flatMap((fenced) =>
        REGIONS.filter(
          (other) => findLocation(fenced, other.name) === findLocation(fenced, name),
        ).flatMap((other) => follow(policies, fenced, other.name).pools),
      );
      const outside = new Set(listPools(plans[i])).difference(new Set([...pools, ...inside]));
      assert.deepEqual([...outside], [], name);
    }
  });
  fc.assert(property, { numRuns: 500 });
});

test("a canary for one country falls back into the fence, and a fence keeps the failover within a rule", () => {
  const fenced = { rules: { EU: ["a"], default: ["b"] }, fence: true };
  const canary = { rules: { "EU/DE": ["c"], NA: ["d"], default: ["policy:p0"] } };
  const listGerman = (policies, statuses) => {
    const { plans, listPools } = planLast(policies, statuses);
    return listPools(plans[0]);
  };
  assert.deepEqual(listGerman([fenced, canary], { c: "down" }), ["a"]);
  assert.deepEqual(listGerman([fenced, canary], { c: "down", a: "draining" }), ["a"]);

  const europe = { rules: { "EU/DE": ["a"], default: ["c"] } };
  const world = { rules: { EU: ["policy:p0"], default: ["b"] }, fence: true };
  assert.deepEqual(listGerman([europe, world], { a: "down" }), ["c"]);
});

test("while all is healthy, IPv6 clients get no pool that IPv4 clients do not get, nor a larger share", () => {
  const property = fc.property(combinations, (policies) => {
    const { plans, listPools } = planLast(policies);
    for (const plan of plans) {
      assert.deepEqual(
        new Set(listPools(plan, V6)).difference(new Set(listPools(plan, V4))),
        new Set(),
      );
      if (listPools(plan, V4).length > 1 && listPools(plan, V6).length > 0)
        assert.deepEqual(
          computeBranchParts(plan.branches, V6),
          computeBranchParts(plan.branches, V4),
        );
    }
  });
  fc.assert(property, { numRuns: 300 });
});

test("a later pool serves a family that the first lacks only after a failure, or with `families: apart`", () => {
  const listServing = (steps, fields = {}, statuses = {}) => {
    const policies = [{ rules: { default: ["a"] } }, { rules: { default: steps }, ...fields }];
    const { plans, listPools } = planLast(policies, statuses);
    return [V4, V6].map((flag) => listPools(plans[0], flag).join()).join("|");
  };
  assert.equal(listServing(["a", "d"]), "a|");
  assert.equal(listServing(["six", "d"]), "|six");
  assert.equal(listServing({ a: 1, d: 0 }), "a|");
  assert.equal(listServing(["a", "d"], {}, { a: "down" }), "d|d");
  assert.equal(listServing(["a", "b", "d"], {}, { a: "down" }), "b|");
  assert.equal(
    listServing(["a", "six", "d"], {}, { a: "down" }),
    "d|six",
    "no outage takes A away",
  );
  assert.equal(
    listServing(["d", "a"], {}, { d: "draining" }),
    "a|d",
    "a drain takes no family away",
  );
  for (const steps of [
    ["a", "d"],
    ["policy:p0", "d"],
  ])
    assert.equal(listServing(steps, { families: "apart" }), "a|d");
});

test("a pool that takes the overflow of a scored one does not get all its IPv6 clients", () => {
  const { plans, listPools, strengths } = planLast([{ rules: { default: ["a", "d"] } }]);
  const shares = [0.9, 0.1].map((part, group) => ({ group, part }));
  const sharing = { shares, missed: [], left: [], instead: [], scored: true };
  const plan = overlayShares(plans[0], sharing, strengths);
  assert.deepEqual([listPools(plan, V4), listPools(plan, V6)], [["a", "d"], []]);
});
