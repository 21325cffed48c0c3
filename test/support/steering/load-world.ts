// SPDX-License-Identifier: Apache-2.0
/**
 * Twenty POPs in four parts of the world, thousands of resolvers that keep answers for a TTL, and
 * reports that come late: what happens to the load of the POPs when one fails and when a part of the
 * world doubles its demand.
 *
 * The steering under test is the real one: plans, balance and parts of weights. Only clients and
 * machines are calculated.
 */
import { mixHash } from "../../../src/base/common/hash.ts";
import type { Region } from "../../../src/steering/geo/types.ts";
import type { Policy } from "../../../src/steering/resource/types.ts";
import { type Balance, balanceClients } from "../../../src/steering/rules/balance.ts";
import { indexEndpoints } from "../../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../../src/steering/rules/groups.ts";
import { buildPolicyStructure } from "../../../src/steering/rules/lines.ts";
import { overlayShares } from "../../../src/steering/rules/overlay.ts";
import { createPlanner } from "../../../src/steering/rules/planner.ts";
import type { RegionPlan } from "../../../src/steering/rules/region-plan.ts";
import { computeGroupStrength } from "../../../src/steering/rules/strength.ts";
import { DOWN, endpoint, policy, pool, pop, region, UP } from "../../unit/steering/rules/world.ts";
import { createPrng, nextRandom } from "../prng.ts";

export interface LoadWorld {
  readonly seed: number;
  readonly ttlSecs?: number;
  /** How far configured capacities may be from the true ones, 0..1. */
  readonly wrongBy?: number;
  readonly reportDelaySecs?: number;
  /** Part of a report in the smoothed value. */
  readonly fresh?: number;
  /** False: clients go to the nearest POP whatever its load. */
  readonly balanced?: boolean;
  /** Fields of the policy: scorer and allocator. */
  readonly policy?: Partial<Policy>;
}

export interface LoadCourse {
  /** Highest utilisation, on an average of 30 s: 1 is full. */
  readonly steady: number;
  readonly failure: number;
  readonly crowd: number;
  /** Three TTLs after the failure, and after the crowd came. */
  readonly settled: number;
  /** Standard deviation of a POP's utilisation in steady state, averaged. */
  readonly unrest: number;
  /** Part of the traffic that was above a capacity, in steady state. */
  readonly over: number;
  /** By step of 10 s: utilisation of the fullest POP. For charts. */
  readonly highest: readonly number[];
}

const POPS = 20;
const PARTS = [0.4, 0.3, 0.2, 0.1];
const RESOLVERS = 8000;
const MEAN_UTILISATION = 0.6;
const FAILURE_AT = 1200;
const CROWD_AT = 1800;
const END_AT = 2400;
const REPORT_SECS = 5;

/** Simulates the load of the POPs through a POP failure and a regional surge in demand. */
export function runLoadWorld(options: LoadWorld): LoadCourse {
  const { seed, ttlSecs = 60, wrongBy = 0, reportDelaySecs = 5 } = options;
  const { fresh = 0.15, balanced = true } = options;
  const prng = createPrng(seed);
  const chance = (): number => nextRandom(prng) / 2 ** 32;
  const capacity = Array.from({ length: POPS }, () => 500 + 1500 * chance());
  const total = MEAN_UTILISATION * capacity.reduce((sum, one) => sum + one, 0);
  const partOf = (i: number): number => Math.floor(i / (POPS / PARTS.length));
  const pops = capacity.map((_, i) => pop(`p${10 + i}`, 50 + (i % 5), partOf(i) * 40));
  const endpoints = pops.map(({ id }, i) =>
    endpoint(`e${id}`, id, {
      weight: 100,
      capacity: capacity[i]! * (1 + wrongBy * (2 * chance() - 1)),
    }),
  );
  const regions: Region[] = PARTS.flatMap((_, part) =>
    Array.from({ length: 5 }, (_, i) => region(`R${part}${i}`, 50 + i + 0.3, part * 40 + 1)),
  );
  const index = indexEndpoints({ pops, pools: [pool("p", endpoints)] });
  const table = createGroups(index);
  const steering = policy({ ttlSecs, slowStartSecs: 3 * ttlSecs, ...options.policy });
  const structure = buildPolicyStructure(steering, regions, table);

  const clients = Array.from({ length: RESOLVERS }, (_, i) => {
    const home = Math.floor(chance() * regions.length);
    const until = Math.floor(chance() * ttlSecs);
    return { key: nextRandom(prng) | 0, home, until, asks: (i + 1) ** -0.5, at: 0 };
  });
  const sums = PARTS.map(() => 0);
  for (const { home, asks } of clients) sums[partOf(home)]! += asks;
  for (const one of clients)
    one.asks *= (total * PARTS[partOf(one.home)]!) / sums[partOf(one.home)]!;

  const largest = capacity.indexOf(Math.max(...capacity.slice(0, 5)));
  const smooth = new Map<number, number>();
  const reports: Float64Array[] = [];
  const recent: Float64Array[] = [];
  const highest: number[] = [];
  const utilisation: Float64Array[] = [];
  let over = 0;
  let balance: Balance | null = null;
  let plans: readonly RegionPlan[] = [];
  for (let now = 0; now < END_AT; now += 1) {
    const isDead = (i: number): boolean => i === largest && now >= FAILURE_AT && now < CROWD_AT;
    if (now % REPORT_SECS === 0) {
      const report = reports[reports.length - 1 - Math.floor(reportDelaySecs / REPORT_SECS)];
      report?.forEach((load, i) => {
        smooth.set(i, (smooth.get(i) ?? load) * (1 - fresh) + load * fresh);
        if (isDead(i)) smooth.delete(i);
      });
      const facts = pops.map((_, i) =>
        isDead(i)
          ? DOWN
          : { ...UP, returnedAt: i === largest && now >= CROWD_AT ? CROWD_AT * 1000 : null },
      );
      const strengths = table.groups.map((group) =>
        computeGroupStrength(group, index, facts, now * 1000),
      );
      const planner = createPlanner(structure, strengths, now * 1000);
      plans = regions.map((_, i) => planner(i));
      const loads = new Map(
        [...smooth].map(([i, load]) => [index.endpoints[i]!.id, { load, capacity: 0 }] as const),
      );
      const input = {
        policies: [{ structure, plans }],
        index,
        groups: table.groups,
        strengths,
        loads,
      };
      if (balanced) balance = balanceClients(input, balance, now * 1000);
      plans = plans.map((plan, i) => {
        const sharing = balance?.moved.get(steering.id)?.get(i);
        return sharing === undefined ? plan : overlayShares(plan, sharing, strengths);
      });
    }
    const load = new Float64Array(POPS);
    const more = now >= CROWD_AT ? 2 : 1;
    for (const one of clients) {
      if (one.until <= now) {
        one.at = choose(plans[one.home]!, one.key, (group) => table.groups[group]!.endpoints);
        one.until = now + ttlSecs;
      }
      load[one.at]! += one.asks * (partOf(one.home) === PARTS.length - 1 ? more : 1);
    }
    if (now % REPORT_SECS === REPORT_SECS - 1) reports.push(load.slice());
    recent.push(load);
    if (recent.length > 30) recent.shift();
    const mean = load.map(
      (_, i) => recent.reduce((sum, one) => sum + one[i]!, 0) / recent.length / capacity[i]!,
    );
    utilisation.push(mean.map((one, i) => (isDead(i) ? 0 : one)));
    if (now >= FAILURE_AT / 2 && now < FAILURE_AT) {
      over += mean.reduce((sum, one, i) => sum + Math.max(0, one - 1) * capacity[i]!, 0) / total;
    }
    if (now % 10 === 9) highest.push(Math.max(...utilisation[now]!));
  }
  const most = (from: number, to: number): number =>
    Math.max(...utilisation.slice(from, to).map((one) => Math.max(...one)));
  const unrest = capacity.map((_, i) => {
    const values = utilisation.slice(FAILURE_AT / 2, FAILURE_AT).map((one) => one[i]!);
    const mean = values.reduce((sum, one) => sum + one, 0) / values.length;
    return Math.sqrt(values.reduce((sum, one) => sum + (one - mean) ** 2, 0) / values.length);
  });
  return {
    steady: most(FAILURE_AT / 2, FAILURE_AT),
    failure: most(FAILURE_AT, CROWD_AT),
    crowd: most(CROWD_AT, END_AT),
    settled: Math.max(
      most(FAILURE_AT + 3 * ttlSecs, CROWD_AT),
      most(CROWD_AT + 3 * ttlSecs, END_AT),
    ),
    unrest: unrest.reduce((sum, one) => sum + one, 0) / POPS,
    over: over / (FAILURE_AT / 2),
    highest,
  };
}

/** As the kernels do: weighted rendezvous among the groups of the plan. */
function choose(
  plan: RegionPlan,
  key: number,
  members: (group: number) => readonly number[],
): number {
  let best = 0;
  let least = Number.POSITIVE_INFINITY;
  for (const { group, part } of plan.entries) {
    const endpointOf = members(group)[0]!;
    const draw = (mixHash(key ^ Math.imul(endpointOf + 1, 0x9e3779b1)) + 0.5) / 2 ** 32;
    const cost = -Math.log(draw) / part;
    if (cost >= least) continue;
    least = cost;
    best = endpointOf;
  }
  return best;
}
