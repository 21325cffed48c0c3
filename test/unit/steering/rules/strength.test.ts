// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { RAMP_STEPS } from "../../../../src/base/layout/limits.ts";
import { endpointFlags } from "../../../../src/base/layout/table.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups, getOrCreateSection } from "../../../../src/steering/rules/groups.ts";
import { computeGroupStrength, type Strength } from "../../../../src/steering/rules/strength.ts";
import { type EndpointFact, ways } from "../../../../src/steering/rules/ways.ts";
import { DOWN, endpoint, pool, pop, UP } from "./world.ts";

const { V4, V6 } = endpointFlags;
const SLOW_START_MS = 160_000;
const dual = { v6: "2001:db8::1" };

/** Of one group with as many endpoints as facts, of weight 1, 2, 3 and so on. */
function strength(facts: readonly EndpointFact[], now = 0, fields: object = dual): Strength {
  const own = facts.map((_, i) => endpoint(`e${i}`, "x", { ...fields, weight: i + 1 }));
  const index = indexEndpoints({ pools: [pool("p", own)], pops: [pop("x")] });
  const table = createGroups(index);
  const { whole } = getOrCreateSection(table, "p", false, SLOW_START_MS)!;
  return computeGroupStrength(table.groups[whole]!, index, facts, now);
}
const answers = ({ shares }: Strength) => shares.map((share) => share.answers);
const status = (text: EndpointFact["status"]): EndpointFact => ({ ...UP, status: text });

test("each family has its own living members", () => {
  const half: EndpointFact = { ...UP, status: "degraded", v4: "up", v6: "down" };
  const now = strength([UP, half, DOWN]);
  assert.deepEqual(answers(now), [V4 | V6, V4, 0]);
  assert.deepEqual([now.weight, now.fullWeight], [3 * RAMP_STEPS, 3 * RAMP_STEPS]);
  assert.equal(now.troubled, true);
  assert.deepEqual(answers(strength([UP], 0, {})), [V4]);
});

test("the best available status decides: up, then unknown, then draining, then down", () => {
  const [up, unknown, draining] = [status("up"), status("unknown"), status("draining")];
  const of = (...facts: EndpointFact[]) => {
    const now = strength(facts, 0, {});
    return [answers(now), now.serves.indexOf(V4)];
  };
  assert.deepEqual(of(DOWN, up, unknown, draining), [[0, V4, 0, 0], ways.up]);
  assert.deepEqual(of(DOWN, unknown, draining), [[0, V4, 0], ways.unknown]);
  assert.deepEqual(of(DOWN, DOWN, draining), [[0, 0, V4], ways.draining]);
});

test("if all endpoints are down they share as if they were up, except those forced down", () => {
  const forced: EndpointFact = { ...DOWN, forced: { state: "down" } };
  const now = strength([DOWN, { ...DOWN, returnedAt: 0 }, forced]);
  assert.deepEqual(now.shares, [
    { ramp: RAMP_STEPS, answers: V4 | V6 },
    { ramp: RAMP_STEPS, answers: V4 | V6 },
    { ramp: RAMP_STEPS, answers: 0 },
  ]);
  assert.deepEqual(now.serves, [0, 0, 0, V4 | V6]);
  assert.deepEqual(strength([forced]).serves, [0, 0, 0, 0]);
});

test("a lingering endpoint serves as if it were up, unless another of the group is", () => {
  const lingers: EndpointFact = { ...DOWN, v4: "down", v6: "up", lingers: V4 };
  const alone = strength([lingers, DOWN]);
  assert.deepEqual([answers(alone), alone.serves[ways.up]], [[V4 | V6, 0], V4 | V6]);
  assert.equal(alone.troubled, true);
  assert.deepEqual(answers(strength([lingers, UP])), [V6, V4 | V6]);
  assert.deepEqual(answers(strength([lingers, status("unknown")])), [V4 | V6, 0]);
});

test("a family that recovers moves no clients of the other", () => {
  const { shares, steady } = strength([UP, { ...UP, v4: "up", v6: "up", recoveredAt: 0 }]);
  assert.deepEqual([shares[1]!.ramp, steady], [RAMP_STEPS, V4 | V6]);
});

test("a recovered member climbs in steps, and nextStepAt names each of them", () => {
  const recovered = { ...UP, recoveredAt: 1000, returnedAt: 1000 };
  const ramp = (now: number) => strength([UP, recovered], now).shares[1]!.ramp;
  assert.equal(ramp(1000), 1);
  assert.equal(ramp(1000 + SLOW_START_MS), RAMP_STEPS);
  let now = 1000;
  for (let step = 1; step < RAMP_STEPS; step += 1) {
    const { nextStepAt, steady, weight } = strength([UP, recovered], now);
    assert.equal(steady, V4 | V6);
    assert.equal(weight, RAMP_STEPS + 2 * step);
    assert.deepEqual([ramp(nextStepAt - 1), ramp(nextStepAt)], [step, step + 1]);
    now = nextStepAt;
  }
  assert.equal(strength([UP, recovered], now).nextStepAt, Number.POSITIVE_INFINITY);
});

test("a recovery newer than the clock counts as of now", () => {
  const { shares, recoveredBy } = strength([{ ...UP, recoveredAt: 5000, returnedAt: 5000 }], 4000);
  assert.equal(shares[0]!.ramp, 1);
  assert.equal(recoveredBy, 4000 + SLOW_START_MS);
});

test("a draining endpoint is no trouble, a failing one is", () => {
  assert.equal(strength([UP, status("draining")]).troubled, false);
  assert.equal(strength([UP, { ...UP, suspect: true }]).troubled, true);
  assert.equal(strength([UP, status("unknown")]).troubled, true);
});

test("a POP is down for a region if more than half of its weight is", () => {
  const partly = (families: number): EndpointFact => {
    return { ...status("degraded"), downFor: { EU: { families }, default: { families: 0 } } };
  };
  const [half, more] = [partly(V4), partly(V4 | V6)];
  // Weights 1, 2, 3.
  assert.deepEqual(strength([half, half, UP]).absent, { EU: 0, default: 0 });
  assert.deepEqual(strength([half, UP, more]).absent, { EU: V4, default: 0 });
  assert.deepEqual(strength([DOWN, UP, more]).absent, { EU: V4 | V6, default: 0 });
  assert.equal(strength([UP, UP]).absent, undefined);
  assert.equal(strength([half, UP]).troubled, false);
});
