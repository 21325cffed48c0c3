// SPDX-License-Identifier: Apache-2.0
/**
 * Copies all that a prediction needs out of the control core. The prediction plans every region twice,
 * and may have to compile a map, so it runs in a thread of its own.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { runOnce } from "../../runtime/threads/run-once.ts";
import type { Impact } from "../../state/documents/documents.ts";
import type { EndpointVerdict, ForcedState } from "../../steering/health/verdict.ts";
import { type Delays, delayVerdicts } from "../../steering/planning/delays.ts";
import { forcedTable } from "../../steering/planning/forced.ts";
import { listNewcomers } from "../../steering/planning/newcomers.ts";
import type { MapFacts } from "../../steering/planning/state.ts";
import { served } from "../../steering/planning/state.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import { judgeUnreached } from "../../steering/planning/unreached.ts";
import { innerPolicies } from "../../steering/resource/chain.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import { sampleNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { CoreView } from "../core/state.ts";

export type Change =
  | { readonly forced: readonly ForcedState[]; readonly delays: Delays }
  | {
      readonly states: readonly [before: DesiredState, after: DesiredState];
      /** By endpoint: what trial probes have found. Other new endpoints count as healthy. */
      readonly tried?: ReadonlyMap<string, EndpointVerdict>;
    };

/** The steering before the change, or after it. */
export interface Version {
  /** Without zones, and without what exists only for ALIAS records. */
  readonly state: DesiredState;
  readonly forced: readonly ForcedState[];
  /** By endpoint, without forced states. Those that are missing are new. */
  readonly judged: ReadonlyMap<string, EndpointVerdict>;
}

/** `part` of the clients of policy `from` have policy `to` afterwards; null: their name is not steered. */
export interface Handover {
  readonly from: string;
  readonly to: string | null;
  readonly part: number;
}

export interface ImpactJob {
  readonly server: string;
  readonly versions: readonly [before: Version, after: Version];
  readonly handovers: readonly Handover[];
  /** The maps in force. */
  readonly maps: ReadonlyMap<string, MapFacts>;
  readonly facts: Pick<CoreView, "loads" | "scores" | "measured" | "vantages" | "following">;
  readonly lastLoads: CoreView["loadTable"]["lastFacts"];
  readonly drains: readonly string[];
  /** In either version (src/steering/planning/newcomers.ts). */
  readonly newcomers: readonly string[];
  /** By policy and region: queries per second. Policies without queries are left out. */
  readonly rates: ReadonlyMap<string, Float64Array>;
  /** By policy or branch, and region: the load that load sharing attributes to it. */
  readonly asked: ReadonlyMap<string, Float64Array>;
  /** See `Demand.trim`. */
  readonly trims: readonly { readonly pool: string; readonly pop: string; readonly trim: number }[];
  readonly notes: readonly string[];
}

interface Present {
  readonly server: string;
  readonly traffic: Traffic;
  readonly now: number;
}

/** Null before the first plans. */
export function jobOf(core: CoreView, change: Change, present: Present): ImpactJob | null {
  if (core.policies.size === 0 && core.desired.policies.length > 0) return null;
  const { server, traffic, now } = present;
  const { loads, scores, measured, vantages, following } = core;
  const { balance, strengths } = core.planned;
  const rates = [...core.policies.keys()].flatMap((id) => {
    const own = traffic.ofPolicy(id) === 0 ? null : traffic.byRegion(id);
    return own === null || isHidden(id) ? [] : [[id, own] as const];
  });
  const isMoving = strengths.some(
    ({ leaving, weight, fullWeight }) => leaving || weight < fullWeight,
  );
  const changed = "states" in change ? ofStates(core, change, now) : ofForced(core, change, now);
  return {
    ...changed,
    server,
    maps: mapsInForce(core),
    facts: { loads, scores, measured, vantages, following },
    lastLoads: core.loadTable.lastFacts,
    drains: [...core.drains],
    newcomers: [...core.newcomers, ...("states" in change ? listNewcomers(...change.states) : [])],
    rates: new Map(rates),
    asked: askedOf(core, traffic),
    trims: (balance?.rows.sites.sites ?? []).map(({ pool, pop }, site) => {
      return { pool, pop: pop.id, trim: balance!.demand.trim[site]! };
    }),
    notes: [...changed.notes, ...(isMoving ? [UNDER_WAY] : [])],
  };
}

const UNDER_WAY = "Slow starts and gradual drains that are under way count as finished.";

type Changed = Pick<ImpactJob, "versions" | "handovers" | "notes">;

function ofForced(
  core: CoreView,
  { forced, delays }: Extract<Change, { readonly forced: unknown }>,
  now: number,
): Changed {
  const present = served(core);
  const state = steeringOf(present.desired);
  const inner = innerPolicies(present.desired);
  return {
    versions: [
      { state, forced: core.forced, judged: judgedWith(core, core.forced, present.delays, now) },
      { state, forced, judged: judgedWith(core, forced, delays, now) },
    ],
    handovers: state.policies.flatMap(({ id }) =>
      inner.has(id) ? [] : [{ from: id, to: id, part: 1 }],
    ),
    notes: [],
  };
}

function ofStates(
  core: CoreView,
  { states, tried = new Map() }: Extract<Change, { readonly states: unknown }>,
  now: number,
): Changed {
  const { forced } = core;
  const [before, after] = states.map((one) => steeringOf(applyPeriods(one, Date.now()).state));
  const judged = judgedWith(core, forced, served(core).delays, now);
  const [old, next] = [probedOf(before!), probedOf(after!)];
  const kept = [...judged].filter(([id]) => sameValue(old.get(id), next.get(id)));
  const handovers = handoversOf(states);
  const isDivided = handovers.some(({ part }) => part < 1);
  return {
    versions: [
      { state: before!, forced, judged },
      { state: after!, forced, judged: new Map([...kept, ...tried]) },
    ],
    handovers,
    notes: isDivided
      ? ["Queries are counted per policy, so all names of a policy count as equally busy."]
      : [],
  };
}

/** By endpoint: with another value its present health says nothing. */
function probedOf({ pools }: DesiredState): ReadonlyMap<string, unknown> {
  return new Map(
    pools.flatMap(({ id: pool, probes, endpoints }) =>
      endpoints.map(({ id, v4, v6, target, probeAddress, probePort }) => [
        `${pool}/${id}`,
        [probes, v4, v6, target, probeAddress, probePort],
      ]),
    ),
  );
}

function steeringOf({ pops, pools, maps, policies }: DesiredState): DesiredState {
  const shown = <T extends { readonly id: string }>(all: readonly T[]) =>
    all.filter(({ id }) => !isHidden(id));
  const nothing = { probes: [], keys: [], remotes: [], zones: [] };
  return {
    ...nothing,
    pops: shown(pops),
    pools: shown(pools),
    maps: shown(maps),
    policies: shown(policies),
  };
}

function judgedWith(
  core: CoreView,
  forced: readonly ForcedState[],
  delays: Delays,
  now: number,
): Version["judged"] {
  const { desired, endpoints, byProbes, drains } = served(core);
  const table = forcedTable(desired, forced, drains);
  const { judged } = delayVerdicts(endpoints, byProbes, delays, table, now);
  const verdicts = judgeUnreached(endpoints, core.unreached, judged);
  return new Map(endpoints.endpoints.map(({ id }, i) => [id, verdicts[i]!]));
}

function handoversOf([before, after]: readonly [DesiredState, DesiredState]): readonly Handover[] {
  const { names, more } = sampleNames(before.zones, after.zones, 1);
  const later = Map.groupBy(names[1], ({ owner }) => owner);
  return [...Map.groupBy(names[0], ({ policy }) => policy)].flatMap(([from, own]) => {
    const counts = new Map<string | null, number>();
    for (const { owner, types } of own) {
      const rows = later.get(owner) ?? [];
      const row = rows.find((one) => one.types.includes(types[0]!)) ?? rows[0];
      const to = row?.policy ?? null;
      counts.set(to, (counts.get(to) ?? 0) + 1 + (more.get(owner) ?? 0));
    }
    const all = [...counts.values()].reduce((sum, count) => sum + count, 0);
    return Array.from(counts, ([to, count]) => ({ from, to, part: count / all }));
  });
}

/** From the plans, since `core.maps` may have those of a configuration that does not serve yet. */
function mapsInForce({ policies, maps }: CoreView): ImpactJob["maps"] {
  const found = new Map<string, MapFacts>();
  for (const { structure } of policies.values()) {
    const { map, client } = structure.policy;
    if (found.has(map)) continue;
    const regions = client === "site" ? structure.regions.slice(0, -1) : structure.regions;
    found.set(map, { regions, latencies: maps.get(map)?.latencies ?? new Map() });
  }
  return found;
}

/** The copies that ALIAS records use count for their policy, as they do in the traffic. */
function askedOf({ planned: { balance } }: CoreView, traffic: Traffic): ImpactJob["asked"] {
  const found = new Map<string, Float64Array>();
  balance?.structures.forEach(({ policy: owner }, i) => {
    const all = balance.demand.asked.subarray(balance.rows.first[i], balance.rows.first[i + 1]);
    if (all.every((one) => one === 0)) return;

    // Merged lines have one estimate, which is divided by their queries, or equally without any.
    const { merging } = balance.rows;
    const members = merging?.lines.get(owner.id)?.members.map(({ source, line }) => {
      const { policy, lineOf } = merging.sources[source]!;
      const rate = traffic.ofPolicy(policy.id) || Number.EPSILON;
      return { policy, weigh: (region: number) => (lineOf[region] === line ? rate : 0) };
    }) ?? [{ policy: owner, weigh: () => 1 }];
    const totals = all.map((_, region) =>
      members.reduce((sum, { weigh }) => sum + weigh(region), 0),
    );

    for (const {
      policy: { id, copyOf = id },
      weigh,
    } of members) {
      if (isHidden(copyOf)) continue;
      const sums = getOrCompute(found, copyOf, () => new Float64Array(all.length));
      for (let region = 0; region < all.length; region += 1)
        sums[region]! += all[region]! * (weigh(region) / (totals[region] || 1));
    }
  });
  return found;
}

/** For the reply of a dry run. Without `impact`, a warning may say why. */
export interface Predicted {
  readonly impact?: Impact;
  readonly warnings: readonly string[];
}

/** A city database takes a while to compile. Milliseconds. */
const DEADLINE_MS = 100_000;

export async function runJob(entry: URL, job: ImpactJob, stop: AbortSignal): Promise<Predicted> {
  const signal = AbortSignal.any([stop, AbortSignal.timeout(DEADLINE_MS)]);
  const result = await runOnce<Impact>(entry, "impact", job, signal);
  if ("value" in result) return { impact: result.value, warnings: [] };
  return { warnings: [`the effect on traffic is not known: ${result.error}`] };
}
