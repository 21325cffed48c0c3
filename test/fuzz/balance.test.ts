// SPDX-License-Identifier: Apache-2.0
/** Whatever fails, reports or lies: shares stay shares, and plans name groups that live. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PLAN_PART_ALL } from "../../src/base/layout/limits.ts";
import type { HealthStatus } from "../../src/steering/health/types.ts";
import type { Policy } from "../../src/steering/resource/types.ts";
import { type Balance, balanceClients } from "../../src/steering/rules/balance.ts";
import { indexEndpoints } from "../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../src/steering/rules/groups.ts";
import { buildPolicyStructure } from "../../src/steering/rules/lines.ts";
import { overlayShares } from "../../src/steering/rules/overlay.ts";
import { createPlanner } from "../../src/steering/rules/planner.ts";
import { computeGroupStrength } from "../../src/steering/rules/strength.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import { endpoint, policy, pool, pop, region, UP } from "../unit/steering/rules/world.ts";

const prng = createPrng(20_261_220);
const pick = <T>(list: readonly T[]): T => list[nextRandom(prng) % list.length]!;
const chance = (part: number): boolean => nextRandom(prng) / 2 ** 32 < part;

const SCORERS = [
  undefined,
  "distance",
  "rtt",
  "health-latency",
  "geo-latency-inverse",
  "static",
] as const;
const ALLOCATORS = [undefined, "water-fill", "top1", "top3-rotate", "wrr", "least-loaded"] as const;
const STATUSES: readonly HealthStatus[] = ["up", "up", "up", "down", "unknown", "draining"];

function randomPolicy(id: string): Policy {
  const rows = [["main"], ["main", "backup"], ["backup", "main"]];
  const [scorer, allocator] = [pick(SCORERS), pick(ALLOCATORS)];
  return policy({
    id,
    match: [{ location: "default", pools: pick(rows) }],
    order: pick(["nearest", "nearest", "weight"]),
    spread: pick([1, 2, 3]),
    families: pick(["apart", "together"]),
    ...(scorer === undefined ? {} : { scorer }),
    ...(allocator === undefined ? {} : { allocator }),
    ...(chance(0.3) ? { moveMaxRatio: 0.1 } : {}),
    ...(chance(0.2) ? { skip: 1 } : {}),
  });
}

function randomWorld() {
  const pops = Array.from({ length: 6 }, (_, i) => ({
    ...pop(`p${i}`, i * 9, i * 25),
    capacity: pick([0, 0, 500]),
  }));
  const some = (name: string) =>
    pool(
      name,
      pops.flatMap(({ id }) =>
        chance(0.3)
          ? []
          : [0, 1].map((i) =>
              endpoint(`${id}${i}`, id, {
                weight: pick([0, 1, 100, 100]),
                capacity: pick([0, 100, 400]),
                v4: chance(0.9) ? "192.0.2.1" : null,
                v6: chance(0.5) ? "2001:db8::1" : null,
              }),
            ),
      ),
    );
  return indexEndpoints({ pops, pools: [some("main"), some("backup")] });
}

test("shares add up to 1 and plans use only live groups, in any order of events", () => {
  let moved = 0;
  for (let world = 0; world < 60; world += 1) {
    const regions = [0, 1, 2, 3].map((i) =>
      i === 3 ? region("nowhere", null, null) : region(`r${i}`, i * 15, i * 40),
    );
    let index = randomWorld();
    let table = createGroups(index);
    let structures = [0, 1].map((i) => buildPolicyStructure(randomPolicy(`x${i}`), regions, table));
    let balance: Balance | null = null;
    for (let now = 0; now < 200_000; now += pick([250, 5000, 30_000])) {
      if (chance(0.1)) {
        index = randomWorld();
        table = createGroups(index);
        structures = [0, 1].map((i) => buildPolicyStructure(randomPolicy(`x${i}`), regions, table));
      }
      const facts = index.endpoints.map(() => ({ ...UP, status: pick(STATUSES) }));
      const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, now));
      const policies = structures.map((structure) => {
        const planner = createPlanner(structure, strengths, now);
        return { structure, plans: regions.map((_, i) => planner(i)) };
      });
      const loads = new Map(
        index.endpoints.flatMap(({ id }) =>
          chance(0.6) ? [[id, { load: pick([0, 50, 300, 1e9]), capacity: pick([0, 200]) }]] : [],
        ) as [string, { load: number; capacity: number }][],
      );
      const input = { policies, index, groups: table.groups, strengths, loads };
      balance = balanceClients(input, balance, now);
      for (const own of balance?.shares ?? []) {
        const sum = own.reduce((total, { part }) => total + part, 0);
        assert.ok(own.length === 0 || Math.abs(sum - 1) < 1e-3, `world ${world} at ${now}: ${sum}`);
      }
      for (const { structure, plans } of policies) {
        for (const [i, sharing] of balance?.moved.get(structure.policy.id) ?? []) {
          const { entries } = overlayShares(plans[i]!, sharing, strengths);
          assert.ok(entries.length > 0);
          moved += 1;
          for (const { group, part, families } of entries) {
            assert.ok(group >= 0 && part >= 1 && part <= PLAN_PART_ALL && families > 0);
          }
        }
      }
    }
  }
  assert.ok(moved > 1000, `${moved} regions were shared`);
});
