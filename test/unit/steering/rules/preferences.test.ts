// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Policy } from "../../../../src/steering/resource/types.ts";
import { balanceClients } from "../../../../src/steering/rules/balance.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import { buildPolicyStructure } from "../../../../src/steering/rules/lines.ts";
import { createPlanner } from "../../../../src/steering/rules/planner.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import type { EndpointFact } from "../../../../src/steering/rules/ways.ts";
import { endpoint, policy, pool, pop, region, UP } from "./world.ts";

/** Shares by POP of one region beside `a`, with these measured latencies; at 100 s. */
function sharesOf(
  fields: Partial<Policy>,
  latencies: Record<string, number> = {},
  known: Record<string, Partial<EndpointFact>> = {},
) {
  const pops = [pop("a", 0, 0), pop("b", 0, 5), pop("c", 0, 40), pop("d", 0, 90)];
  const own = pops.map(({ id }) => endpoint(id, id, { weight: 100 }));
  const index = indexEndpoints({ pops, pools: [pool("p", own)] });
  const table = createGroups(index);
  const regions = [region("here", 0, 1)];
  const structure = buildPolicyStructure(policy(fields), regions, table);
  const facts = index.endpoints.map(({ pop: at }) => ({ ...UP, ...known[at.id] }));
  const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, 100_000));
  const plans = [createPlanner(structure, strengths, 100_000)(0)];
  const latency = (_map: string, _region: string, id: string): number | null =>
    latencies[id] ?? null;
  const input = { policies: [{ structure, plans }], index, groups: table.groups, strengths };
  const balance = balanceClients({ ...input, latency, loads: new Map() }, null, 0);
  return (balance?.shares[0] ?? null)?.map(({ group, part }) => [
    pops[group]!.id,
    Number(part.toFixed(2)),
  ]);
}

test("a policy without scorer follows its plan, and needs no balance", () => {
  assert.equal(sharesOf({}), undefined);
});

test("the fastest POP by measurement wins over the nearest", () => {
  assert.deepEqual(sharesOf({ scorer: "rtt" }), [["a", 1]]);
  assert.deepEqual(sharesOf({ scorer: "rtt" }, { a: 80, b: 30 }), [["b", 1]]);
});

test("allocators share among the scored sites", () => {
  assert.deepEqual(sharesOf({ scorer: "rtt", allocator: "top3-rotate" }), [
    ["a", 0.33],
    ["b", 0.33],
    ["c", 0.33],
  ]);
  const shares = sharesOf({ scorer: "geo-latency-inverse", allocator: "wrr" })!;
  assert.deepEqual(
    shares.map(([id]) => id),
    ["a", "b", "c", "d"],
  );
  assert.ok(shares[0]![1]! > 3 * (shares[2]![1] as number));
});

test("a POP that has just come back takes a part of its share, and the others the rest", () => {
  // Half of the 160 s of the slow start are over.
  const back = { recoveredAt: 20_000, returnedAt: 20_000 };
  const rounded = (shares: ReturnType<typeof sharesOf>) =>
    Object.fromEntries(shares as [string, number][]);
  const fastest = rounded(sharesOf({ scorer: "rtt" }, {}, { a: back }));
  assert.deepEqual(fastest, { a: 0.56, b: 0.44 });
  const shared = rounded(sharesOf({ scorer: "static", allocator: "wrr" }, {}, { a: back }));
  assert.deepEqual(shared, { a: 0.14, b: 0.29, c: 0.29, d: 0.29 });
  // Nobody is there to take the rest.
  const all = { a: back, b: back, c: back, d: back };
  assert.deepEqual(sharesOf({ scorer: "rtt" }, {}, all), [["a", 1]]);
});

test("a policy that leaves out the best POP does so by score", () => {
  assert.deepEqual(sharesOf({ scorer: "rtt", skip: 1 }, { a: 95, b: 30 }), [["c", 1]]);
  const three = { scorer: "rtt", allocator: "top3-rotate", skip: 1 } as const;
  assert.deepEqual(
    sharesOf(three)!.map(([id]) => id),
    ["b", "c", "d"],
  );
  assert.deepEqual(sharesOf({ scorer: "rtt", skip: 9 }), []);
});
