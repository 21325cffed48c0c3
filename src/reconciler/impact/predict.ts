// SPDX-License-Identifier: Apache-2.0
/** Follows the clients of each region from the steering before a change to that after it. */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Impact } from "../../state/documents/documents.ts";
import { distanceKm } from "../../steering/geo/distance.ts";
import type { Region } from "../../steering/geo/types.ts";
import { roundRate } from "../../steering/planning/traffic.ts";
import { describeRules, isLarge } from "../../steering/resource/equal-policies.ts";
import { isBranch, policyOfBranch } from "../../steering/resource/shares.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { LearnedBalance } from "../../steering/rules/learned.ts";
import { regionsOfPolicy } from "../../steering/rules/site-region.ts";
import { compileMap } from "../compile/map.ts";
import { type Clients, estimateLoads } from "./demand.ts";
import type { Handover, ImpactJob } from "./job.ts";
import { findWay, Moves } from "./moves.ts";
import { receiversOf } from "./receivers.ts";
import { type Scene, sceneOf } from "./scene.ts";
import { type Amount, addAmount, NOWHERE } from "./spread.ts";

export function predict(job: ImpactJob): Impact {
  const { versions, server } = job;
  const oldMaps = mapsOf(job.maps, versions[0].state, versions[0].state);
  const newMaps = mapsOf(oldMaps, versions[0].state, versions[1].state);
  const regions = regionsOf(versions[0].state, oldMaps);
  const before = sceneOf(
    job,
    versions[0],
    oldMaps,
    learnedOf(job, [], regions, versions[0].state, oldMaps),
  );
  const learned = learnedOf(job, job.handovers, regions, versions[1].state, newMaps);
  const after = sceneOf(job, versions[1], newMaps, learned, before);

  const { findClients, background } = estimateLoads(job, before);
  const followed: Followed = { moves: new Moves(), rate: 0, isByFamily: false };
  for (const [policy, handovers] of Map.groupBy(job.handovers, ({ from }) => from)) {
    const clients = findClients(policy);
    for (const handover of handovers) followClients(followed, handover, clients, [before, after]);
    followed.moves.endPolicy();
  }

  const all = followed.rate;
  const shown = (rate: number): number | null => (all === 0 ? null : roundRate(rate));
  return {
    server,
    queriesPerSecond: shown(all),
    ...followed.moves.report(shown),
    ...receiversOf({ job, scenes: [before, after], hasQueries: all > 0, background, shown }),
    notes: [...job.notes, ...notesOn(job, followed)],
  };
}

/** The maps that the policies of `next` use. `known`: those of `old`. */
function mapsOf(known: ImpactJob["maps"], old: DesiredState, next: DesiredState) {
  const placed = ({ pops }: DesiredState) =>
    pops.map(({ id, latitude, longitude, country }) => [id, latitude, longitude, country]);
  const hasSamePops = sameValue(placed(old), placed(next));
  const used = next.maps.filter(({ id }) => next.policies.some(({ map }) => map === id));
  return new Map(
    used.map((map) => {
      const isSame = hasSamePops && old.maps.some((one) => sameValue(one, map));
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

function regionsOf(
  { policies }: Pick<DesiredState, "policies">,
  maps: ImpactJob["maps"],
): PolicyRegions {
  return new Map(policies.map((one) => [one.id, regionsOfPolicy(one, maps.get(one.map)!.regions)]));
}

/** Load sharing merges the lines of many equal policies, so the first of them can carry the demand of all. */
function findFirstEqual(policies: DesiredState["policies"]): ReadonlyMap<string, string> {
  const groups = Map.groupBy(
    policies.filter(({ skip, strategy }) => !skip && !strategy),
    describeRules,
  );
  return new Map(
    groups.values().flatMap((equal) => equal.map(({ id }) => [id, equal[0]!.id] as const)),
  );
}

/** The demand goes with the clients. It has no shares, so that `moveMaxRatio` holds nobody back. */
function learnedOf(
  job: ImpactJob,
  handovers: readonly Handover[],
  before: PolicyRegions,
  { policies }: DesiredState,
  maps: ImpactJob["maps"],
): LearnedBalance {
  const after = regionsOf({ policies }, maps);
  const firstEqual = findFirstEqual(
    isLarge([...job.asked.values()], ({ length }) => length) ? policies : [],
  );
  const byPolicy = Map.groupBy(handovers, ({ from }) => from);
  const sums = new Map<string, Float64Array>();
  for (const [id, asked] of job.asked) {
    const from = policyOfBranch(id);
    for (const { to, part } of byPolicy.get(from) ?? [{ to: from, part: 1 }]) {
      const [old, next] = [before.get(from), after.get(to ?? "")];
      if (next === undefined || old?.length !== asked.length) continue;
      const policy = isBranch(id) && to === from ? id : to!;
      const own = getOrCompute(
        sums,
        firstEqual.get(policy) ?? policy,
        () => new Float64Array(next.length),
      );
      findSuccessors(old)(next).forEach((successor, region) => {
        own[successor]! += part * asked[region]!;
      });
    }
  }

  const rows = [...sums].flatMap(([policy, own]) =>
    after
      .get(policyOfBranch(policy))!
      .flatMap(({ name: region }, i) =>
        own[i]! > 0 ? { policy, region, asked: own[i]!, shares: [] } : [],
      ),
  );
  return { sites: job.trims, rows };
}

/** Gives the region that has the clients of an old one: that of the same name, or else the nearest. */
function createSuccessor(old: readonly Region[], next: readonly Region[]) {
  if (old === next) return (region: number) => region;
  const byName = new Map(next.map(({ name }, i) => [name, i]));
  const nearest = ({ latitude, longitude }: Region): number => {
    let [best, bestKm] = [byName.get("default") ?? 0, Number.POSITIVE_INFINITY];
    next.forEach((one, i) => {
      if (latitude === null || one.latitude === null) return;
      const km = distanceKm(latitude, longitude!, one.latitude, one.longitude!);
      if (km < bestKm) [best, bestKm] = [i, km];
    });
    return best;
  };
  return (region: number) => byName.get(old[region]!.name) ?? nearest(old[region]!);
}

/** By old and new regions. Thousands of policies have the same. */
const findSuccessors = remembered((old: readonly Region[]) =>
  remembered((next: readonly Region[]) => Uint32Array.from(old.keys(), createSuccessor(old, next))),
);

/** Of all clients so far. */
interface Followed {
  readonly moves: Moves;
  rate: number;
  isByFamily: boolean;
}

/** Adds them to the outlets of both scenes, and to the moves. A region that stays makes no object. */
function followClients(
  followed: Followed,
  { from, to, part }: Handover,
  clients: Clients,
  [before, after]: readonly [Scene, Scene],
): void {
  const { regions } = before.policies.get(from)!.structure;
  const heir = after.policies.get(to ?? "")?.structure;
  const successors = findSuccessors(regions)(heir?.regions ?? regions);
  const later = heir && after.listOutcomes(heir.policy.id);
  const amount: Amount = { rate: 0, weight: 0, load: 0 };

  before.listOutcomes(from).forEach((old, region) => {
    const next = later?.[successors[region]!] ?? null;
    const spread = next?.spread ?? NOWHERE;
    amount.rate = part * clients.rate[region]!;
    amount.weight = part * clients.weight[region]!;
    amount.load = part * clients.load[region]!;

    for (const own of old.spread.outlets) addAmount(own.outlet.received, amount, own.part);
    for (const own of spread.outlets) addAmount(own.outlet.received, amount, own.part);
    followed.rate += amount.rate;
    followed.isByFamily ||= old.spread.isByFamily || spread.isByFamily;

    const way = findWay(old, next);
    if (way !== null) followed.moves.add(from, regions[region]!.name, way, amount);
  });
}

function notesOn(
  { versions: [old, next] }: ImpactJob,
  { isByFamily }: Followed,
): readonly string[] {
  const hasNew = next.state.pools.some(
    ({ id, probes, endpoints }) =>
      probes.length > 0 && endpoints.some((one) => !next.judged.has(`${id}/${one.id}`)),
  );
  const policies = new Map(next.state.policies.map((one) => [one.id, one]));
  const hasOtherMap =
    old.state.maps.some((map) => !next.state.maps.some((one) => sameValue(one, map))) ||
    old.state.policies.some(({ id, map }) => (policies.get(id)?.map ?? map) !== map);
  const notes = {
    "New and changed endpoints count as healthy.": hasNew,
    "Networks that the change puts into another region are not counted as moving.": hasOtherMap,
    "Strategies keep their present scores.": next.state.policies.some(({ strategy }) => strategy),
    "IPv4 and IPv6 count as half of the queries each.": isByFamily,
  };
  return Object.entries(notes).flatMap(([note, applies]) => (applies ? [note] : []));
}
