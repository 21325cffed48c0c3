// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { planStates } from "../../../../src/base/layout/plan.ts";
import { createSelector } from "../../../../src/serving/answer/select.ts";
import { decodeSteps } from "../../../../src/steering/resource/schema/schema-shares.ts";
import type { Policy } from "../../../../src/steering/resource/types.ts";
import { computeBranchParts } from "../../../../src/steering/rules/forks.ts";
import { planAt } from "../../../../src/steering/rules/plan-vectors.ts";
import type { RegionPlan } from "../../../../src/steering/rules/region-plan.ts";
import {
  clientOf,
  isAbout,
  machines,
  movesOf,
  partOf,
  picksOf,
  worldOf,
} from "../../../support/steering/picks.ts";
import { type Facts, plansOf, setFacts, type World } from "../../../support/world.ts";

type Steps = Parameters<typeof decodeSteps>[1];

const POOLS = [
  { id: "a", endpoints: machines(2, (i) => ({ pop: i === 0 ? "near" : "next" })) },
  { id: "b", endpoints: machines(4), minUpRatio: 0.5 },
  { id: "c", endpoints: machines(1, () => ({ v6: null, pop: "far" })) },
  { id: "d", endpoints: machines(1) },
  { id: "none", endpoints: [] },
];

function sharing(steps: Steps, fields: Partial<Policy> = {}, inner: Steps = "d"): World {
  const common = { order: "nearest", slowStartSecs: 16 } as const;
  return worldOf({
    pools: POOLS,
    policies: [
      { id: "inner", ...common, match: [decodeSteps("default", inner)], ttlSecs: 20 },
      { id: "www", ...common, match: [decodeSteps("default", steps)], ...fields },
    ],
  });
}

const all = (pool: string, fact: Facts[string], count = 4): Facts =>
  Object.fromEntries(machines(count).map(({ id }) => [`${pool}/${id}`, fact]));
const down = (pool: string, count = 4): Facts => all(pool, { status: "down" }, count);

function planOf({ planner }: World, facts: Facts = {}, policy = "www"): RegionPlan {
  const region = planner.structures[0]!.regions.findIndex(({ name }) => name === "net/all");
  const { rows } = plansOf(planner, facts, 100_000).policies.find((one) => one.policy === policy)!;
  return planAt(rows, region);
}

/** Percent by entry, of those that get clients. */
function parts(world: World, facts: Facts = {}, flag = 1): Record<string, number> {
  const { branches = [] } = planOf(world, facts);
  const percents = computeBranchParts(branches, flag).map((part) => Math.round(1000 * part) / 10);
  return Object.fromEntries(
    branches.flatMap(({ id }, i) => (percents[i] ? [[id.slice(4), percents[i]]] : [])),
  );
}

test("F1: clients follow the shares, and each branch takes its nearest POP", () => {
  const picks = picksOf(sharing({ a: 90, b: 10 }), 1500);
  assert.ok(isAbout(partOf(picks, "b/"), 0.1, 1500));
  assert.equal(partOf(picks, "a/e1"), 0);
  assert.deepEqual(parts(sharing({ a: "99.5%", b: "0.5%" })), { a: 99.5, b: 0.5 });
});

test("a larger share moves only the clients that it must", () => {
  const [ten, fifteen] = [10, 15].map((b) => picksOf(sharing({ a: 100 - b, b }), 1500));
  const moves = movesOf(ten!, fifteen!);
  assert.ok(isAbout(moves.length / 1500, 0.05, 1500));
  assert.ok(moves.every(([from, to]) => from.startsWith("a/") && to.startsWith("b/")));
});

test("F2: a branch that is down, drained, thin or empty gives its share in proportion", () => {
  const world = sharing({ a: 30, b: 60, d: 10, none: 50 });
  assert.deepEqual(parts(world), { a: 30, b: 60, d: 10 });
  assert.deepEqual(parts(world, down("b", 2)), { a: 30, b: 60, d: 10 });
  assert.deepEqual(parts(world, all("b", { status: "unknown" }, 2)), { a: 30, b: 60, d: 10 });
  for (const facts of [down("b"), down("b", 3), all("b", { status: "draining" })]) {
    assert.deepEqual(parts(world, facts), { a: 75, d: 25 });
  }
  assert.equal(planOf(world, down("b"), "www/a").ttlSecs, 10);
  assert.equal(planOf(world, {}, "www/a").ttlSecs, 30);
  assert.equal(planOf(world, down("b")).state, planStates.DEGRADED);
  const states = planOf(world, { ...down("b", 3), ...down("a") }).branches!.map((one) => one.state);
  assert.deepEqual(states, ["thin", "empty", "out", "up"]);
});

test("F3: a branch returns with its slow start", () => {
  const world = sharing({ a: 80, b: 20 });
  const since = (secs: number) => all("a", { returnedAt: 100_000 - 1000 * secs });
  assert.deepEqual(parts(world, since(0)), { a: 5, b: 95 });
  assert.deepEqual(parts(world, since(7)), { a: 40, b: 60 });
  assert.equal(planOf(world, since(7)).nextChangeAt, 101_000);
  assert.deepEqual(parts(world, since(16)), { a: 80, b: 20 });
});

test("failover goes through shares, standby, next step, thin, draining and all down, in this order", () => {
  const world = sharing([{ a: 1, b: 1, c: 0 }, "d"]);
  const pools = (facts: Facts): string => {
    setFacts(world, facts);
    return [...new Set(picksOf(world, 20).map((one) => one[0]))].sort().join("");
  };
  const shared = { ...down("a"), ...down("b", 3) };
  const others = { ...down("c"), ...down("d") };
  assert.equal(pools({}), "ab");
  assert.equal(pools(shared), "c");
  assert.equal(pools({ ...shared, ...down("c") }), "d");
  assert.equal(pools({ ...shared, ...others }), "b");
  assert.equal(pools({ ...others, ...down("b"), ...all("a", { status: "draining" }) }), "a");
  assert.equal(pools({ ...others, ...down("a"), ...down("b") }), "ab");
});

test("shares behind another step move nobody while that step serves", () => {
  const world = sharing(["b", { a: 1, d: 1 }]);
  const picks = picksOf(world, 50);
  assert.deepEqual(picks, picksOf(sharing("b"), 50));
  setFacts(world, down("a"));
  assert.deepEqual(picksOf(world, 50), picks);
});

test("each family is shared among the branches that have it", () => {
  const world = sharing({ a: 50, b: 25, c: 25 });
  const noV6 = all("a", { status: "degraded", v4: "up", v6: "down" });
  assert.deepEqual(parts(world, {}, 2), { a: 66.7, b: 33.3 });
  assert.deepEqual([parts(world, noV6), parts(world, noV6, 2)], [parts(world), { b: 100 }]);
  // A dead branch is no answer for AAAA while another one works.
  setFacts(world, { ...down("a"), ...down("b") });
  assert.deepEqual(new Set(picksOf(world, 20, "AAAA")), new Set([""]));
  const together = sharing({ a: 50, b: 25, c: 25 }, { families: "together" });
  for (const flag of [1, 2]) assert.deepEqual(parts(together, noV6, flag), { b: 50, c: 50 });
});

test("a change of nested shares moves no client out of its branch", () => {
  const [before, after] = [
    { b: 1, d: 1 },
    { b: 1, d: 0 },
  ].map((inner) => picksOf(sharing({ a: 1, "policy:inner": 1 }, {}, inner), 400));
  assert.ok(isAbout(partOf(before!, "d/"), 0.25, 400));
  assert.ok(movesOf(before!, after!).every(([from, to]) => from[0] === "d" && to[0] === "b"));
});

test("an answer has endpoints of one branch, and its scope covers the choice", () => {
  const world = sharing({ b: 1, d: 1 }, { answers: 3 });
  for (const pick of picksOf(world, 20)) assert.match(pick, /^(d\/e0|b\/e.,b\/e.,b\/e.)$/);
  const single = sharing({ a: 1, d: 1 });
  const scope = () => createSelector(single.kernel)("www.t.", "A", clientOf(0))!.scope;
  assert.equal(scope(), 24);
  setFacts(single, down("d"));
  assert.equal(scope(), 3);
});
