// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { PLAN_ENTRIES_MAX, PLAN_FAMILIES } from "../../../../src/base/layout/limits.ts";
import { planStates } from "../../../../src/base/layout/plan.ts";
import type { Region } from "../../../../src/steering/geo/types.ts";
import { healthStatuses } from "../../../../src/steering/health/types.ts";
import type { Endpoint, Policy, Pool } from "../../../../src/steering/resource/types.ts";
import { type EndpointIndex, indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import {
  buildPolicyStructure,
  type PolicyStructure,
} from "../../../../src/steering/rules/lines.ts";
import { planRegion } from "../../../../src/steering/rules/plans.ts";
import type { RegionPlan } from "../../../../src/steering/rules/region-plan.ts";
import { computeGroupStrength, type Strength } from "../../../../src/steering/rules/strength.ts";
import type { EndpointFact } from "../../../../src/steering/rules/ways.ts";
import { DOWN, endpoint, policy, pool, pop, region, UP } from "./world.ts";

const pops = [pop("fra", 50, 8), pop("lhr", 51, 0), pop("iad", 39, -77), pop("syd", -34, 151)];
const germany = region("EU/DE", 51, 10);
const dual = { v6: "2001:db8::1" };
const only6 = { v4: null, v6: "2001:db8::1" };

type Facts = Readonly<Record<string, Partial<EndpointFact>>>;

interface Planned {
  readonly plan: RegionPlan;
  readonly strengths: readonly Strength[];
  readonly structure: PolicyStructure;
  readonly index: EndpointIndex;
}

function planOf(
  fields: Partial<Policy>,
  pools: readonly Pool[],
  facts: Facts,
  now = 0,
  of: Region = germany,
): Planned {
  const index = indexEndpoints({ pools, pops });
  const table = createGroups(index);
  const match = [{ location: "default", pools: pools.map(({ id }) => id) }];
  const structure = buildPolicyStructure(
    policy({ toleranceRatio: 0, match, ...fields }),
    [of],
    table,
  );
  const known = index.endpoints.map(({ id }) => ({ ...UP, ...facts[id] }));
  const strengths = table.groups.map((group) => computeGroupStrength(group, index, known, now));
  return { plan: planRegion(structure, 0, strengths, now), strengths, structure, index };
}

/** Which part of the clients each endpoint gets, in percent: what the kernels make of a plan. */
function traffic({ plan, strengths, structure, index }: Planned, kind = 0): Record<string, number> {
  const weights = plan.entries.flatMap(({ group, families, part }) =>
    ((families >> kind) & 1) === 0
      ? []
      : structure.groups[group]!.endpoints.map((one, i) => {
          const { answers, ramp } = strengths[group]!.shares[i]!;
          const weight = Math.max(1, index.endpoints[one]!.endpoint.weight) * ramp * part;
          return [index.endpoints[one]!.id, ((answers >> kind) & 1) === 0 ? 0 : weight] as const;
        }),
  );
  const total = weights.reduce((sum, [, weight]) => sum + weight, 0);
  return Object.fromEntries(
    weights.flatMap(([id, weight]) =>
      weight === 0 ? [] : [[id, Math.round((100 * weight) / total)]],
    ),
  );
}

const machines = (site: string, count: number, rest: Partial<Endpoint> = dual): Endpoint[] =>
  Array.from({ length: count }, (_, i) => endpoint(`${site}${i + 1}`, site, rest));

test("when all is healthy, a plan has the nearest POP, the full TTL and no scheduled change", () => {
  const planned = planOf({}, [pool("p", [...machines("fra", 2), ...machines("iad", 2)])], {});
  assert.deepEqual(traffic(planned), { "p/fra1": 50, "p/fra2": 50 });
  assert.deepEqual(traffic(planned, 1), traffic(planned));
  const { ttlSecs, state, nextChangeAt } = planned.plan;
  assert.deepEqual([ttlSecs, state, nextChangeAt], [300, planStates.NORMAL, Infinity]);
});

test("as POPs fail one by one, all machines of the next POP share the clients", () => {
  const pools = [
    pool(
      "p",
      pops.flatMap(({ id }) => machines(id, 12)),
    ),
    pool("backup", [endpoint("b", "fra")]),
  ];
  const facts: Record<string, Partial<EndpointFact>> = {};
  for (const site of ["fra", "lhr", "iad", "syd"]) {
    const served = traffic(planOf({}, pools, facts));
    assert.deepEqual(
      Object.keys(served).sort(),
      machines(site, 12)
        .map(({ id }) => `p/${id}`)
        .sort(),
    );
    for (const { id } of machines(site, 12)) facts[`p/${id}`] = DOWN;
  }
  assert.deepEqual(traffic(planOf({}, pools, facts)), { "backup/b": 100 });
});

test("trouble in one family moves no clients of the other", () => {
  const pools = [
    pool("edge", [endpoint("e", "fra", dual)]),
    pool("backup", [endpoint("b", "fra")]),
  ];
  const planned = planOf({}, pools, { "edge/e": { status: "degraded", v4: "up", v6: "down" } });
  assert.deepEqual(traffic(planned), { "edge/e": 100 });
  assert.deepEqual(traffic(planned, 1), { "edge/e": 100 });
  assert.equal(planned.plan.state, planStates.DEGRADED);
});

const v4Down = { status: "degraded", v4: "down", v6: "up" } as const;
const v6Down = { status: "degraded", v4: "up", v6: "down" } as const;
const both = (planned: Planned) => [traffic(planned), traffic(planned, 1)];

test("the all-down rule holds for one family while the other one is up", () => {
  const pools = [pool("p", [endpoint("fra1", "fra", dual), endpoint("lhr1", "lhr")])];
  const fra = { "p/fra1": 100 };
  for (const families of ["apart", "together"] as const) {
    const blocked = { "p/fra1": v4Down, "p/lhr1": DOWN };
    assert.deepEqual(both(planOf({ families }, pools, blocked)), [fra, fra]);
    assert.deepEqual(both(planOf({ families, allDown: "none" }, pools, blocked)), [{}, fra]);
    // A server without IPv6 knows nothing of that family.
    const unsure = { ...blocked, "p/fra1": { ...v4Down, v6: "unknown" } } as const;
    assert.deepEqual(both(planOf({ families }, pools, unsure)), [fra, fra]);
  }
});

test("when a family is down, the machines that work in the other family answer for it", () => {
  const pools = [pool("p", [...machines("fra", 1), ...machines("lhr", 2)])];
  const lhr = { "p/lhr2": 100 };
  for (const half of [v4Down, v6Down]) {
    const facts = { "p/fra1": DOWN, "p/lhr1": DOWN, "p/lhr2": half };
    assert.deepEqual(both(planOf({}, pools, facts)), [lhr, lhr]);
  }
});

test("a drained endpoint serves a family that no other has; one that is forced down does not", () => {
  const pools = [pool("p", [endpoint("four", "fra"), endpoint("six", "lhr", only6)])];
  const all = [{ "p/four": 100 }, { "p/six": 100 }];
  for (const id of ["p/four", "p/six"]) {
    assert.deepEqual(both(planOf({}, pools, { [id]: { status: "draining" } })), all);
  }
  assert.deepEqual(both(planOf({}, pools, { "p/four": DOWN })), all);
  const forced = { "p/four": { ...DOWN, forced: { state: "down" } } };
  assert.deepEqual(both(planOf({}, pools, forced)), [{}, { "p/six": 100 }]);
});

test("families together: both go to the next pool, or each to where it is healthy", () => {
  const pools = [pool("x", machines("fra", 1)), pool("y", machines("lhr", 1))];
  const [x, y] = [{ "x/fra1": 100 }, { "y/lhr1": 100 }];
  const served = (facts: Facts) => both(planOf({ families: "together" }, pools, facts));
  assert.deepEqual(served({}), [x, x]);
  assert.deepEqual(served({ "x/fra1": v6Down }), [y, y]);
  assert.deepEqual(served({ "x/fra1": v6Down, "y/lhr1": v4Down }), [x, y]);
  const one = [pool("p", [endpoint("fra1", "fra"), endpoint("lhr1", "lhr", only6)])];
  const split = both(planOf({ families: "together" }, one, {}));
  assert.deepEqual(split, [{ "p/fra1": 100 }, { "p/lhr1": 100 }]);
});

test("a successor without IPv6 gives NODATA for it, rather than the address of a dead endpoint", () => {
  const pools = [pool("p", [endpoint("fra1", "fra", dual), endpoint("iad1", "iad")])];
  for (const allDown of ["all", "servfail"] as const) {
    const planned = planOf({ allDown }, pools, { "p/fra1": DOWN });
    assert.deepEqual(both(planned), [{ "p/iad1": 100 }, {}]);
    assert.notEqual(planned.plan.state, planStates.ALL_DOWN);
  }
});

test("a drain does not take AAAA from the last endpoint that works over IPv4", () => {
  const pools = [pool("p", [endpoint("fra1", "fra", dual), endpoint("iad1", "iad", dual)])];
  const drained = { status: "draining", v4: "draining", v6: "down" } as const;
  const planned = planOf({ allDown: "all" }, pools, { "p/fra1": drained, "p/iad1": DOWN });
  assert.deepEqual(both(planned), [{ "p/fra1": 100 }, { "p/fra1": 100 }]);
});

test("families together: one site for both, the nearest that has both", () => {
  const pools = [
    pool("p", [
      endpoint("fra1", "fra", dual),
      endpoint("lhr1", "lhr"),
      endpoint("iad1", "iad", dual),
    ]),
  ];
  const half = { "p/fra1": { status: "degraded", v4: "up", v6: "down" } } as const;
  const apart = planOf({}, pools, half);
  assert.deepEqual([traffic(apart), traffic(apart, 1)], [{ "p/fra1": 100 }, { "p/iad1": 100 }]);
  const together = planOf({ families: "together" }, pools, half);
  assert.deepEqual(
    [traffic(together), traffic(together, 1)],
    [{ "p/iad1": 100 }, { "p/iad1": 100 }],
  );
  const four = planOf({ families: "together" }, pools, { ...half, "p/iad1": DOWN });
  assert.deepEqual([traffic(four), traffic(four, 1)], [{ "p/fra1": 100 }, { "p/fra1": 100 }]);
  // A family that cannot be probed from here is given all the same.
  const unsure = planOf({ families: "together" }, pools, {
    "p/fra1": { status: "unknown", v4: "up", v6: "unknown" },
    "p/iad1": { status: "unknown", v4: "up", v6: "unknown" },
  });
  assert.deepEqual([traffic(unsure), traffic(unsure, 1)], [{ "p/fra1": 100 }, { "p/fra1": 100 }]);
});

test("the order of preference is up, unknown, other rows, draining, then the all-down rule", () => {
  const pools = [
    pool("eu", [endpoint("a", "fra"), endpoint("b", "lhr"), endpoint("c", "iad")]),
    pool("us", [endpoint("d", "iad")]),
  ];
  const match = [
    { location: "EU", pools: ["eu"] },
    { location: "default", pools: ["us"] },
  ];
  const served = (a: string, b: string, c: string, d: string, fence = false): string[] => {
    const status = (text: string) => ({ status: text as EndpointFact["status"] });
    const facts = { "eu/a": status(a), "eu/b": status(b), "eu/c": status(c), "us/d": status(d) };
    const planned = planOf({ match, fence }, pools, facts);
    return [...Object.keys(traffic(planned)), ...(planned.plan.state === 2 ? ["all down"] : [])];
  };
  assert.deepEqual(served("unknown", "up", "up", "up"), ["eu/b"]);
  assert.deepEqual(served("draining", "unknown", "down", "up"), ["eu/b"]);
  assert.deepEqual(served("draining", "down", "down", "up"), ["us/d"]);
  assert.deepEqual(served("draining", "down", "down", "unknown"), ["us/d"]);
  assert.deepEqual(served("down", "draining", "down", "down"), ["eu/b"]);
  assert.deepEqual(served("draining", "down", "down", "up", true), ["eu/a"]);
  assert.deepEqual(served("down", "down", "down", "down"), ["eu/a", "all down"]);
  assert.deepEqual(served("down", "down", "down", "up", true), ["eu/a", "all down"]);
});

test("a family that the row never had is not fetched from other rows while it lives", () => {
  const pools = [pool("eu", [endpoint("a", "fra")]), pool("us", [endpoint("d", "iad", dual)])];
  const match = [
    { location: "EU", pools: ["eu"] },
    { location: "default", pools: ["us"] },
  ];
  assert.deepEqual(traffic(planOf({ match }, pools, {}), 1), {});
  assert.deepEqual(traffic(planOf({ match }, pools, { "eu/a": DOWN }), 1), { "us/d": 100 });
});

test("all down: the endpoints that would normally serve are returned, with the degraded TTL", () => {
  const pools = [pool("p", [...machines("fra", 2), ...machines("iad", 1, only6)])];
  const facts = { "p/fra1": DOWN, "p/fra2": DOWN, "p/iad1": DOWN };
  const { plan, structure } = planOf({}, pools, facts);
  assert.deepEqual([plan.state, plan.ttlSecs], [planStates.ALL_DOWN, 60]);
  const named = plan.entries.map(({ group, families }) => [
    structure.groups[group]!.pop?.id,
    families,
  ]);
  assert.deepEqual(named, [["fra", 3]]);
});

test("all down: endpoints forced down are not returned, and families together have one site", () => {
  const forced = { ...DOWN, forced: { state: "down" } };
  const p = pool("p", [
    endpoint("fra1", "fra"),
    endpoint("fra2", "fra"),
    endpoint("lhr1", "lhr", only6),
    endpoint("iad1", "iad", dual),
  ]);
  const facts: Facts = Object.fromEntries(p.endpoints.map(({ id }) => [`p/${id}`, DOWN]));
  const apart = planOf({}, [p], { ...facts, "p/fra1": forced });
  assert.deepEqual([traffic(apart), traffic(apart, 1)], [{ "p/fra2": 100 }, { "p/lhr1": 100 }]);
  const together = planOf({ families: "together" }, [p], facts);
  assert.deepEqual(both(together), [{ "p/iad1": 100 }, { "p/iad1": 100 }]);
  const nobody = planOf({}, [pool("p", machines("fra", 2))], {
    "p/fra1": forced,
    "p/fra2": forced,
  });
  assert.deepEqual([nobody.plan.state, nobody.plan.entries], [planStates.ALL_DOWN, []]);
});

test("unknown endpoints of a pool come before the next pool, in each family", () => {
  const pools = [
    pool("edge", [endpoint("e", "fra", dual)]),
    pool("backup", [endpoint("b", "fra", dual)]),
  ];
  const half: Facts = { "edge/e": { status: "unknown", v4: "up", v6: "unknown" } };
  assert.deepEqual(traffic(planOf({}, pools, half), 1), { "edge/e": 100 });
});

test("a pool that is lost as a whole is trouble while another serves", () => {
  const pools = [pool("edge", machines("fra", 2)), pool("backup", [endpoint("b", "lhr")])];
  const { plan } = planOf({}, pools, { "edge/fra1": DOWN, "edge/fra2": DOWN });
  assert.deepEqual([plan.state, plan.ttlSecs], [planStates.DEGRADED, 60]);
});

const recovered = { recoveredAt: 0, returnedAt: 0 };

test("a recovering endpoint returns in sixteenths while the others of its POP carry the rest", () => {
  const pools = [pool("p", machines("fra", 2))];
  const at = (secs: number) => traffic(planOf({}, pools, { "p/fra1": recovered }, secs * 1000));
  assert.deepEqual(at(0), { "p/fra1": 6, "p/fra2": 94 });
  assert.deepEqual(at(80), { "p/fra1": 36, "p/fra2": 64 });
  assert.deepEqual(at(160), { "p/fra1": 50, "p/fra2": 50 });
});

test("a POP that recovers as a whole shares with the next one meanwhile", () => {
  const pools = [pool("p", [...machines("fra", 2), ...machines("lhr", 4), ...machines("iad", 1)])];
  const facts = { "p/fra1": recovered, "p/fra2": recovered };
  const part = (secs: number): number => {
    const served = traffic(planOf({}, pools, facts, secs * 1000));
    assert.equal(served["p/iad1"], undefined);
    return (served["p/fra1"] ?? 0) + (served["p/fra2"] ?? 0);
  };
  assert.deepEqual([0, 70, 140, 160].map(part), [6, 50, 94, 100]);
});

test("a region that recovers as a whole takes its clients at once", () => {
  const pools = [pool("p", [...machines("fra", 2), ...machines("lhr", 2), ...machines("iad", 2)])];
  const facts = Object.fromEntries(
    ["fra1", "fra2", "lhr1", "lhr2"].map((id) => [`p/${id}`, recovered]),
  );
  assert.deepEqual(traffic(planOf({}, pools, facts)), { "p/fra1": 50, "p/fra2": 50 });
});

test("a recovered endpoint returns at once without slow start, or with the unweighted picker", () => {
  const pools = [pool("p", [...machines("fra", 1), ...machines("lhr", 1)])];
  for (const fields of [{ slowStartSecs: 0 }, { picker: "all" as const }]) {
    assert.deepEqual(traffic(planOf(fields, pools, { "p/fra1": recovered })), { "p/fra1": 100 });
  }
});

test("a failure behind the serving group is no trouble, but one that has just begun is", () => {
  const pools = [pool("p", [...machines("fra", 1), ...machines("lhr", 1)])];
  const ttl = (facts: Facts): number => planOf({}, pools, facts).plan.ttlSecs;
  assert.equal(ttl({ "p/lhr1": DOWN }), 300);
  assert.equal(ttl({ "p/fra1": DOWN }), 60);
  assert.equal(ttl({ "p/fra1": { suspect: true } }), 60);
  assert.equal(ttl({ "p/fra1": { status: "draining" } }), 300);
});

const cases = fc.record({
  list: fc.array(
    fc.record({
      pool: fc.nat(2),
      site: fc.nat(3),
      weight: fc.constantFrom(0, 1, 100),
      families: fc.constantFrom({}, dual, only6),
      status: fc.constantFrom(...healthStatuses),
      recoveredAt: fc.option(fc.nat(400_000)),
    }),
    { minLength: 1, maxLength: 30 },
  ),
  fields: fc.record({
    order: fc.constantFrom("nearest" as const, "weight" as const),
    spread: fc.integer({ min: 1, max: 8 }),
    toleranceRatio: fc.constantFrom(0, 0.5, 10),
    families: fc.constantFrom("apart" as const, "together" as const),
    slowStartSecs: fc.constantFrom(0, 7, 160),
  }),
  now: fc.nat(400_000),
});

test("W2: nothing changes before nextChangeAt; plans have room; serving groups are live", () => {
  fc.assert(
    fc.property(
      cases,
      fc.double({ min: 0, max: 1, noNaN: true }),
      ({ list, fields, now }, part) => {
        const pools = [0, 1, 2].map((n) =>
          pool(
            `p${n}`,
            list.flatMap((one, i) =>
              one.pool === n
                ? [endpoint(`e${i}`, pops[one.site]!.id, { weight: one.weight, ...one.families })]
                : [],
            ),
          ),
        );
        const facts = Object.fromEntries(
          list.map(({ pool: n, status, recoveredAt: at }, i) => [
            `p${n}/e${i}`,
            { status, recoveredAt: at, returnedAt: at },
          ]),
        );
        const first = planOf(fields, pools, facts, now);
        const { plan, strengths } = first;
        assert.ok(plan.entries.length <= PLAN_ENTRIES_MAX - PLAN_FAMILIES);
        assert.ok(plan.nextChangeAt > now);
        const until = Math.min(plan.nextChangeAt, now + 500_000);
        const later = planOf(fields, pools, facts, now + (until - now) * part * 0.999_999);
        assert.deepEqual(later.plan.entries, plan.entries);
        assert.equal(later.plan.ttlSecs, plan.ttlSecs);
        if (plan.state === planStates.ALL_DOWN) return;
        assert.ok(plan.entries.length > 0);
        for (const { group, families } of plan.entries) {
          const lives = strengths[group]!.shares.reduce((all, { answers }) => all | answers, 0);
          assert.equal(lives & families, families);
        }
      },
    ),
    { numRuns: 500 },
  );
});

test("a pool with too few endpoints up serves after the next pools, and before those of other rows", () => {
  const main = { ...pool("main", machines("fra", 4)), minUpRatio: 0.5 };
  const pools = [main, pool("spare", machines("lhr", 1))];
  const down = (...ids: string[]): Facts =>
    Object.fromEntries(ids.map((id) => [`main/fra${id}`, DOWN]));
  assert.deepEqual(Object.keys(traffic(planOf({}, pools, down("1", "2")))), [
    "main/fra3",
    "main/fra4",
  ]);
  const thin = planOf({}, pools, down("1", "2", "3"));
  assert.deepEqual(traffic(thin), { "spare/lhr1": 100 });
  assert.ok(thin.plan.gates.length > 0, "it is looked at again when the pool recovers");
  assert.equal(thin.plan.ttlSecs, 60, "clients are to come back soon after that");
  const alone = planOf({}, pools, { ...down("1", "2", "3"), "spare/lhr1": DOWN });
  assert.deepEqual(traffic(alone), { "main/fra4": 100 });
});

test("the best POP is left out for a second name, even if no other one works", () => {
  const pools = [pool("p", [...machines("fra", 1), ...machines("lhr", 1), ...machines("iad", 1)])];
  assert.deepEqual(traffic(planOf({ skip: 1 }, pools, {})), { "p/lhr1": 100 });
  assert.deepEqual(traffic(planOf({ skip: 1, families: "together" }, pools, {}), 1), {
    "p/lhr1": 100,
  });
  assert.deepEqual(traffic(planOf({ skip: 1 }, pools, { "p/fra1": DOWN })), { "p/iad1": 100 });
  const last = planOf({ skip: 1 }, pools, { "p/fra1": DOWN, "p/lhr1": DOWN });
  assert.deepEqual(traffic(last), { "p/fra1": 100 });
  assert.equal(last.plan.state, planStates.ALL_DOWN);
});
