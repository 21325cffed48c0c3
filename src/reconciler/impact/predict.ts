// SPDX-License-Identifier: Apache-2.0
/**
 * Predicts the impact of a change on traffic. It plans the steering before and after the change, and follows the clients
 * of each region from their old endpoints to their new ones. Both versions begin with the plans in force, so only what
 * the change touches is planned and compared.
 */

import { resolveProbeChoice } from "../../base/common/probe.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Impact } from "../../state/documents/documents.ts";
import { Comparer, listAllRegions, type Pair } from "../../steering/planning/moves/compare.ts";
import {
  createScenes,
  type Scene,
  selectBalancedPlans,
  selectUnbalancedPlans,
} from "../../steering/planning/moves/scene.ts";
import type { Choice } from "../../steering/planning/moves/spread.ts";
import type { PlanSet } from "../../steering/planning/state.ts";
import { roundRate } from "../../steering/planning/traffic.ts";
import { isScored } from "../../steering/rules/preferences.ts";
import type { Handover } from "./change.ts";
import { type Amount, addAmount, type Clients, estimateLoads } from "./demand.ts";
import type { ImpactJob } from "./job.ts";
import { type Cause, findMovement, hasSameSites } from "./movement.ts";
import { Moves } from "./moves.ts";
import { planVersion } from "./plan-version.ts";
import { reportReceivers } from "./receivers.ts";
import { collectPolicyRegions, findSuccessors, transferDemand } from "./successors.ts";

export function predictImpact(job: ImpactJob): Impact {
  const sets = planVersions(job);
  const [before, after, ...unbalanced] = createScenes([
    selectBalancedPlans(sets[0]),
    selectBalancedPlans(sets[1]),
    selectUnbalancedPlans(sets[0]),
    selectUnbalancedPlans(sets[1]),
  ]);
  const comparer = new Comparer([before, after]);
  const isBalanced = sets.some(({ planned }) => planned.balance !== null);
  const { findClients, isMeasured, background } = estimateLoads(job, before, sets[0].planned);

  const totals: ClientTotals = {
    moves: new Moves(),
    received: [new Map(), new Map()],
    rate: 0,
    isByFamily: false,
  };
  for (const [policy, handovers] of Map.groupBy(job.handovers, ({ from }) => from)) {
    if (!isMeasured(policy) && handovers.every((handover) => isUnaffected(comparer, handover)))
      continue;

    const clients = findClients(policy);
    for (const handover of handovers)
      followClients(totals, handover, clients, comparer, isBalanced ? unbalanced : null);
    totals.moves.endPolicy();
  }

  const formatRate = (rate: number): number | null => (totals.rate === 0 ? null : roundRate(rate));
  return {
    server: job.server,
    queriesPerSecond: formatRate(totals.rate),
    ...totals.moves.report(formatRate),
    ...reportReceivers({
      job,
      planned: [sets[0].planned, sets[1].planned],
      received: totals.received,
      hasQueries: totals.rate > 0,
      background,
      formatRate,
    }),
    notes: [...job.notes, ...listAssumptions(job, totals)],
  };
}

function planVersions(job: ImpactJob): Pair<PlanSet> {
  const oldRegions = collectPolicyRegions(job.versions[0].state, job.maps[0]);
  const plan = (side: 0 | 1, handovers: readonly Handover[], earlier: PlanSet): PlanSet => {
    const [version, maps] = [job.versions[side], job.maps[side]];
    const demand = transferDemand(job, handovers, oldRegions, version.state, maps);
    return planVersion(version, { ...job, maps, demand, earlier });
  };

  // Without handovers, each policy keeps its own load.
  const before = plan(0, [], job.earlier);
  return [before, plan(1, job.handovers, before)];
}

function isUnaffected(comparer: Comparer, { from, to }: Handover): boolean {
  if (from !== to) return false;

  const [old, next] = comparer.scenes.map((scene) => scene.find(from).structure.regions);
  return old === next && comparer.listChanges(from).length === 0;
}

/** The totals over the clients that were followed so far. */
interface ClientTotals {
  readonly moves: Moves;
  readonly received: Pair<Map<Choice, Amount>>;
  rate: number;
  /** Some plan sends IPv4 and IPv6 clients to different sites. */
  isByFamily: boolean;
}

/** `unbalanced` are the scenes without load sharing, or null if there is none. */
function followClients(
  totals: ClientTotals,
  { from, to, part }: Handover,
  { rate, weight, load }: Clients,
  comparer: Comparer,
  unbalanced: Pair<Scene> | null,
): void {
  const { regions } = comparer.scenes[0].find(from).structure;
  const newRegions = to === null ? regions : comparer.scenes[1].find(to).structure.regions;
  const successors = findSuccessors(regions)(newRegions);
  const findCause =
    unbalanced === null || to === null
      ? null
      : createCauseFinder(comparer.scenes, unbalanced, [from, to], successors);

  for (const cohort of comparer.follow([from, to], [listAllRegions(regions), successors])) {
    const { before, after, clients } = cohort;
    const sum: Amount = { rate: 0, weight: 0, load: 0 };
    const withoutCause = before === after ? null : findMovement(before, after, null);
    for (const region of clients) {
      sum.rate += part * rate[region]!;
      sum.weight += part * weight[region]!;
      sum.load += part * load[region]!;

      const cause = withoutCause && findCause?.(region);
      const movement = cause ? findMovement(before, after, cause) : withoutCause;
      if (movement === null) continue;
      const amount = { rate: part * rate[region]!, weight: part * weight[region]! };
      totals.moves.add(from, regions[region]!.name, movement, amount);
    }

    for (const share of before.spread.choices)
      addAmount(totals.received[0], share.choice, sum, share.part);
    for (const share of after.spread.choices)
      addAmount(totals.received[1], share.choice, sum, share.part);
    totals.rate += sum.rate;
    totals.isByFamily ||= before.spread.isByFamily || after.spread.isByFamily;
  }
}

/**
 * Returns a function that finds why the clients of an old region move: by load or scores if the unbalanced plans would keep
 * them at their sites. Null if load sharing has moved no client of these policies.
 */
function createCauseFinder(
  balanced: Pair<Scene>,
  unbalanced: Pair<Scene>,
  policies: Pair<string>,
  successors: Uint32Array,
): ((region: number) => Cause) | null {
  const moved = policies.flatMap((policy, i) => {
    const { structure, plans } = balanced[i]!.find(policy);
    return plans === unbalanced[i]!.find(policy).plans ? [] : structure;
  });
  if (moved.length === 0) return null;

  // `named` are the policies that one refers to.
  const hasScores = moved.some(({ policy, named = [] }) => [policy, ...named].some(isScored));
  const [old, next] = policies.map((policy, i) => unbalanced[i]!.listOutcomes(policy));
  const cause = hasScores ? "scores" : "load";
  return (region) => (hasSameSites(old![region]!, next![successors[region]!]!) ? cause : null);
}

/** Returns a note for each simplification that affects this prediction. */
function listAssumptions(
  { versions: [old, next] }: ImpactJob,
  { isByFamily }: ClientTotals,
): readonly string[] {
  const hasUnprobedEndpoints = next.state.pools.some((pool) =>
    pool.endpoints.some(
      (endpoint) =>
        !next.judged.has(`${pool.id}/${endpoint.id}`) &&
        resolveProbeChoice(pool, endpoint).probes.length > 0,
    ),
  );

  const newPolicies = new Map(next.state.policies.map((policy) => [policy.id, policy]));
  const hasOtherMap =
    old.state.maps.some((map) => !next.state.maps.some((newMap) => sameValue(newMap, map))) ||
    old.state.policies.some(({ id, map }) => (newPolicies.get(id)?.map ?? map) !== map);

  const notes = {
    "New and changed endpoints count as healthy.": hasUnprobedEndpoints,
    "Networks that the change puts into another region are not counted as moving.": hasOtherMap,
    "Strategies keep their present scores.": next.state.policies.some(({ strategy }) => strategy),
    "IPv4 and IPv6 count as half of the queries each.": isByFamily,
  };
  return Object.entries(notes).flatMap(([note, applies]) => (applies ? [note] : []));
}
