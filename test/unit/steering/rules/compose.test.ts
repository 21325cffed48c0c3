// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { planStates } from "../../../../src/base/layout/plan.ts";
import type { Region } from "../../../../src/steering/geo/types.ts";
import type { Policy, Pool } from "../../../../src/steering/resource/types.ts";
import { buildPolicyStructures } from "../../../../src/steering/rules/compose.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import { planRegion } from "../../../../src/steering/rules/plans.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import type { EndpointFact } from "../../../../src/steering/rules/ways.ts";
import { DOWN, endpoint, policy, pool, pop, region, UP } from "./world.ts";

const pops = [pop("fra", 50, 8), pop("lhr", 51, 0), pop("iad", 39, -77)];
const regions = [region("EU/DE", 51, 10), region("NA/US", 38, -91), region("net/office", 51, 10)];
const EVERYWHERE = ["fra", "lhr", "iad"];
const at = (id: string, ...places: string[]) =>
  pool(
    id,
    places.map((one) => endpoint(one, one)),
  );
const rows = (match: Readonly<Record<string, string>>) =>
  Object.entries(match).map(([location, pools]) => ({ location, pools: pools.split(" ") }));

type Facts = Readonly<Record<string, Partial<EndpointFact>>>;

/** The plans of the last policy in all regions, and who serves there: `pool/endpoint`, the first entry alone. */
function plansOf(
  policies: readonly Partial<Policy>[],
  pools: readonly Pool[],
  facts: Facts = {},
  of: readonly Region[] = regions,
) {
  const index = indexEndpoints({ pools, pops });
  const table = createGroups(index);
  const structure = buildPolicyStructures(policies.map(policy), () => of, table).at(-1)!;
  const known = index.endpoints.map(({ id }) => ({ ...UP, ...facts[id] }));
  const strengths = table.groups.map((group) => computeGroupStrength(group, index, known, 0));
  const plans = of.map((_, one) => planRegion(structure, one, strengths, 0));
  const served = plans.map(({ entries }) => {
    const [first] = entries.map(({ group }) => table.groups[group]!.endpoints);
    return first === undefined ? null : index.endpoints[first[0]!]!.id;
  });
  return { plans, served, structure };
}

test("each region is served by the policy that its row names, with the options of that one", () => {
  const policies = [
    { id: "eu", match: rows({ "EU/DE": "eu", default: "world" }), ttlSecs: 30, answers: 2 },
    { id: "world", match: rows({ "net/office": "eu", default: "world" }), order: "weight" },
    { id: "www", match: rows({ EU: "policy:eu", default: "policy:world" }) },
  ] as const;
  const { plans, served, structure } = plansOf(policies, [at("eu", "lhr"), at("world", "iad")]);
  assert.deepEqual(served, ["eu/lhr", "world/iad", "eu/lhr"]);
  assert.deepEqual(
    plans.map(({ by, ttlSecs }) => [by?.id, ttlSecs]),
    [
      ["eu", 30],
      ["world", 300],
      ["world", 300],
    ],
  );
  assert.deepEqual(structure.named?.map(({ id }) => id).sort(), ["eu", "world"]);
});

test("a nested policy also serves the site region of its parent, however it locates clients", () => {
  const site = { location: "NA/US", latitude: 38, longitude: -91 };
  const policies = [
    { id: "world", match: rows({ default: "world" }) },
    { client: "site", site, match: rows({ EU: "eu", default: "policy:world" }) },
  ] as const;
  const pools = [at("eu", "fra"), at("world", ...EVERYWHERE)];
  const { structure } = plansOf(policies, pools);
  const all = plansOf(policies, pools, {}, structure.regions.slice(0, 3));
  assert.deepEqual(
    structure.regions.map(({ name }) => name),
    ["EU/DE", "NA/US", "net/office", "site"],
  );
  const [line] = structure.lines.slice(structure.lineOf[3]);
  assert.equal(line!.own[0]!.by?.id, "world");
  assert.equal(all.served[1], "world/iad");
});

test("a policy without a living endpoint gives way to the next entry of the list", () => {
  const policies = [
    { id: "own", match: rows({ default: "caches" }), ttlSecs: 20, ttlDegradedSecs: 10 },
    { match: rows({ default: "policy:own cdn" }), ttlSecs: 300 },
  ];
  const pools = [at("caches", "fra", "lhr"), at("cdn", "iad")];
  const after = (facts: Facts) => {
    const { plans, served } = plansOf(policies, pools, facts);
    const { by, ttlSecs, state } = plans[0]!;
    return [served[0], by?.id, ttlSecs, state];
  };
  const { NORMAL, DEGRADED, ALL_DOWN } = planStates;
  assert.deepEqual(after({}), ["caches/fra", "own", 20, NORMAL]);
  assert.deepEqual(after({ "caches/fra": DOWN }), ["caches/lhr", "own", 10, DEGRADED]);
  const caches = { "caches/fra": DOWN, "caches/lhr": DOWN };
  // The TTL is that of the policy whose endpoints are missing: its clients should be back soon.
  assert.deepEqual(after(caches), ["cdn/iad", "policy", 10, DEGRADED]);
  assert.deepEqual(after({ ...caches, "cdn/iad": DOWN }), ["caches/fra", "own", 10, ALL_DOWN]);
});

test("standbys of a named policy go before the next entry, its last resort after the whole list", () => {
  const spare = pool("eu", [endpoint("fra", "fra"), endpoint("spare", "lhr", { weight: 0 })]);
  const inner = { id: "inner", match: rows({ EU: "eu", default: "us" }) };
  const outer = { match: rows({ default: "policy:inner backup" }) };
  const pools = [spare, at("us", "iad"), at("backup", "lhr")];
  const order = (of: readonly Partial<Policy>[]): string[] => {
    const facts: Record<string, Partial<EndpointFact>> = {};
    const served: string[] = [];
    for (;;) {
      const { plans, served: now } = plansOf(of, pools, facts);
      if (plans[0]!.state === planStates.ALL_DOWN) return served;
      served.push(now[0]!);
      facts[now[0]!] = DOWN;
    }
  };
  assert.deepEqual(order([inner, outer]), ["eu/fra", "eu/spare", "backup/lhr", "us/iad"]);
  const fenced = { ...inner, fence: true };
  assert.deepEqual(order([fenced, outer]), ["eu/fra", "eu/spare", "backup/lhr"]);
});

test("the other rows are a last resort, as their policies give it, unless there is a fence", () => {
  const world = { id: "world", match: rows({ default: "world" }) };
  const outer = { match: rows({ EU: "eu", default: "policy:world" }) };
  const pools = [at("eu", "fra"), at("world", "iad")];
  const facts = { "eu/fra": DOWN };
  assert.equal(plansOf([world, outer], pools, facts).served[0], "world/iad");
  const fenced = plansOf([world, { ...outer, fence: true }], pools, facts);
  assert.equal(fenced.plans[0]!.state, planStates.ALL_DOWN);
});

test("a policy that names one other answers as that one does, whatever is down", () => {
  const pools = [at("p", ...EVERYWHERE), at("q", ...EVERYWHERE)];
  const ids = pools.flatMap(({ id, endpoints }) => endpoints.map((one) => `${id}/${one.id}`));
  const options = fc.record({
    order: fc.constantFrom("nearest", "weight"),
    spread: fc.integer({ min: 1, max: 3 }),
    skip: fc.integer({ min: 0, max: 2 }),
    families: fc.constantFrom("apart", "together", undefined),
    fence: fc.boolean(),
    ttlSecs: fc.integer({ min: 0, max: 600 }),
  });
  fc.assert(
    fc.property(options, fc.subarray(ids), fc.subarray(ids), (fields, down, draining) => {
      const inner = { ...fields, id: "inner", match: rows({ EU: "p", default: "q p" }) } as const;
      const outer = { match: rows({ default: "policy:inner" }), families: undefined };
      const facts = {
        ...Object.fromEntries(draining.map((id) => [id, { status: "draining" } as const])),
        ...Object.fromEntries(down.map((id) => [id, DOWN])),
      };
      const whole = plansOf([inner, outer], pools, facts).plans.map(
        ({ by, asked, ...plan }) => plan,
      );
      assert.deepEqual(whole, plansOf([inner], pools, facts).plans);
    }),
  );
});
