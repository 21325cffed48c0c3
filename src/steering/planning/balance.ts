// SPDX-License-Identifier: Apache-2.0
/**
 * Connects load sharing (src/steering/rules/balance.ts) to the state of planning: decides when the
 * balance is computed again, collects its inputs, and reads it for `azimuth explain`.
 */
import { RAMP_STEPS } from "../../base/layout/limits.ts";
import type { ScorerName } from "../resource/types.ts";
import { type Balance, balanceClients, balanceStepMs } from "../rules/balance.ts";
import { raiseDoubtedLoads } from "../rules/doubt.ts";
import type { EndpointIndex } from "../rules/endpoints.ts";
import { findBalancedId, listBalancedPolicies, mergeLines } from "../rules/merged-lines.ts";
import { findPlanAt } from "../rules/plan-vectors.ts";
import { findBalancedPolicies, listSiteCandidates } from "../rules/preferences.ts";
import { computeReliefSteps } from "../rules/relief.ts";
import { type BalanceInput, computeRowSiteLoads, resolveRow } from "../rules/rows.ts";
import { estimateLatencies } from "../rules/score.ts";
import type { EndpointLoad } from "../rules/sites.ts";
import { ways } from "../rules/ways.ts";
import { createQueryCounts } from "./answers.ts";
import { findClientLatency, listMeasuredPops } from "./client-latency.ts";
import { findEarlierBalance } from "./learned.ts";
import { findProbedMs, listProbeLatencies } from "./probe-latencies.ts";
import type { PlannedWith, PolicyRecord, SteeringCore } from "./state.ts";

/**
 * Returns the balance for the plans of `records`. It is computed again when reports are due, and at
 * once when plans or strengths have changed.
 */
export function updateBalance(
  core: SteeringCore,
  next: PlannedWith,
  records: readonly PolicyRecord[],
  now: number,
): Balance | null {
  // Before the first plans, an empty balance would replace the one saved before the restart.
  if (records.length === 0) return null;

  const { planned } = core;
  const before = planned.balance;
  if (before !== null && isCurrent(core, before, next, records, now)) return before;

  // Once this server has a balance of its own, the one from before the restart is dropped.
  if (before !== null) core.earlierBalance = null;
  // By policy: whether load or scores affect it.
  const concerned = findBalancedPolicies({
    policies: records,
    index: next.endpoints,
    loads: core.loads,
  });
  if (core.loads.size === 0 && !concerned.includes(true)) return null;

  const merging = mergeLines(records, concerned, next.endpoints, before?.rows.merging);
  const input = collectBalanceInput(core, next, records, merging);
  return balanceClients(input, before, now, findEarlierBalance(core, now), findSharedBalance(core));
}

/** Whether `updateBalance` would keep this balance for the plans in force. */
export function isBalanceCurrent(core: SteeringCore, balance: Balance, now: number): boolean {
  return core.planned.strengths === balance.strengths && !isDue(core, balance, now);
}

function findSharedBalance({ sharedEstimate }: SteeringCore): Balance["shared"] {
  return sharedEstimate?.balance ?? null;
}

/**
 * Whether reports are due. Changes of health and endpoints make a new balance at any time, and must
 * not postpone them.
 */
function isDue(core: SteeringCore, balance: Balance, now: number): boolean {
  const { shared, movedAt, observedAt, rowCount } = balance;
  // `shared` is the estimate that was taken from another server. With one, reports are not read
  // here, so the last evaluation counts. A new estimate is due at once.
  const since = shared === null ? observedAt : movedAt;
  return shared !== findSharedBalance(core) || now - since >= balanceStepMs(rowCount);
}

/**
 * Up to this many rows, each change of health computes the balance again. With more, that waits
 * until reports are due.
 */
const QUICK_ROWS_MAX = 20_000;

/**
 * Whether the balance `before` can stay. Never if reports are due. Otherwise a large one stays
 * while the structures are the same, and a small one while the strengths and plans are.
 */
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

  const hasSameStructures = records.every(({ structure }, i) => structure === structures[i]);
  if (rowCount > QUICK_ROWS_MAX && hasSameStructures) return true;
  return (
    strengths === before.strengths &&
    records.every(({ structure, plans }) => core.policies.get(structure.policy.id)?.plans === plans)
  );
}

/** Collects the inputs of load sharing. */
export function collectBalanceInput(
  core: SteeringCore,
  { endpoints: index, groups, strengths, balance }: PlannedWith,
  records: readonly PolicyRecord[],
  merging = balance?.rows.merging ?? null,
): BalanceInput {
  const policies = listBalancedPolicies(merging, records);
  const { loads } = core;
  const { lastFacts: lastLoads, trends } = core.loadTable;
  const latency: BalanceInput["latency"] = (...names) =>
    findClientLatency(core, ...names)?.ms ?? null;
  const { trials } = core.measured;
  const servers = listProbeLatencies(core);
  const probed: BalanceInput["probed"] = ({ location }, pop) =>
    servers.length === 0 ? null : findProbedMs(servers, location, pop);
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
const LATENCY_SCORERS = new Set<ScorerName>(["rtt", "health-latency", "geo-latency-inverse"]);

/** By POP: the latencies that a policy compares for a region, and the source of each. */
export function listComparedLatencies(
  core: SteeringCore,
  policy: string,
  region: number,
): ReadonlyMap<string, { readonly latencyMs: number; readonly latencyBy: string }> {
  const { balance } = core.planned;
  const record = core.policies.get(policy);
  const plan = findPlanAt(record?.plans, region);
  if (balance === null || record === undefined || plan === undefined) return new Map();
  const { scorer, strategy } = plan.by ?? record.structure.policy;
  if (strategy !== undefined || !LATENCY_SCORERS.has(scorer ?? "distance")) return new Map();

  const { rows } = balance;
  const input = collectBalanceInput(core, core.planned, [...core.policies.values()]);
  const loads = computeRowSiteLoads(input, rows);
  // If the region's line is merged with those of other policies, its row belongs to their stand-in.
  const owner = findBalancedId(rows.merging, policy, record.structure.lineOf[region]!);
  const policyIndex = input.policies.findIndex(({ structure }) => structure.policy.id === owner);
  if (policyIndex < 0) return new Map();

  const candidates = listSiteCandidates(
    input,
    rows,
    loads,
    resolveRow(input, rows, rows.first[policyIndex]! + region),
  );
  const latencies = estimateLatencies(candidates);
  const { name, parent } = record.structure.regions[region]!;
  return new Map(
    candidates.map(({ site, probedMs: byProbes = null }, i) => {
      const { id } = rows.sites.sites[site]!.pop;
      const estimate = byProbes === null ? "distance" : "probes";
      const latencyBy =
        findClientLatency(core, record.structure.policy.map, name, id, parent)?.by ?? estimate;
      return [id, { latencyMs: Math.round(10 * latencies[i]!) / 10, latencyBy }];
    }),
  );
}

/** Returns a function that describes how full the site of a group is, for `azimuth explain`. */
export function createFullnessReader(core: SteeringCore) {
  const { balance } = core.planned;
  if (balance === null) return () => ({});

  const { rows, demand } = balance;
  const input = collectBalanceInput(core, core.planned, [...core.policies.values()]);
  const { load, capacity, limitedBy } = raiseDoubtedLoads(
    computeRowSiteLoads(input, rows),
    demand.trust,
  );
  return (group: number) => {
    const site = rows.sites.ofGroup[group]!;
    const [ratio, resource] = [load[site]! / capacity[site]!, limitedBy[site]];
    // Nothing is shown if the load or the capacity is unknown, or the group has no site (-1).
    if (!Number.isFinite(ratio) || !Number.isFinite(capacity[site])) return {};

    const doubted = demand.trust[site]!.cause !== null;
    const fullRatio = Math.round(100 * ratio) / 100;
    return { fullRatio, ...(resource && { resource }), ...(doubted && { doubted }) };
  };
}

/**
 * By endpoint: the steps of its weight that its load allows (relief.ts), where RAMP_STEPS is all of
 * it. Null without load reports. It is computed again when reports are due.
 */
export function updateRelief(core: SteeringCore, now: number): Uint8Array | null {
  const { loads, planned } = core;
  if (loads.size === 0) return null;
  const { relief, balance, groups, endpoints } = planned;
  if (relief !== null && balance !== null && !isDue(core, balance, now)) return relief;
  const shared = findSharedRelief(core, endpoints);
  return (
    shared ?? computeReliefSteps(groups, endpoints, loads, relief, listSilentLoads(core, planned))
  );
}

/** The relief from the server that estimates for the cluster. Null if there is none. */
export function findSharedRelief(
  core: SteeringCore,
  { endpoints, at }: EndpointIndex,
): Uint8Array | null {
  if (core.sharedEstimate === null) return null;
  const relief = new Uint8Array(endpoints.length).fill(RAMP_STEPS);
  for (const [id, steps] of core.sharedEstimate.relief) if (at.has(id)) relief[at.get(id)!] = steps;
  return relief;
}

/** The last reports of endpoints that still serve but whose load is no longer known. */
export function listSilentLoads(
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
