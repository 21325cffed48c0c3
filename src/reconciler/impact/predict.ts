// SPDX-License-Identifier: Apache-2.0
/**
 * Predicts the impact of a change on traffic. It plans the steering before and after the change
 * (two "scenes"), and follows the clients of each region from their old endpoints to their new
 * ones. A "handover" says which policy the clients of an old policy get. "Demand" is the load of
 * each region, as estimated by load sharing, which balances POPs by their reported load.
 */

import { resolveProbeChoice } from "../../base/common/probe.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Impact } from "../../state/documents/documents.ts";
import { roundRate } from "../../steering/planning/traffic.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { compileMap } from "../compile/map.ts";
import type { Handover } from "./change.ts";
import { type Clients, estimateLoads } from "./demand.ts";
import type { ImpactJob } from "./job.ts";
import { findClientMovement } from "./movement.ts";
import { Moves } from "./moves.ts";
import { reportReceivers } from "./receivers.ts";
import { planScene, type Scene } from "./scene.ts";
import { type Amount, addAmount, NOWHERE } from "./spread.ts";
import { collectPolicyRegions, findSuccessors, transferDemand } from "./successors.ts";

const NO_HANDOVERS: readonly Handover[] = [];

export function predictImpact(job: ImpactJob): Impact {
  const { versions, server } = job;
  const [old, next] = versions;
  const oldMaps = prepareMaps(job.maps, old.state, old.state);
  const newMaps = prepareMaps(oldMaps, old.state, next.state);

  const oldRegions = collectPolicyRegions(old.state, oldMaps);
  const demandBefore = transferDemand(job, NO_HANDOVERS, oldRegions, old.state, oldMaps);
  const before = planScene(job, old, oldMaps, demandBefore);
  const demandAfter = transferDemand(job, job.handovers, oldRegions, next.state, newMaps);
  const after = planScene(job, next, newMaps, demandAfter, before);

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
      formatRate,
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
