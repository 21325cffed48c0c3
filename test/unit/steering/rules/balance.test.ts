// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Balance, balanceClients } from "../../../../src/steering/rules/balance.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import { buildPolicyStructure } from "../../../../src/steering/rules/lines.ts";
import { createPlanner } from "../../../../src/steering/rules/planner.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import { isLong, longTest } from "../../../support/long.ts";
import { runLoadWorld } from "../../../support/steering/load-world.ts";
import { DOWN, endpoint, policy, pool, pop, region, UP } from "./world.ts";

/** Two POPs of the pool `main` and one of `backup`; two regions that are nearest to `a`. */
function small(match = [{ location: "default", pools: ["main"] }], ttlSecs = 60) {
  const pops = [pop("a", 50, 0), pop("b", 50, 20), pop("c", 50, 40)];
  const index = indexEndpoints({
    pops,
    pools: [
      pool("main", [
        endpoint("a1", "a", { weight: 100, capacity: 1000 }),
        endpoint("b1", "b", { weight: 100, capacity: 1000 }),
      ]),
      pool("backup", [endpoint("c1", "c", { weight: 100, capacity: 1000 })]),
    ],
  });
  const table = createGroups(index);
  const regions = [
    { ...region("near", 50, 1), addresses: 3 },
    { ...region("between", 50, 9), addresses: 1 },
  ];
  const structure = buildPolicyStructure(policy({ match, ttlSecs }), regions, table);
  return (
    loads: Record<string, number>,
    now: number,
    before: Balance | null,
    dead: string[] = [],
  ) => {
    const facts = index.endpoints.map(({ id }) => (dead.includes(id) ? DOWN : UP));
    const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, now));
    const plans = regions.map((_, i) => createPlanner(structure, strengths, now)(i));
    const reports = Object.entries(loads).map(([id, load]) => [id, { load, capacity: 0 }] as const);
    const input = { policies: [{ structure, plans }], index, groups: table.groups, strengths };
    const balance = balanceClients({ ...input, loads: new Map(reports) }, before, now);
    const { sites } = balance?.rows.sites ?? { sites: [] };
    return {
      balance,
      /** By region: parts by POP. */
      shares: (balance?.shares ?? []).map((own) =>
        Object.fromEntries(
          own.map(({ group, part }) => [sites[group]!.pop.id, Number(part.toFixed(2))]),
        ),
      ),
    };
  };
}

test("without reports nothing is shared by load", () => {
  assert.equal(small()({}, 0, null).balance, null);
});

test("an overfull POP sheds the region with the shortest way to the next POP", () => {
  const first = small()({ "main/a1": 800, "main/b1": 0 }, 0, null);
  assert.deepEqual(first.shares, [{ a: 1 }, { a: 0.5, b: 0.5 }]);
});

test("a small change moves no clients", () => {
  const run = small();
  const first = run({ "main/a1": 800, "main/b1": 0 }, 0, null);
  const next = run({ "main/a1": 799, "main/b1": 1 }, 5000, first.balance);
  assert.equal(next.balance!.shares[1], first.balance!.shares[1]);
  assert.equal(next.balance!.moved.get("policy"), first.balance!.moved.get("policy"));
});

test("the next pool takes clients when all POPs of the first are full, and not before", () => {
  const match = [{ location: "default", pools: ["main", "backup"] }];
  const busy = small(match)({ "main/a1": 1300, "main/b1": 0, "backup/c1": 0 }, 0, null);
  assert.deepEqual(
    Object.keys(busy.shares[0]!).concat(Object.keys(busy.shares[1]!)).includes("c"),
    false,
  );
  const full = small(match)({ "main/a1": 2400, "main/b1": 0, "backup/c1": 0 }, 0, null);
  assert.ok(
    full.shares.some((own) => (own["c"] ?? 0) > 0),
    JSON.stringify(full.shares),
  );
});

test("a pool keeps a tenth of its capacity free while the next one has room", () => {
  const run = small([{ location: "default", pools: ["main", "backup"] }]);
  const loadsAt = (load: number) => {
    const { shares } = run({ "main/a1": load, "main/b1": 0, "backup/c1": 0 }, 0, null);
    const partAt = (id: string) => 0.75 * (shares[0]![id] ?? 0) + 0.25 * (shares[1]![id] ?? 0);
    return ["a", "b", "c"].map((id) => 50 * Math.round((load * partAt(id)) / 50));
  };
  assert.deepEqual(loadsAt(2400), [900, 900, 600]);
  assert.deepEqual(loadsAt(2600), [950, 950, 700]);
});

test("a POP that is down gets no clients, and the others take over its learned demand", () => {
  const run = small();
  const first = run({ "main/a1": 600, "main/b1": 100 }, 0, null);
  const next = run({ "main/b1": 100 }, 1000, first.balance, ["main/a1"]);
  assert.deepEqual(next.shares, [{ b: 1 }, { b: 1 }]);
});

test("no POP stays full for long under load, failure or a surge", () => {
  const seeds = !isLong ? [1] : [1, 2, 3, 4, 5, 6];
  for (const seed of seeds) {
    // A POP that is filled to 70 % with clients who all ask twice as much has 140 % until their answers end.
    const crowdMax = seed === 1 ? 1.2 : 1.4;
    const course = runLoadWorld({ seed });
    const text = JSON.stringify({ seed, ...course, highest: undefined });
    assert.equal(course.over, 0, text);
    assert.ok(course.steady <= 0.85 && course.unrest <= 0.03, text);
    assert.ok(course.failure <= 0.97 && course.crowd <= crowdMax && course.settled <= 0.9, text);
    const wrong = runLoadWorld({ seed, wrongBy: 0.3 });
    assert.ok(wrong.steady <= 0.98 && wrong.over === 0, `capacities off by 30 %: ${wrong.steady}`);
  }
});

longTest("simpler rules than load sharing leave POPs full", () => {
  const nearest = runLoadWorld({ seed: 1, balanced: false });
  const herd = runLoadWorld({ seed: 1, policy: { allocator: "least-loaded" } });
  assert.ok(nearest.steady > 1.5 && nearest.over > 0.05);
  assert.ok(herd.steady > 2 && herd.unrest > 0.3);
});
