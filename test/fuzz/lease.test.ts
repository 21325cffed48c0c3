// SPDX-License-Identifier: Apache-2.0
/**
 * The TTL of regions whose clients are shared by scores, against a plain model: whoever gets clients
 * counts, and whoever is in trouble and would get some if all were well.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { createRowSharer } from "../../src/steering/planning/balanced-rows.ts";
import type { PlannedWith } from "../../src/steering/planning/state.ts";
import type { Policy } from "../../src/steering/resource/types.ts";
import { type Balance, balanceClients } from "../../src/steering/rules/balance.ts";
import { indexEndpoints } from "../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../src/steering/rules/groups.ts";
import { buildPolicyStructure } from "../../src/steering/rules/lines.ts";
import { listPlans, packPlans } from "../../src/steering/rules/plan-vectors.ts";
import { createPlanner } from "../../src/steering/rules/planner.ts";
import type { RegionPlan } from "../../src/steering/rules/region-plan.ts";
import { computeGroupStrength } from "../../src/steering/rules/strength.ts";
import type { EndpointFact } from "../../src/steering/rules/ways.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import { DOWN, endpoint, policy, pool, pop, region, UP } from "../unit/steering/rules/world.ts";

const prng = createPrng(20_261_220);
const pick = <T>(list: readonly T[]): T => list[nextRandom(prng) % list.length]!;
const below = (most: number): number => nextRandom(prng) % most;

const SCORERS = ["rtt", "health-latency", "geo-latency-inverse", "static"] as const;
const ALLOCATORS = ["water-fill", "top1", "top3-rotate", "wrr", "wrr-least-loaded"] as const;
const POLICY = { ttlSecs: 300, ttlDegradedSecs: 60, ttlHoldSecs: 120, slowStartSecs: 160 };

/** One server: endpoints by number, one at each POP; what it was before is known to it alone. */
function createServer(count: number, fields: Partial<Policy>) {
  const pops = Array.from({ length: count }, (_, i) => pop(`p${10 + i}`, 0, below(300) - 150));
  const own = pops.map(({ id }) => endpoint(id, id, { weight: 100 }));
  const index = indexEndpoints({ pops, pools: [pool("p", own)] });
  const table = createGroups(index);
  const regions = [region("here", 0, 0), region("there", 40, 90)];
  const structure = buildPolicyStructure(policy({ ...POLICY, ...fields }), regions, table);
  let balance: Balance | null = null;
  return (facts: readonly EndpointFact[], now: number, isNew = false): readonly RegionPlan[] => {
    const strengths = table.groups.map((group) => computeGroupStrength(group, index, facts, now));
    const planner = createPlanner(structure, strengths, now);
    const plans = regions.map((_, i) => planner(i));
    const input = { policies: [{ structure, plans }], index, groups: table.groups, strengths };
    const next = balanceClients({ ...input, loads: new Map() }, isNew ? null : balance, now);
    if (!isNew) balance = next;
    const record = {
      structure,
      plans: packPlans(plans),
      rows: packPlans(plans),
      moved: null,
      nextChangeAt: Infinity,
    };
    const planned = { balance: next, strengths, overloadedSince: null } as unknown as PlannedWith;
    return listPlans(createRowSharer(planned, now)(record).rows);
  };
}

const served = ({ entries }: RegionPlan): readonly number[] => entries.map(({ group }) => group);

const isTroubled = ({ status, suspect }: EndpointFact): boolean => suspect || status !== "up";

/** Written out from the manual: low while there is trouble and for the hold, then doubled. */
function modelTtl(concerned: readonly EndpointFact[], now: number): number {
  const since = (now - Math.max(...concerned.map((one) => one.recoveredAt ?? -1e9))) / 1000 - 160;
  let ttl = since < 120 ? 60 : since < 150 ? 120 : since < 180 ? 240 : 300;
  if (concerned.some(isTroubled)) ttl = 60;
  const endsAt = Math.min(...concerned.map((one) => one.endsAt ?? Infinity));
  while (ttl > 60 && now + ttl * 1000 > endsAt) ttl = Math.max(60, Math.floor(ttl / 2));
  return ttl;
}

test("the TTL depends on the endpoints that get or would get clients, alike on every server", () => {
  const seen = new Map<number, number>();
  for (let world = 0; world < 25; world += 1) {
    const fields = { scorer: pick(SCORERS), allocator: pick(ALLOCATORS) };
    const count = 2 + below(12);
    const server = createServer(count, fields);
    const allWell: readonly EndpointFact[] = Array.from({ length: count }, () => UP);
    let facts = allWell;
    let now = 1_000_000;
    let last = 0;
    for (let turn = 0; turn < 20; turn += 1) {
      const one = turn % 4 === 0 ? below(count) : last;
      last = one;
      const back = { ...UP, recoveredAt: now, returnedAt: now };
      const isDown = facts[one]!.status === "down";
      const next = isDown ? back : pick([DOWN, facts[one]!, facts[one]!, { ...UP, suspect: true }]);
      const ends = { ...UP, endsAt: now + 1000 * below(900) };
      if (turn % 4 < 2) facts = facts.with(one, below(8) === 0 ? ends : next);
      const rows = server(facts, now);
      const text = JSON.stringify({ world, turn, ...fields, count });
      const well = server(allWell, now, true);
      const again = server(facts, now, true);
      rows.forEach((row, at) => {
        if (facts.every(({ status }) => status === "down")) return;
        const groups = served(row);
        const isWell = (i: number): boolean =>
          !isTroubled(facts[i]!) && (facts[i]!.returnedAt ?? -1e9) + 160_000 <= now;
        const missed = served(well[at]!).filter((i) => !isWell(i) && !groups.includes(i));
        const concerned = [...groups, ...missed].map((i) => facts[i]!);
        const wanted = modelTtl(concerned, now);
        assert.equal(row.ttlSecs, wanted, `${text} ${at}: served ${groups}, missed ${missed}`);
        assert.equal(again[at]!.ttlSecs, row.ttlSecs, `${text}: a new server`);
        // Time alone changes nothing before it is said to.
        const until = Math.min(row.nextChangeAt, now + 600_000) - 1;
        const later = server(facts, until, true)[at]!;
        assert.equal(later.ttlSecs, row.ttlSecs, `${text}: until ${until}`);
        seen.set(row.ttlSecs, (seen.get(row.ttlSecs) ?? 0) + 1);
      });
      now += 1000 * below(120);
    }
  }
  for (const ttl of [60, 120, 240, 300]) assert.ok(seen.get(ttl)! > 3, JSON.stringify([...seen]));
});
