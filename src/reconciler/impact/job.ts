// SPDX-License-Identifier: Apache-2.0
/**
 * Builds and runs the job that predicts how a change would move traffic. The job is a copy of
 * everything that the prediction needs from the control core. It runs in a separate thread, because
 * it plans every region twice and may have to compile a map. A "site" is the part of a pool at one
 * POP. "Load sharing" (`balance`) moves clients between sites by their reported load, and estimates
 * the load of each region for that.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { runOnce } from "../../runtime/threads/run-once.ts";
import type { Impact } from "../../state/documents/documents.ts";
import type { EndpointVerdict, ForcedState } from "../../steering/health/verdict.ts";
import { applyPoolDelays, type Delays } from "../../steering/planning/delays.ts";
import { buildForcedTable } from "../../steering/planning/forced.ts";
import { listNewcomers } from "../../steering/planning/newcomers.ts";
import type { MapFacts } from "../../steering/planning/state.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import { judgeUnreached } from "../../steering/planning/unreached.ts";
import { findInnerPolicies } from "../../steering/resource/chain.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import { sampleNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { CoreView } from "../core/state.ts";

/**
 * The change to predict. It is either new forced states (an operator's drain, for example) with the
 * delays of pools that go with them, or another configuration.
 */
export type Change =
  | { readonly forced: readonly ForcedState[]; readonly delays: Delays }
  | {
      readonly states: readonly [before: DesiredState, after: DesiredState];
      /** The results of trial probes, by endpoint id. Other new endpoints count as healthy. */
      readonly tried?: ReadonlyMap<string, EndpointVerdict>;
    };

/** The steering before the change, or after it. */
export interface Version {
  /**
   * The steering alone: no zones, and none of the hidden resources that exist only for ALIAS
   * records.
   */
  readonly state: DesiredState;
  readonly forced: readonly ForcedState[];
  /**
   * Health verdicts by endpoint id, before forced states are applied. An endpoint without an entry
   * is new.
   */
  readonly judged: ReadonlyMap<string, EndpointVerdict>;
}

/**
 * A move of clients between policies. The fraction `part` of the clients of policy `from` gets
 * policy `to` after the change. `to` is null if their name is no longer steered.
 */
export interface Handover {
  readonly from: string;
  readonly to: string | null;
  readonly part: number;
}

export interface ImpactJob {
  /** The name of the server that predicts. */
  readonly server: string;
  readonly versions: readonly [before: Version, after: Version];
  readonly handovers: readonly Handover[];
  /** The maps in force. */
  readonly maps: ReadonlyMap<string, MapFacts>;
  /**
   * The planner's inputs, as they are now: load reports, the scores of strategies, measured
   * latencies, and what other servers have found about health.
   */
  readonly facts: Pick<CoreView, "loads" | "scores" | "measured" | "vantages" | "following">;
  /** By endpoint id: the last load report, for endpoints that have none in `facts.loads`. */
  readonly lastLoads: CoreView["loadTable"]["lastFacts"];
  /** The ids of the endpoints whose agents ask for no new clients. */
  readonly drains: readonly string[];
  /**
   * The endpoints of either version that were added and have never been up
   * (src/steering/planning/newcomers.ts).
   */
  readonly newcomers: readonly string[];
  /** By policy and region: queries per second. Policies without queries are left out. */
  readonly rates: ReadonlyMap<string, Float64Array>;
  /**
   * The estimates of load sharing: the load of each region, by policy. A policy with shares has an
   * entry for each branch (share).
   */
  readonly asked: ReadonlyMap<string, Float64Array>;
  /**
   * For each site, the logarithm of the relative load that a client causes there. See
   * `Demand.trim`.
   */
  readonly trims: readonly { readonly pool: string; readonly pop: string; readonly trim: number }[];
  /** Sentences for the report, on what the prediction simplifies. */
  readonly notes: readonly string[];
}

interface ServerSnapshot {
  readonly server: string;
  readonly traffic: Traffic;
  readonly now: number;
}

/** Copies the input of a prediction from the core. Returns null before the first plans are made. */
export function createImpactJob(
  core: CoreView,
  change: Change,
  snapshot: ServerSnapshot,
): ImpactJob | null {
  if (core.policies.size === 0 && core.desired.policies.length > 0) return null;

  const { server, traffic, now } = snapshot;
  const { loads, scores, measured, vantages, following } = core;
  const { balance, strengths } = core.planned;
  const rates = [...core.policies.keys()].flatMap((id) => {
    const byRegion = traffic.ofPolicy(id) === 0 ? null : traffic.byRegion(id);
    return byRegion === null || isHidden(id) ? [] : [[id, byRegion] as const];
  });

  const hasSlowStartOrDrain = strengths.some(
    ({ leaving, weight, fullWeight }) => leaving || weight < fullWeight,
  );

  const described =
    "states" in change
      ? describeConfigChange(core, change, now)
      : describeForcedChange(core, change, now);
  return {
    ...described,
    server,
    maps: collectMapsInForce(core),
    facts: { loads, scores, measured, vantages, following },
    lastLoads: core.loadTable.lastFacts,
    drains: [...core.drains],
    newcomers: [...core.newcomers, ...("states" in change ? listNewcomers(...change.states) : [])],
    rates: new Map(rates),
    asked: collectEstimatedLoads(core, traffic),
    trims: (balance?.rows.sites.sites ?? []).map(({ pool, pop }, site) => {
      return { pool, pop: pop.id, trim: balance!.demand.trim[site]! };
    }),
    notes: [...described.notes, ...(hasSlowStartOrDrain ? [UNDER_WAY_NOTE] : [])],
  };
}

const UNDER_WAY_NOTE = "Slow starts and gradual drains that are under way count as finished.";

type DescribedChange = Pick<ImpactJob, "versions" | "handovers" | "notes">;

/** The configuration stays the same, so all clients keep their policy. */
function describeForcedChange(
  core: CoreView,
  { forced, delays }: Extract<Change, { readonly forced: unknown }>,
  now: number,
): DescribedChange {
  const present = servingConfiguration(core);
  const state = extractSteering(present.desired);
  // These policies have no clients of their own: only other policies refer to them.
  const inner = findInnerPolicies(present.desired);

  return {
    versions: [
      {
        state,
        forced: core.forced,
        judged: computeVerdicts(core, core.forced, present.delays, now),
      },
      { state, forced, judged: computeVerdicts(core, forced, delays, now) },
    ],
    handovers: state.policies.flatMap(({ id }) =>
      inner.has(id) ? [] : [{ from: id, to: id, part: 1 }],
    ),
    notes: [],
  };
}

function describeConfigChange(
  core: CoreView,
  { states, tried = new Map() }: Extract<Change, { readonly states: unknown }>,
  now: number,
): DescribedChange {
  const { forced } = core;
  const [before, after] = states.map((state) =>
    extractSteering(applyPeriods(state, Date.now()).state),
  );
  const judged = computeVerdicts(core, forced, servingConfiguration(core).delays, now);

  // An endpoint keeps its verdict only if it is still probed in the same way.
  const [oldProbing, newProbing] = [collectProbeSettings(before!), collectProbeSettings(after!)];
  const keptVerdicts = [...judged].filter(([id]) =>
    sameValue(oldProbing.get(id), newProbing.get(id)),
  );

  const handovers = listHandovers(states);
  const isDivided = handovers.some(({ part }) => part < 1);
  return {
    versions: [
      { state: before!, forced, judged },
      { state: after!, forced, judged: new Map([...keptVerdicts, ...tried]) },
    ],
    handovers,
    notes: isDivided
      ? ["Queries are counted per policy, so all names of a policy count as equally busy."]
      : [],
  };
}

/**
 * Returns, by endpoint id, the settings that decide what is probed. If they change, the present
 * verdict does not apply.
 */
function collectProbeSettings({ pools }: DesiredState): ReadonlyMap<string, unknown> {
  return new Map(
    pools.flatMap(({ id: pool, probes, endpoints }) =>
      endpoints.map(({ id, v4, v6, target, probeAddress, probePort }) => [
        `${pool}/${id}`,
        [probes, v4, v6, target, probeAddress, probePort],
      ]),
    ),
  );
}

function extractSteering({ pops, pools, maps, policies }: DesiredState): DesiredState {
  const dropHidden = <T extends { readonly id: string }>(resources: readonly T[]) =>
    resources.filter(({ id }) => !isHidden(id));
  const emptyLists = { probes: [], keys: [], remotes: [], zones: [] };
  return {
    ...emptyLists,
    pops: dropHidden(pops),
    pools: dropHidden(pools),
    maps: dropHidden(maps),
    policies: dropHidden(policies),
  };
}

/** Returns the verdict that each endpoint would have with these forced states and delays. */
function computeVerdicts(
  core: CoreView,
  forced: readonly ForcedState[],
  delays: Delays,
  now: number,
): Version["judged"] {
  const { desired, endpoints, byProbes, drains } = servingConfiguration(core);
  const table = buildForcedTable(desired, forced, drains);
  // The verdicts of the probes get the delays of their pools, and then the regions that cannot
  // reach each endpoint.
  const { judged } = applyPoolDelays(endpoints, byProbes, delays, table, now);
  const verdicts = judgeUnreached(endpoints, core.unreached, judged);
  return new Map(endpoints.endpoints.map(({ id }, i) => [id, verdicts[i]!]));
}

/**
 * Finds which policy each steered name has after the change. All names of a policy count as equally
 * busy.
 */
function listHandovers([before, after]: readonly [
  DesiredState,
  DesiredState,
]): readonly Handover[] {
  // The sample has every changed owner, but only one (the argument 1) of the unchanged owners that
  // a zone steers alike. `more` counts, by owner, the others that it stands for. `names[0]` has the
  // steered names before the change, and `names[1]` those after it.
  const { names, more } = sampleNames(before.zones, after.zones, 1);
  const newRowsByOwner = Map.groupBy(names[1], ({ owner }) => owner);

  return [...Map.groupBy(names[0], ({ policy }) => policy)].flatMap(([from, oldRows]) => {
    // By new policy: how many names of `from` get it. Null is for names that are no longer steered.
    const counts = new Map<string | null, number>();
    for (const { owner, types } of oldRows) {
      const rows = newRowsByOwner.get(owner) ?? [];
      // An owner can have a policy for each type. The clients follow their first type, or else the
      // owner's first policy.
      const row = rows.find((candidate) => candidate.types.includes(types[0]!)) ?? rows[0];
      const to = row?.policy ?? null;
      counts.set(to, (counts.get(to) ?? 0) + 1 + (more.get(owner) ?? 0));
    }

    const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
    return Array.from(counts, ([to, count]) => ({ from, to, part: count / total }));
  });
}

/**
 * Takes the regions from the plans, because `core.maps` may already belong to a configuration that
 * is not served yet.
 */
function collectMapsInForce({ policies, maps }: CoreView): ImpactJob["maps"] {
  const factsByMap = new Map<string, MapFacts>();
  for (const { structure } of policies.values()) {
    const { map, client } = structure.policy;
    if (factsByMap.has(map)) continue;
    // A policy with `client: site` has one more region at the end, which is not part of the map.
    const regions = client === "site" ? structure.regions.slice(0, -1) : structure.regions;
    factsByMap.set(map, { regions, latencies: maps.get(map)?.latencies ?? new Map() });
  }
  return factsByMap;
}

/**
 * Returns the load that load sharing attributes to each policy and region. The copy of a policy
 * that an ALIAS record uses counts for the original, as it does in the traffic.
 */
function collectEstimatedLoads(
  { planned: { balance } }: CoreView,
  traffic: Traffic,
): ImpactJob["asked"] {
  const loadsByPolicy = new Map<string, Float64Array>();
  // `demand.asked` has the regions of all policies in one array. `rows.first[i]` is where those of
  // policy `i` begin.
  balance?.structures.forEach(({ policy: estimatedPolicy }, i) => {
    const regionLoads = balance.demand.asked.subarray(
      balance.rows.first[i],
      balance.rows.first[i + 1],
    );
    if (regionLoads.every((load) => load === 0)) return;

    // Load sharing may keep one estimate for the equal "lines" of several policies, its `members`.
    // A line is the part of a policy that applies to some regions, and `lineOf` gives it by region.
    // Each region's estimate is divided among the members whose line covers it, by their queries,
    // or equally if there are none (EPSILON). An unmerged policy is its own only member.
    const { merging } = balance.rows;
    const members = merging?.lines.get(estimatedPolicy.id)?.members.map(({ source, line }) => {
      const { policy, lineOf } = merging.sources[source]!;
      const rate = traffic.ofPolicy(policy.id) || Number.EPSILON;
      return { policy, weigh: (region: number) => (lineOf[region] === line ? rate : 0) };
    }) ?? [{ policy: estimatedPolicy, weigh: () => 1 }];
    const totalWeights = regionLoads.map((_, region) =>
      members.reduce((sum, { weigh }) => sum + weigh(region), 0),
    );

    for (const {
      policy: { id, copyOf = id },
      weigh,
    } of members) {
      if (isHidden(copyOf)) continue;
      const sums = getOrCompute(loadsByPolicy, copyOf, () => new Float64Array(regionLoads.length));
      for (let region = 0; region < regionLoads.length; region += 1)
        sums[region]! += regionLoads[region]! * (weigh(region) / (totalWeights[region] || 1));
    }
  });
  return loadsByPolicy;
}

/**
 * The result of a prediction, for the reply to a dry run. If `impact` is missing, a warning may
 * give the reason.
 */
export interface Predicted {
  readonly impact?: Impact;
  readonly warnings: readonly string[];
}

/** The time limit of a prediction. It is long because a city database compiles slowly. */
const DEADLINE_MS = 100_000;

export async function runImpactJob(
  entry: URL,
  job: ImpactJob,
  stop: AbortSignal,
): Promise<Predicted> {
  const signal = AbortSignal.any([stop, AbortSignal.timeout(DEADLINE_MS)]);
  const result = await runOnce<Impact>(entry, "impact", job, signal);
  if ("value" in result) return { impact: result.value, warnings: [] };
  return { warnings: [`the effect on traffic is not known: ${result.error}`] };
}
