// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the report of `azimuth learning` for one policy. For each region it finds the fastest
 * measured POP, the latency gained against the POP that the map alone would choose, and the cost of
 * trials, which send a few clients to another POP to measure it.
 */

import { SLOW_MS } from "../../base/common/learning-text.ts";
import { TRIAL_BUCKETS } from "../../base/layout/limits.ts";
import type { LearnedRegion, Learning } from "../../state/documents/schema-learning.ts";
import { countNeededNetworks, type TrialProgress } from "../../steering/learn/comparisons.ts";
import { collectBalanceInput } from "../../steering/planning/balance.ts";
import { findLatencySource } from "../../steering/planning/client-latency.ts";
import type { PolicyRecord, SteeringCore } from "../../steering/planning/state.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import type { Balance } from "../../steering/rules/balance.ts";
import { findBalancedId } from "../../steering/rules/merged-lines.ts";
import { outlineAt } from "../../steering/rules/plan-vectors.ts";
import { isBalanced, isScored, listSiteCandidates } from "../../steering/rules/preferences.ts";
import { computeRowSiteLoads, resolveRow } from "../../steering/rules/rows.ts";
import { type Candidate, estimateLatencies, scorers } from "../../steering/rules/score.ts";

const round = (value: number, digits = 2): number => Number(value.toFixed(digits));

/**
 * Returns a function that builds the report for the id of a policy in force. Regions with the most
 * traffic come first.
 */
export function createLearningReporter(
  core: SteeringCore,
  traffic: Pick<Traffic, "byRegion">,
  progress: TrialProgress = {},
): (policy: string) => Learning {
  const { balance } = core.planned;
  // Null before the first balance, which is the solver's result. No region is reported then.
  const describeRegion = balance && createRegionDescriber(core, balance, progress);

  return (policy) => {
    const record = core.policies.get(policy)!;
    const { structure } = record;
    const weights = weighRegions(record, traffic.byRegion(policy));
    const regions = structure.regions
      .flatMap((_, region) => describeRegion?.(record, region, weights[region]!) ?? [])
      .sort((a, b) => b.trafficRatio - a.trafficRatio);
    const sumByTraffic = (read: (region: LearnedRegion) => number): number =>
      regions.reduce((total, region) => total + region.trafficRatio * read(region), 0);

    // The policy itself, and those that it names.
    const policies = [structure.policy, ...(structure.named ?? [])];
    const isInForce = policies.some(isScored);
    // In force, only the clients that really go to the fastest POP gain. A preview counts all of
    // them.
    const gainMs = sumByTraffic(
      ({ gainMs, movedRatio }) => (gainMs ?? 0) * (isInForce ? movedRatio : 1),
    );
    return {
      policy,
      learn: policies.find(({ learn }) => learn)?.learn ?? "off",
      isInForce,
      gainMs: round(gainMs),
      trialCostMs: round(sumByTraffic(({ trialCostMs }) => trialCostMs)),
      comparedRatio: round(sumByTraffic(({ gainMs }) => (gainMs === null ? 0 : 1))),
      popsWithoutAgent: listPopsWithoutAgent(core, record),
      regions,
    };
  };
}

/**
 * Returns each region's fraction of the queries, or of the addresses while there are no queries.
 */
function weighRegions({ structure }: PolicyRecord, rates: Float64Array | null): readonly number[] {
  const weights = rates?.some((rate) => rate > 0)
    ? [...rates]
    : structure.regions.map(({ addresses }) => addresses || 1);
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  return weights.map((weight) => weight / total);
}

function listPopsWithoutAgent({ measured }: SteeringCore, record: PolicyRecord): string[] {
  // The POPs whose agents report latencies. Without any agent, no POP is singled out.
  const reporting = measured.trials?.pops ?? [];
  if (reporting.length === 0) return [];

  return listPolicyPops(record).filter((pop) => !reporting.includes(pop));
}

export function listPolicyPops({ structure }: PolicyRecord): readonly string[] {
  const sections = structure.lines.flatMap(({ own }) => own);
  const pops = sections.flatMap(({ groups }) =>
    groups.flatMap((group) => structure.groups[group]!.pop?.id ?? []),
  );
  return [...new Set(pops)].sort();
}

/**
 * Judges a POP by its own latency. The usual estimate adds the delay of measured POPs to all
 * others, so one slow POP would make all seem slow.
 */
function isSlowSite(site: Candidate): boolean {
  return estimateLatencies([{ ...site, references: [] }])[0]! >= SLOW_MS;
}

/**
 * Returns a function that describes one region of a policy, or gives null if no measurement applies
 * to it. A "site" here is a POP in the solver's input. A "row" of the solver is one region of one
 * policy, and `shares` gives the part of its clients that each site gets.
 */
function createRegionDescriber(
  core: SteeringCore,
  { rows, shares }: Balance,
  progress: TrialProgress,
) {
  const input = collectBalanceInput(core, core.planned, [...core.policies.values()]);
  const loads = computeRowSiteLoads(input, rows);
  const policyIndexes = new Map(input.policies.map(({ structure }, i) => [structure.policy.id, i]));
  const findPop = ({ site }: Candidate): string => rows.sites.sites[site]!.pop.id;

  return (record: PolicyRecord, region: number, trafficRatio: number): LearnedRegion | null => {
    const { policy, regions, lineOf } = record.structure;
    const { name, parent = name } = regions[region]!;
    // The region or its parent must have latencies for at least 1 POP.
    if (![name, parent].some((place) => findLatencySource(core, policy.map, place, 1))) return null;

    // A region with shares is skipped below: its branches are reported as policies of their own.
    const { entries, branches, trials = [], by = policy } = outlineAt(record.rows, region);
    // The options that count are those of the policy that names the pool (`by`), not those of an
    // enclosing one.
    if (policy.learn !== undefined && !isBalanced(by)) return null;

    const policyIndex = policyIndexes.get(findBalancedId(rows.merging, policy.id, lineOf[region]!));
    if (policyIndex === undefined || entries.length === 0 || branches !== undefined) return null;

    const row = rows.first[policyIndex]! + region;
    const sites = listSiteCandidates(input, rows, loads, resolveRow(input, rows, row));
    if (sites.every(({ rttMs }) => rttMs === null)) return null;

    // `sites[0]` is the POP that the map prefers. `served` (the first choice of the plan), `tried`
    // (the POP on trial) and `best` (the fastest) are indexes into `sites`. The first two are -1 if
    // there is no such site.
    const [ms, scores] = [estimateLatencies(sites), scorers.rtt(sites)];
    const [served, tried] = [entries[0], trials[0]].map((entry) =>
      sites.findIndex(({ site }) => site === rows.sites.ofGroup[entry?.group ?? -1]),
    ) as [number, number];
    const best = scores.indexOf(Math.max(...scores));

    const comparedCount = sites.filter(({ rttMs }) => rttMs !== null).length;
    // A gain is shown only if the map's POP and the fastest one are measured, and at least two POPs
    // in all.
    const isCompared = comparedCount > 1 && sites[0]!.rttMs !== null && sites[best]!.rttMs !== null;
    const shareAtBest = shares[row]!.find(({ group }) => group === sites[best]!.site)?.part ?? 0;

    const detourMs = tried < 0 || served < 0 ? 0 : ms[tried]! - ms[served]!;
    const triedPop = tried < 0 ? null : findPop(sites[tried]!);
    const triedNetworks =
      triedPop === null ? null : (progress[`${policy.map} ${name} ${triedPop}`] ?? 0);

    return {
      region: name,
      trafficRatio: round(trafficRatio, 5),
      mapPop: findPop(sites[0]!),
      bestPop: findPop(sites[best]!),
      bestMs: round(ms[best]!),
      gainMs: isCompared ? round(ms[0]! - ms[best]!) : null,
      movedRatio: best === 0 ? 0 : round(shareAtBest),
      triedPop,
      triedNetworks,
      neededNetworks: triedNetworks === null ? null : countNeededNetworks(triedNetworks),
      /** Each entry of `trials` takes one of TRIAL_BUCKETS parts of the region's clients. */
      trialCostMs: round((detourMs * trials.length) / TRIAL_BUCKETS),
      isSlow: sites.every(isSlowSite),
    };
  };
}
