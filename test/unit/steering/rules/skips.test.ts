// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { createRowSharer } from "../../../../src/steering/planning/balanced-rows.ts";
import type { Policy } from "../../../../src/steering/resource/types.ts";
import { type Balance, balanceClients } from "../../../../src/steering/rules/balance.ts";
import { buildPolicyStructures } from "../../../../src/steering/rules/compose.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import { listBalancedPolicies } from "../../../../src/steering/rules/merged-lines.ts";
import { packPlans, planAt } from "../../../../src/steering/rules/plan-vectors.ts";
import { planRegion } from "../../../../src/steering/rules/plans.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import { type EndpointFact, ways } from "../../../../src/steering/rules/ways.ts";
import { DOWN, endpoint, policy, pool, pop, region, UP } from "./world.ts";

/** In the order of their distance from the only region. */
const pops = [pop("a", 0, 1), pop("b", 0, 10), pop("c", 0, 30), pop("d", 0, 80)];
const here = region("here", 0, 0);
const POOLS = ["p", "q"];
const pools = POOLS.map((id) =>
  pool(
    id,
    pops.map((one) => endpoint(one.id, one.id, { weight: 100, capacity: 100 })),
  ),
);
const index = indexEndpoints({ pops, pools });
const ids = index.endpoints.map(({ id }) => id);

/** What is known of the endpoints at one moment, by their index. */
interface Moment {
  readonly facts: readonly EndpointFact[];
  readonly loads: readonly number[];
}

/** The POPs that answer at each moment, five seconds after the one before it. */
function answers(policies: readonly Partial<Policy>[], moments: readonly Moment[]) {
  const table = createGroups(index);
  const structures = buildPolicyStructures(policies.map(policy), () => [here], table);
  let balance: Balance | null = null;
  return moments.map(({ facts, loads }, i) => {
    const now = 1_000_000 + i * 5000;
    const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, now));
    const records = structures.map((structure) => {
      const plans = [planRegion(structure, 0, strengths, now)];
      return {
        structure,
        plans: packPlans(plans),
        rows: packPlans(plans),
        moved: null,
        nextChangeAt: 0,
      };
    });
    const reports = new Map(loads.map((load, one) => [ids[one]!, { load, capacity: 0 }]));
    const input = {
      policies: listBalancedPolicies(null, records),
      index,
      groups: table.groups,
      strengths,
      loads: reports,
    };
    balance = balanceClients(input, balance, now);
    const planned = { endpoints: index, verdicts: [], groups: table.groups, strengths };
    const rest = { relief: null, balance, overloadedSince: null };
    const { rows } = createRowSharer({ ...planned, ...rest }, now)(records.at(-1)!);
    return planAt(rows, 0).entries.map(({ group }) => table.groups[group]!.pop!.id);
  });
}

/** Who would be the first to serve, by the rules of the manual: pool by pool, POP by POP. */
function bestPops(
  { facts }: Moment,
  own: readonly string[],
  fence: boolean,
  skip: number,
): readonly string[] {
  const left: string[] = [];
  const statusOf = (one: string, at: string) => facts[ids.indexOf(`${one}/${at}`)]!.status;
  const all = fence ? own : [...own, ...POOLS.filter((one) => !own.includes(one))];
  const tries = [
    ...all.flatMap((one) => [ways.up, ways.unknown].map((way) => [one, way] as const)),
    ...[ways.draining, ways.down].flatMap((way) => all.map((one) => [one, way] as const)),
  ];
  for (const [one, way] of tries) {
    for (const { id } of pops) {
      const isNext = ways[statusOf(one, id)] === way && !left.includes(id);
      if (isNext && left.length < skip) left.push(id);
    }
  }
  return left;
}

const fact = fc
  .record({
    status: fc.constantFrom("up", "up", "up", "down", "draining", "unknown"),
    returned: fc.boolean(),
  })
  .map(({ status, returned }): EndpointFact => {
    const at = returned && status === "up" ? 995_000 : null;
    return { ...UP, status, recoveredAt: at, returnedAt: at } as EndpointFact;
  });
const moment = fc.record({
  facts: fc.array(fact, { minLength: ids.length, maxLength: ids.length }),
  loads: fc.array(fc.integer({ min: 0, max: 400 }), { maxLength: ids.length }),
});
const options = fc.record(
  {
    slowStartSecs: fc.constantFrom(0, 160),
    moveMaxRatio: fc.constant(0.1),
    families: fc.constantFrom("apart", "together", undefined),
    fence: fc.boolean(),
  },
  { requiredKeys: ["slowStartSecs"] },
);

test("K1: a POP that is left out never answers, whatever fails, is full or comes back", () => {
  let count = 0;
  fc.assert(
    fc.property(
      fc.array(moment, { minLength: 1, maxLength: 4 }),
      options,
      fc.integer({ min: 1, max: 2 }),
      fc.constantFrom(["p"], ["p", "q"]),
      fc.boolean(),
      (moments, fields, skip, own, isOuter) => {
        const match = [
          { location: "default", pools: own },
          { location: "EU", pools: ["q"] },
        ];
        // The option of a policy also applies to what it names.
        const policies = isOuter
          ? [
              { ...fields, id: "inner", match },
              { skip, match: [{ location: "default", pools: ["policy:inner"] }] },
            ]
          : [{ ...fields, skip, match }];
        answers(policies as Partial<Policy>[], moments).forEach((served, i) => {
          const wrong = bestPops(moments[i]!, own, fields.fence === true, skip);
          count += served.length;
          assert.deepEqual(
            served.filter((one) => wrong.includes(one)),
            [],
          );
        });
      },
    ),
    { numRuns: 400 },
  );
  assert.ok(count > 1000);
});

test("K2: equally near POPs are left out together, as long as another one works", () => {
  const down = (...out: readonly string[]): Moment => ({
    facts: ids.map((id) => (out.includes(id.slice(2)) ? { ...UP, status: "down" } : UP)),
    loads: [],
  });
  const second = { skip: 1, spread: 2, match: [{ location: "default", pools: ["p"] }] };
  const moments = [down(), down("a"), down("c", "d"), down("b", "c", "d")];
  assert.deepEqual(answers([second], moments), [["c"], ["c"], ["b"], ["b"]]);
});

test("K3: where weights decide, none is left out", () => {
  const match = [{ location: "default", pools: ["p"] }];
  const all = { facts: ids.map(() => UP), loads: [] };
  const index = createGroups(indexEndpoints({ pops, pools }));
  const [structure] = buildPolicyStructures(
    [policy({ skip: 1, order: "weight", match })],
    () => [here],
    index,
  );
  const strengths = index.groups.map((group) =>
    computeGroupStrength(group, index.index, all.facts, 0),
  );
  const { entries, left } = planRegion(structure!, 0, strengths, 0);
  assert.deepEqual([entries.length, left], [1, undefined]);
});

test("K1: by load, clients go to the third POP when the second is full, and not to the best", () => {
  const facts = ids.map(() => UP);
  const second = { skip: 1, match: [{ location: "default", pools: ["p"] }] };
  const loads = [0, 300, 0, 0];
  const [, served] = answers(
    [second],
    [loads, loads].map((own) => ({ facts, loads: own })),
  );
  assert.deepEqual(served!.toSorted(), ["b", "c", "d"]);
});

/** The POPs that answer by a scorer, with the address families of each. */
function scoredAnswers(
  fields: Partial<Policy>,
  latencies: readonly number[],
  dual: readonly boolean[],
  up: readonly boolean[] = [],
): readonly (readonly [string, number])[] {
  const own = pops.map(({ id }, i) =>
    endpoint(id, id, { weight: 100, v6: dual[i] ? "2001:db8::1" : null }),
  );
  const index = indexEndpoints({ pops, pools: [pool("p", own)] });
  const table = createGroups(index);
  const [structure] = buildPolicyStructures([policy(fields)], () => [here], table);
  const facts = pops.map((_, i): EndpointFact => (up[i] === false ? DOWN : UP));
  const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, 0));
  const plans = [planRegion(structure!, 0, strengths, 0)];
  const record = {
    structure: structure!,
    plans: packPlans(plans),
    rows: packPlans(plans),
    moved: null,
    nextChangeAt: 0,
  };
  const input = {
    policies: [{ structure, plans }],
    index,
    groups: table.groups,
    strengths,
    loads: new Map(),
  };
  const latency = (_map: string, _region: string, id: string): number =>
    latencies[pops.findIndex((one) => one.id === id)]!;
  const balance = balanceClients({ ...input, latency }, null, 0);
  const planned = { endpoints: index, verdicts: [], groups: table.groups, strengths };
  const rest = { relief: null, balance, overloadedSince: null };
  const { rows } = createRowSharer({ ...planned, ...rest }, 0)(record);
  return planAt(rows, 0).entries.map(({ group, families }) => [
    table.groups[group]!.pop!.id,
    families,
  ]);
}

test("each address family goes to the fastest POP that has it", () => {
  const fastest = (skip: number, ...ms: number[]) =>
    scoredAnswers({ scorer: "rtt", skip }, ms, [false, true, false, true]);
  assert.deepEqual(fastest(0, 10, 90, 50, 60), [
    ["a", 1],
    ["d", 2],
  ]);
  assert.deepEqual(fastest(1, 60, 90, 50, 10), [
    ["c", 1],
    ["b", 2],
  ]);
});

test("K1: by scores the best never answers, and no family stays empty that another POP has", () => {
  const four = <T>(one: fc.Arbitrary<T>) => fc.array(one, { minLength: 4, maxLength: 4 });
  const allocator = fc.constantFrom("water-fill", "top1", "top3-rotate", "wrr", "least-loaded");
  const all = [
    allocator,
    fc.constantFrom(1, 2),
    fc.shuffledSubarray([10, 50, 90, 200], { minLength: 4 }),
  ] as const;
  fc.assert(
    fc.property(...all, four(fc.boolean()), four(fc.boolean()), (allocator, skip, ms, dual, up) => {
      const able = [0, 1, 2, 3].filter((i) => up[i]).sort((a, b) => ms[a]! - ms[b]!);
      fc.pre(able.length > skip);
      const fields = { scorer: "rtt", allocator, skip } as Partial<Policy>;
      const served = scoredAnswers(fields, ms, dual, up);
      const open = able.slice(skip);
      for (const [id] of served)
        assert.ok(
          open.some((i) => pops[i]!.id === id),
          `${id} answers`,
        );
      const families = served.reduce((sum, [, own]) => sum | own, 0);
      assert.equal(families, open.some((i) => dual[i]) ? 3 : 1);
    }),
    { numRuns: 300 },
  );
});
