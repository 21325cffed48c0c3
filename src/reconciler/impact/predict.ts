// SPDX-License-Identifier: Apache-2.0
/**
 * Predicts the impact of a change on traffic. It plans the steering before and after the change
 * (two "scenes"), and follows the clients of each region from their old endpoints to their new
 * ones. A "handover" says which policy the clients of an old policy get. "Demand" is the load of
 * each region, as estimated by load sharing, which balances POPs by their reported load.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Impact } from "../../state/documents/documents.ts";
import { distanceKm } from "../../steering/geo/distance.ts";
import type { Region } from "../../steering/geo/types.ts";
import { roundRate } from "../../steering/planning/traffic.ts";
import { describeRules, isLargeConfiguration } from "../../steering/resource/equal-policies.ts";
import { isBranch, policyOfBranch } from "../../steering/resource/shares.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { LearnedBalance } from "../../steering/rules/learned.ts";
import { listPolicyRegions } from "../../steering/rules/site-region.ts";
import { compileMap } from "../compile/map.ts";
import { type Clients, estimateLoads } from "./demand.ts";
import type { Handover, ImpactJob } from "./job.ts";
import { findClientMovement, Moves } from "./moves.ts";
import { reportReceivers } from "./receivers.ts";
import { planScene, type Scene } from "./scene.ts";
import { type Amount, addAmount, NOWHERE } from "./spread.ts";

export function predictImpact(job: ImpactJob): Impact {
  const { versions, server } = job;
  // `versions[0]` is the steering before the change, and `versions[1]` after it.
  const oldMaps = prepareMaps(job.maps, versions[0].state, versions[0].state);
  const newMaps = prepareMaps(oldMaps, versions[0].state, versions[1].state);

  const oldRegions = collectPolicyRegions(versions[0].state, oldMaps);
  // No handovers are passed, so the demand stays with its present policies.
  const before = planScene(
    job,
    versions[0],
    oldMaps,
    transferDemand(job, [], oldRegions, versions[0].state, oldMaps),
  );
  const demandAfter = transferDemand(job, job.handovers, oldRegions, versions[1].state, newMaps);
  const after = planScene(job, versions[1], newMaps, demandAfter, before);

  // `background` is the load of sites to which no client is steered.
  const { findClients, background } = estimateLoads(job, before);
  const totals: ClientTotals = { moves: new Moves(), rate: 0, isByFamily: false };
  for (const [policy, handovers] of Map.groupBy(job.handovers, ({ from }) => from)) {
    const clients = findClients(policy);
    for (const handover of handovers) followClients(totals, handover, clients, [before, after]);
    totals.moves.endPolicy();
  }

  const totalRate = totals.rate;
  const formatRate = (rate: number): number | null => (totalRate === 0 ? null : roundRate(rate));
  return {
    server,
    queriesPerSecond: formatRate(totalRate),
    ...totals.moves.report(formatRate),
    ...reportReceivers({
      job,
      scenes: [before, after],
      hasQueries: totalRate > 0,
      background,
      shown: formatRate,
    }),
    notes: [...job.notes, ...listAssumptions(job, totals)],
  };
}

/**
 * Returns the maps that the policies of `next` use. It takes an unchanged map from `known`, the
 * maps of `old`, and compiles the others.
 */
function prepareMaps(known: ImpactJob["maps"], old: DesiredState, next: DesiredState) {
  const listPopLocations = ({ pops }: DesiredState) =>
    pops.map(({ id, latitude, longitude, country }) => [id, latitude, longitude, country]);
  const hasSamePops = sameValue(listPopLocations(old), listPopLocations(next));

  const used = next.maps.filter(({ id }) => next.policies.some(({ map }) => map === id));
  return new Map(
    used.map((map) => {
      const isSame = hasSamePops && old.maps.some((oldMap) => sameValue(oldMap, map));
      if (isSame && known.has(map.id)) return [map.id, known.get(map.id)!];

      const { built, regions, latencies } = compileMap({ map, pops: next.pops });
      if (built === null) throw new Error(`the map ${map.id} cannot be built`);

      const keyed = latencies.map(
        ({ region, pop, ms }) => [`${regions[region]!.name} ${pop}`, ms] as const,
      );
      return [map.id, { regions, latencies: new Map(keyed) }];
    }),
  );
}

type PolicyRegions = ReadonlyMap<string, readonly Region[]>;

function collectPolicyRegions(
  { policies }: Pick<DesiredState, "policies">,
  maps: ImpactJob["maps"],
): PolicyRegions {
  return new Map(
    policies.map((policy) => [policy.id, listPolicyRegions(policy, maps.get(policy.map)!.regions)]),
  );
}

/**
 * Maps each policy id to that of the first policy with equal rules. Load sharing merges equal
 * policies if there are many, so the first can carry the demand of all. Policies with `skip` or
 * `strategy` are left out.
 */
function findFirstEqual(policies: DesiredState["policies"]): ReadonlyMap<string, string> {
  const groups = Map.groupBy(
    policies.filter(({ skip, strategy }) => !skip && !strategy),
    describeRules,
  );
  return new Map(
    groups.values().flatMap((equal) => equal.map(({ id }) => [id, equal[0]!.id] as const)),
  );
}

/**
 * Builds the state that load sharing starts from. The estimated load (`job.asked`) follows the
 * clients to their new policy and region. The state does not say how regions are divided at present
 * (`shares` is empty), so that `moveMaxRatio`, the limit of one step, does not limit the predicted
 * move.
 */
function transferDemand(
  job: ImpactJob,
  handovers: readonly Handover[],
  oldRegions: PolicyRegions,
  { policies }: DesiredState,
  maps: ImpactJob["maps"],
): LearnedBalance {
  const newRegions = collectPolicyRegions({ policies }, maps);
  // Only a large configuration has its equal policies merged.
  const firstEqual = findFirstEqual(
    isLargeConfiguration([...job.asked.values()], ({ length }) => length) ? policies : [],
  );

  const byPolicy = Map.groupBy(handovers, ({ from }) => from);
  const sums = new Map<string, Float64Array>();
  // `id` is a policy, or a "branch": one share of a policy that divides its clients. A policy
  // without handovers keeps its load.
  for (const [id, estimatedLoads] of job.asked) {
    const from = policyOfBranch(id);
    for (const { to, part } of byPolicy.get(from) ?? [{ to: from, part: 1 }]) {
      const [old, next] = [oldRegions.get(from), newRegions.get(to ?? "")];
      // The load is dropped if its clients have no policy afterwards, or the estimates do not fit
      // the old regions.
      if (next === undefined || old?.length !== estimatedLoads.length) continue;

      // A branch keeps its own load while its clients keep their policy. Otherwise the load goes to
      // the new policy as a whole.
      const policy = isBranch(id) && to === from ? id : to!;
      const regionLoads = getOrCompute(
        sums,
        firstEqual.get(policy) ?? policy,
        () => new Float64Array(next.length),
      );
      // The successor of an old region is the new region that gets its clients.
      findSuccessors(old)(next).forEach((successor, region) => {
        regionLoads[successor]! += part * estimatedLoads[region]!;
      });
    }
  }

  const rows = [...sums].flatMap(([policy, regionLoads]) =>
    newRegions
      .get(policyOfBranch(policy))!
      .flatMap(({ name: region }, i) =>
        regionLoads[i]! > 0 ? { policy, region, asked: regionLoads[i]!, shares: [] } : [],
      ),
  );
  return { sites: job.trims, rows };
}

/**
 * Returns a function from the index of an old region to that of the new region with its clients:
 * the region of the same name, or else the nearest.
 */
function createSuccessorFinder(old: readonly Region[], next: readonly Region[]) {
  if (old === next) return (region: number) => region;

  const byName = new Map(next.map(({ name }, i) => [name, i]));
  const findNearest = ({ latitude, longitude }: Region): number => {
    // A region without coordinates goes to the region `default`.
    let [best, bestKm] = [byName.get("default") ?? 0, Number.POSITIVE_INFINITY];
    next.forEach((candidate, i) => {
      if (latitude === null || candidate.latitude === null) return;
      const km = distanceKm(latitude, longitude!, candidate.latitude, candidate.longitude!);
      if (km < bestKm) [best, bestKm] = [i, km];
    });
    return best;
  };

  return (region: number) => byName.get(old[region]!.name) ?? findNearest(old[region]!);
}

/**
 * Returns the successor of each old region. It is cached, because thousands of policies share their
 * lists of regions.
 */
const findSuccessors = remembered((old: readonly Region[]) =>
  remembered((next: readonly Region[]) =>
    Uint32Array.from(old.keys(), createSuccessorFinder(old, next)),
  ),
);

/** The totals over the clients that were followed so far. */
interface ClientTotals {
  readonly moves: Moves;
  rate: number;
  /** Some plan sends IPv4 and IPv6 clients to different sites. */
  isByFamily: boolean;
}

/**
 * Adds the clients of a handover to the moves, and to `received` of the outlets (sets of endpoints)
 * that they reach in both scenes. It allocates nothing for a region that does not move.
 */
function followClients(
  totals: ClientTotals,
  { from, to, part }: Handover,
  clients: Clients,
  [before, after]: readonly [Scene, Scene],
): void {
  const { regions } = before.policies.get(from)!.structure;
  const newStructure = after.policies.get(to ?? "")?.structure;
  const successors = findSuccessors(regions)(newStructure?.regions ?? regions);
  const newOutcomes = newStructure && after.listOutcomes(newStructure.policy.id);
  const amount: Amount = { rate: 0, weight: 0, load: 0 };

  before.listOutcomes(from).forEach((old, region) => {
    const next = newOutcomes?.[successors[region]!] ?? null;
    const spread = next?.spread ?? NOWHERE;
    amount.rate = part * clients.rate[region]!;
    amount.weight = part * clients.weight[region]!;
    amount.load = part * clients.load[region]!;

    // Each scene has its own outlets, so the two loops fill different sums.
    for (const share of old.spread.outlets) addAmount(share.outlet.received, amount, share.part);
    for (const share of spread.outlets) addAmount(share.outlet.received, amount, share.part);
    totals.rate += amount.rate;
    totals.isByFamily ||= old.spread.isByFamily || spread.isByFamily;

    const movement = findClientMovement(old, next);
    if (movement !== null) totals.moves.add(from, regions[region]!.name, movement, amount);
  });
}

/** Returns a note for each simplification that affects this prediction. */
function listAssumptions(
  { versions: [old, next] }: ImpactJob,
  { isByFamily }: ClientTotals,
): readonly string[] {
  const hasUnprobedEndpoints = next.state.pools.some(
    ({ id, probes, endpoints }) =>
      probes.length > 0 && endpoints.some((endpoint) => !next.judged.has(`${id}/${endpoint.id}`)),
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
