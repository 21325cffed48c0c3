// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { planStates } from "../../../../src/base/layout/plan.ts";
import { endpointFlags } from "../../../../src/base/layout/table.ts";
import type { Policy } from "../../../../src/steering/resource/types.ts";
import { findAbsentGroups } from "../../../../src/steering/rules/absent.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import { buildPolicyStructure } from "../../../../src/steering/rules/lines.ts";
import { createPlanner } from "../../../../src/steering/rules/planner.ts";
import { planRegion } from "../../../../src/steering/rules/plans.ts";
import type { RegionPlan } from "../../../../src/steering/rules/region-plan.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import type { EndpointFact } from "../../../../src/steering/rules/ways.ts";
import "../../../support/seeded.ts";
import { DOWN, endpoint, policy, pool, pop, region, UP } from "./world.ts";

const { V4, V6 } = endpointFlags;
const POPS = ["fra", "lhr", "iad", "syd"];
const pops = [pop("fra", 50, 8), pop("lhr", 51, 0), pop("iad", 39, -77), pop("syd", -34, 151)];
const regions = [region("EU/DE", 51, 10), region("EU/FR", 47, 2), region("NA/US", 40, -90)];
const dual = { v6: "2001:db8::1" };
/** One endpoint in each POP, with both address families; another pool stands behind them. */
const pools = [
  pool(
    "p",
    POPS.map((id) => endpoint(id, id, dual)),
  ),
  pool("last", [endpoint("syd", "syd")]),
];

type DownFor = Readonly<Record<string, number>>;
const partly = (downFor: DownFor): EndpointFact => ({
  ...{ ...UP, status: "degraded" },
  downFor: Object.fromEntries(
    Object.entries(downFor).map(([place, families]) => [place, { families }]),
  ),
});

/** Plans by region, with the POPs that serve each address family. */
function plansOf(facts: Readonly<Record<string, EndpointFact>>, fields: Partial<Policy> = {}) {
  const index = indexEndpoints({ pools, pops });
  const table = createGroups(index);
  const match = [{ location: "default", pools: ["p", "last"] }];
  const structure = buildPolicyStructure(policy({ match, ...fields }), regions, table);
  const known = index.endpoints.map(({ id }) => facts[id] ?? UP);
  const strengths = table.groups.map((group) => computeGroupStrength(group, index, known, 0));
  const planOf = createPlanner(structure, strengths, 0);
  const popsOf = ({ entries }: RegionPlan, flag: number) =>
    entries
      .filter(({ families }) => (families & flag) !== 0)
      .map(({ group }) => table.groups[group]!.pop?.id ?? "all")
      .join();
  const shown = (plan: RegionPlan) => [popsOf(plan, V4), popsOf(plan, V6)];
  return {
    absent: (i: number, { despite }: RegionPlan) =>
      findAbsentGroups(regions[i]!, strengths, despite),
    plans: regions.map((_, i) => planOf(i)),
    common: regions.map((_, i) => planRegion(structure, i, strengths, 0)),
    shown: regions.map((_, i) => shown(planOf(i))),
  };
}

test("A1: the most specific place counts, and `default` for regions that none contains", () => {
  const fra = partly({ EU: V4 | V6, "EU/FR": 0, default: 0 });
  assert.deepEqual(plansOf({ "p/fra": fra }).shown, [
    ["lhr", "lhr"],
    ["lhr", "lhr"],
    ["iad", "iad"],
  ]);
  const lhr = partly({ EU: V4 | V6, "EU/FR": 0, default: V4 | V6 });
  const iad = partly({ EU: 0, "EU/FR": 0, default: V4 | V6 });
  assert.deepEqual(plansOf({ "p/lhr": lhr, "p/iad": iad }).shown, [
    ["fra", "fra"],
    ["lhr", "lhr"],
    ["fra", "fra"],
  ]);
});

test("only regions that lose something get the degraded TTL", () => {
  const { plans } = plansOf({ "p/fra": partly({ EU: V4, default: 0 }) });
  assert.deepEqual(
    plans.map(({ ttlSecs, state }) => [ttlSecs, state]),
    [
      [60, planStates.DEGRADED],
      [300, planStates.NORMAL],
      [300, planStates.NORMAL],
    ],
  );
});

test("A2: a region that keeps a POP that is down for it gets the degraded TTL, whatever else is down", () => {
  const syd = partly({ EU: V4, default: 0 });
  const fra = partly({ EU: V4 | V6, default: 0 });
  const { plans, shown } = plansOf(
    { "last/syd": syd, "p/fra": fra },
    { match: [{ location: "default", pools: ["last"] }] },
  );
  assert.deepEqual(shown[0], ["syd", ""]);
  assert.deepEqual(
    plans.map(({ ttlSecs }) => ttlSecs),
    [60, 60, 300],
  );
});

test("a second name leaves out the POP that the first one goes to instead", () => {
  const fra = partly({ EU: V4 | V6, default: 0 });
  assert.deepEqual(plansOf({ "p/fra": fra }).shown[0], ["lhr", "lhr"]);
  assert.deepEqual(plansOf({ "p/fra": fra }, { skip: 1 }).shown[0], ["iad", "iad"]);
});

test("A3: a pool that is shared by weight goes on with the other POPs", () => {
  const fra = partly({ EU: V4 | V6, default: 0 });
  const { shown } = plansOf({ "p/fra": fra }, { order: "weight" });
  assert.deepEqual(shown[0], ["iad,lhr,syd", "iad,lhr,syd"]);
  assert.deepEqual(shown[2], ["all", "all"]);
});

test("A2: whatever is down for whom, a region keeps the address families that it had", () => {
  const families = fc.constantFrom(0, V4, V6, V4 | V6);
  const fact = fc.oneof(
    fc.constant(UP),
    fc.constant(DOWN),
    fc.constant<EndpointFact>({ ...UP, status: "draining" }),
    fc.record({ EU: families, "EU/FR": families, default: families }).map(partly),
  );
  const facts = fc.record(
    Object.fromEntries([...POPS.map((id) => `p/${id}`), "last/syd"].map((id) => [id, fact])),
  );
  const fields = fc.record({
    order: fc.constantFrom("nearest", "weight"),
    families: fc.constantFrom("apart", "together", undefined),
    spread: fc.constantFrom(1, 2),
    skip: fc.constantFrom(0, 1),
  } as const);
  const flagsOf = ({ entries }: RegionPlan) => entries.reduce((all, one) => all | one.families, 0);
  fc.assert(
    fc.property(facts, fields, (by, of) => {
      const { plans, common, absent } = plansOf(by, of);
      plans.forEach((plan, i) => {
        const before = common[i]!;
        assert.equal(flagsOf(before) & ~flagsOf(plan) & ~(plan.closed ?? 0), 0);
        assert.equal(plan.state === planStates.ALL_DOWN, before.state === planStates.ALL_DOWN);
        for (const { group, families: served } of plan.entries) {
          assert.equal((absent(i, plan)?.get(group) ?? 0) & served, 0, "what is down serves it");
        }
      });
    }),
    { numRuns: 2000 },
  );
});
