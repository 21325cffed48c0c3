// SPDX-License-Identifier: Apache-2.0
/** Follows the clients of each region from the steering before a change to that after it. */
import { sameValue } from "../../base/same-value.ts";
import { compileMap } from "../../compile/map.ts";
import type { Impact } from "../../control/documents.ts";
import { roundRate } from "../../control/traffic.ts";
import { distanceKm } from "../../geo/distance.ts";
import type { Region } from "../../geo/types.ts";
import { isBranch, policyOfBranch } from "../../resource/shares.ts";
import type { DesiredState } from "../../resource/types.ts";
import type { LearnedBalance } from "../../steer/learned.ts";
import { regionsOfPolicy } from "../../steer/site-region.ts";
import { type Clients, estimateLoads, type Flow } from "./demand.ts";
import type { Handover, ImpactJob } from "./job.ts";
import { movesOf } from "./moves.ts";
import { receiversOf } from "./receivers.ts";
import { add, type Scene, sceneOf } from "./scene.ts";

export function predict(job: ImpactJob): Impact {
  const { versions, server } = job;
  const oldMaps = mapsOf(job.maps, versions[0].state, versions[0].state);
  const newMaps = mapsOf(oldMaps, versions[0].state, versions[1].state);
  const regions = [regionsOf(versions[0].state, oldMaps), regionsOf(versions[1].state, newMaps)];
  const before = sceneOf(job, versions[0], oldMaps, learnedOf(job, [], regions[0]!, regions[0]!));
  const learned = learnedOf(job, job.handovers, regions[0]!, regions[1]!);
  const after = sceneOf(job, versions[1], newMaps, learned);
  const { clients, background } = estimateLoads(job, before);
  const flows = job.handovers.flatMap((one) => flowsOf(one, clients, before, after));
  const all = flows.reduce((sum, { rate }) => sum + rate, 0);
  const shown = (rate: number): number | null => (all === 0 ? null : roundRate(rate));
  return {
    server,
    queriesPerSecond: shown(all),
    ...movesOf(flows, shown),
    ...receiversOf({ job, scenes: [before, after], flows, background, shown }),
    notes: [...job.notes, ...notesOn(job, flows)],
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

function regionsOf({ policies }: DesiredState, maps: ImpactJob["maps"]): PolicyRegions {
  return new Map(policies.map((one) => [one.id, regionsOfPolicy(one, maps.get(one.map)!.regions)]));
}

/** The demand goes with the clients. It has no shares, so that `moveMaxRatio` holds nobody back. */
function learnedOf(
  job: ImpactJob,
  handovers: readonly Handover[],
  before: PolicyRegions,
  after: PolicyRegions,
): LearnedBalance {
  const byPolicy = Map.groupBy(handovers, ({ from }) => from);
  const sums = new Map<string, Map<string, number>>();
  for (const [id, asked] of job.asked) {
    const from = policyOfBranch(id);
    for (const { to, part } of byPolicy.get(from) ?? [{ to: from, part: 1 }]) {
      const [old, next] = [before.get(from), after.get(to ?? "")];
      if (next === undefined || old?.length !== asked.length) continue;
      const policy = isBranch(id) && to === from ? id : to!;
      const own = sums.get(policy) ?? new Map<string, number>();
      sums.set(policy, own);
      const successor = createSuccessor(old, next);
      asked.forEach((one, region) => {
        if (one > 0) add(own, next[successor(region)]!.name, part * one);
      });
    }
  }
  const rows = [...sums].flatMap(([policy, own]) =>
    Array.from(own, ([region, asked]) => ({ policy, region, asked, shares: [] })),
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

function flowsOf(
  { from, to, part }: Handover,
  clients: ReadonlyMap<string, readonly Clients[]>,
  before: Scene,
  after: Scene,
): readonly Flow[] {
  const [old, next] = [before.policies.get(from)!, after.policies.get(to ?? "")];
  const successor = createSuccessor(old.regions, next?.regions ?? old.regions);
  return clients.get(from)!.map((own, region) => ({
    policy: own.policy,
    region: own.region,
    before: own.before,
    rate: part * own.rate,
    weight: part * own.weight,
    load: part * own.load,
    after: next?.outcome(successor(region)) ?? null,
  }));
}

function notesOn({ versions: [old, next] }: ImpactJob, flows: readonly Flow[]): readonly string[] {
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
    "Networks that get another region are not followed.": hasOtherMap,
    "Strategies keep their present scores.": next.state.policies.some(({ strategy }) => strategy),
    "IPv4 and IPv6 count as half of the queries each.": flows.some(
      ({ before, after }) => before.spread.isByFamily || after?.spread.isByFamily,
    ),
  };
  return Object.entries(notes).flatMap(([note, applies]) => (applies ? [note] : []));
}
