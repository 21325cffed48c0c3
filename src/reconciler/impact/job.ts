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
import { runOnce } from "../../runtime/threads/run-once.ts";
import type { Impact } from "../../state/documents/documents.ts";
import { listNewcomers } from "../../steering/planning/newcomers.ts";
import type { MapFacts } from "../../steering/planning/state.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import type { Policy } from "../../steering/resource/types.ts";
import type { CoreView } from "../core/state.ts";
import {
  type Change,
  type DescribedChange,
  describeConfigChange,
  describeForcedChange,
} from "./change.ts";

export interface ImpactJob extends DescribedChange {
  /** The name of the server that predicts. */
  readonly server: string;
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

    const members = listEstimateMembers(balance.rows.merging, estimatedPolicy, traffic);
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

type Balance = NonNullable<CoreView["planned"]["balance"]>;

interface EstimateMember {
  readonly policy: Policy;
  /** The member's weight in the estimate of a region. */
  readonly weigh: (region: number) => number;
}

/**
 * Lists the policies among which an estimate is divided. Load sharing may merge the equal "lines"
 * of several policies, where a line is the part of a policy that applies to some regions. Members
 * weigh as much as their queries, or equally if there are none.
 */
function listEstimateMembers(
  merging: Balance["rows"]["merging"],
  estimatedPolicy: Policy,
  traffic: Traffic,
): readonly EstimateMember[] {
  const mergedLine = merging?.lines.get(estimatedPolicy.id);
  if (mergedLine === undefined) return [{ policy: estimatedPolicy, weigh: () => 1 }];

  return mergedLine.members.map(({ source, line }) => {
    const { policy, lineOf } = merging!.sources[source]!;
    const rate = traffic.ofPolicy(policy.id) || Number.EPSILON;
    return { policy, weigh: (region: number) => (lineOf[region] === line ? rate : 0) };
  });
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
