// SPDX-License-Identifier: Apache-2.0
/** Load balancing among sites as a part of planning: when it is computed, and what it changes. */
import { RAMP_STEPS } from "../../base/layout/limits.ts";
import type { ScorerName } from "../resource/types.ts";
import { type Balance, balanceClients, balanceStepMs } from "../rules/balance.ts";
import { withDoubts } from "../rules/doubt.ts";
import type { EndpointIndex } from "../rules/endpoints.ts";
import { findBalancedId, listBalanced, mergeLines } from "../rules/merged-lines.ts";
import { candidatesOf, concernedOf } from "../rules/preferences.ts";
import { relieve } from "../rules/relief.ts";
import { type BalanceInput, rowAt, siteLoads } from "../rules/rows.ts";
import { latenciesOf } from "../rules/score.ts";
import type { EndpointLoad } from "../rules/sites.ts";
import { ways } from "../rules/strength.ts";
import { createQueryCounts } from "./answers.ts";
import { clientLatency, listMeasuredPops } from "./client-latency.ts";
import { earlierBalanceOf } from "./learned.ts";
import { allProbeLatencies, probedMs } from "./probe-latencies.ts";
import type { PlannedWith, PolicyRecord, SteeringCore } from "./state.ts";

/**
 * The balance by the plans of `records`. It is looked at when reports are due, and at once when other
 * plans or strengths give it another reason.
 */
export function balanceOf(
  core: SteeringCore,
  next: PlannedWith,
  records: readonly PolicyRecord[],
  now: number,
): Balance | null {
  // Before the first plans, a balance without rows would take the place of the earlier one.
  if (records.length === 0) return null;
  const { planned } = core;
  const before = planned.balance;
  if (before !== null && isCurrent(core, before, next, records, now)) return before;
  if (before !== null) core.earlierBalance = null;
  const concerned = concernedOf({ policies: records, index: next.endpoints, loads: core.loads });
  if (core.loads.size === 0 && !concerned.includes(true)) return null;

  const merging = mergeLines(records, concerned, before?.rows.merging);
  const input = inputOf(core, next, records, merging);
  return balanceClients(input, before, now, earlierBalanceOf(core, now), sharedOf(core));
}

/** Whether `balanceOf` would keep this balance for the plans in force. */
export function isBalanced(core: SteeringCore, balance: Balance, now: number): boolean {
  return core.planned.strengths === balance.strengths && !isDue(core, balance, now);
}

function sharedOf({ sharedEstimate }: SteeringCore): Balance["shared"] {
  return sharedEstimate?.balance ?? null;
}

/** Changes of health and of endpoints make a new balance at any time, and must not put off the reports. */
function isDue(core: SteeringCore, balance: Balance, now: number): boolean {
  const { shared, movedAt, observedAt, rowCount } = balance;
  const since = shared === null ? observedAt : movedAt;
  return shared !== sharedOf(core) || now - since >= balanceStepMs(rowCount);
}

/** Rows that are shared anew at each change of health; of more only when reports are due. */
const QUICK_ROWS_MAX = 20_000;

function isCurrent(
  core: SteeringCore,
  before: Balance,
  { strengths }: PlannedWith,
  records: readonly PolicyRecord[],
  now: number,
): boolean {
  const { rowCount } = before;
  const structures = before.rows.merging?.sources ?? before.structures;
  if (isDue(core, before, now) || records.length !== structures.length) return false;
  const isSame = records.every(({ structure }, i) => structure === structures[i]);
  if (rowCount > QUICK_ROWS_MAX && isSame) return true;
  return (
    strengths === before.strengths &&
    records.every(({ structure, plans }) => core.policies.get(structure.policy.id)?.plans === plans)
  );
}

/** Everything that the balance follows from. */
export function inputOf(
  core: SteeringCore,
  { endpoints: index, groups, strengths, balance }: PlannedWith,
  records: readonly PolicyRecord[],
  merging = balance?.rows.merging ?? null,
): BalanceInput {
  const policies = merging === null ? records : listBalanced(merging, records);
  const { loads } = core;
  const { lastFacts: lastLoads, trends } = core.loadTable;
  const latency: BalanceInput["latency"] = (...names) => clientLatency(core, ...names)?.ms ?? null;
  const { trials } = core.measured;
  const servers = allProbeLatencies(core);
  const probed: BalanceInput["probed"] = ({ location }, pop) =>
    servers.length === 0 ? null : probedMs(servers, location, pop);
  const scores: BalanceInput["scores"] = (...names) => core.scores.get(scoreKey(...names));
  const demand = { loads, lastLoads, trends, ...createQueryCounts(core, merging) };
  return {
    policies,
    merging,
    index,
    groups,
    strengths,
    latency,
    measuredPops: (...names) => listMeasuredPops(core, ...names),
    trials,
    probed,
    scores,
    ...demand,
  };
}

/** Scorers that compare latencies. */
const TIMED = new Set<ScorerName>(["rtt", "health-latency", "geo-latency-inverse"]);

/** By POP: the latencies that a policy compares for a region, and who has measured them. */
export function comparedLatencies(
  core: SteeringCore,
  policy: string,
  region: number,
): ReadonlyMap<string, { readonly latencyMs: number; readonly latencyBy: string }> {
  const { balance } = core.planned;
  const record = core.policies.get(policy);
  if (balance === null || record === undefined) return new Map();
  const { scorer, strategy } = record.plans[region]?.by ?? record.structure.policy;
  if (strategy !== undefined || !TIMED.has(scorer ?? "distance")) return new Map();
  const { rows } = balance;
  const input = inputOf(core, core.planned, [...core.policies.values()]);
  const loads = siteLoads(input, rows);
  const owner = findBalancedId(rows.merging, policy, record.structure.lineOf[region]!);
  const place = input.policies.findIndex(({ structure }) => structure.policy.id === owner);
  if (place < 0) return new Map();
  const all = candidatesOf(input, rows, loads, rowAt(input, rows, rows.first[place]! + region));
  const latencies = latenciesOf(all);
  const { name, parent } = record.structure.regions[region]!;
  return new Map(
    all.map(({ site, probedMs: byProbes = null }, i) => {
      const { id } = rows.sites.sites[site]!.pop;
      const estimate = byProbes === null ? "distance" : "probes";
      const latencyBy =
        clientLatency(core, record.structure.policy.map, name, id, parent)?.by ?? estimate;
      return [id, { latencyMs: Math.round(10 * latencies[i]!) / 10, latencyBy }];
    }),
  );
}

/** Gives how full the site of a group is, for `azimuth explain`. */
export function createFullness(core: SteeringCore) {
  const { balance } = core.planned;
  if (balance === null) return () => ({});
  const { rows, demand } = balance;
  const input = inputOf(core, core.planned, [...core.policies.values()]);
  const { load, capacity, limitedBy } = withDoubts(siteLoads(input, rows), demand.trust);
  return (group: number) => {
    const site = rows.sites.ofGroup[group]!;
    const [ratio, resource] = [load[site]! / capacity[site]!, limitedBy[site]];
    if (!Number.isFinite(ratio) || !Number.isFinite(capacity[site])) return {};
    const doubted = demand.trust[site]!.cause !== null;
    const fullRatio = Math.round(100 * ratio) / 100;
    return { fullRatio, ...(resource && { resource }), ...(doubted && { doubted }) };
  };
}

/** What each machine's load allows; looked at together with the reports of all. */
export function reliefOf(core: SteeringCore, now: number): Uint8Array | null {
  const { loads, planned } = core;
  if (loads.size === 0) return null;
  const { relief, balance, groups, endpoints } = planned;
  if (relief !== null && balance !== null && !isDue(core, balance, now)) return relief;
  const shared = sharedRelief(core, endpoints);
  return shared ?? relieve(groups, endpoints, loads, relief, silentLoads(core, planned));
}

/** That of the server which estimates for the cluster; null without one. */
export function sharedRelief(
  core: SteeringCore,
  { endpoints, at }: EndpointIndex,
): Uint8Array | null {
  if (core.sharedEstimate === null) return null;
  const relief = new Uint8Array(endpoints.length).fill(RAMP_STEPS);
  for (const [id, steps] of core.sharedEstimate.relief) if (at.has(id)) relief[at.get(id)!] = steps;
  return relief;
}

/** The last reports of endpoints that serve, and whose load is not known any more. */
export function silentLoads(
  { loads, loadTable }: SteeringCore,
  { endpoints, verdicts }: Pick<PlannedWith, "endpoints" | "verdicts">,
): ReadonlyMap<string, EndpointLoad> {
  const isUp = (id: string): boolean =>
    ways[verdicts[endpoints.at.get(id) ?? -1]?.status ?? "down"] === ways.up;
  return new Map([...loadTable.lastFacts].filter(([id]) => !loads.has(id) && isUp(id)));
}

/** Key of a score of `SteeringCore.scores`. */
export function scoreKey(policy: string, region: string, pool: string, pop: string): string {
  return `${policy}\n${region}\n${pool}\n${pop}`;
}
