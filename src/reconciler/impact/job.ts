// SPDX-License-Identifier: Apache-2.0
/** Collects from the control core what is needed to predict how a change would move traffic. */

import { isHidden } from "../../base/common/alias-id.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import type { Pair } from "../../steering/planning/moves/compare.ts";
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
import type { Circumstances } from "./plan-version.ts";

export interface ImpactJob
  extends DescribedChange,
    Required<Omit<Circumstances, "maps" | "demand" | "facts">> {
  /** The name of the server that predicts. */
  readonly server: string;
  readonly maps: Pair<ReadonlyMap<string, MapFacts>>;
  readonly facts: Required<Circumstances["facts"]>;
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
  readonly maps: ImpactJob["maps"];
}

/** Returns null before the first plans are made. The job refers to the core, so it must run at once. */
export function createImpactJob(
  core: CoreView,
  change: Change,
  snapshot: ServerSnapshot,
): ImpactJob | null {
  if (core.policies.size === 0 && core.desired.policies.length > 0) return null;

  const { server, traffic, now, maps } = snapshot;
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
    now,
    maps,
    earlier: core,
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
 * Returns the load that load sharing attributes to each policy and region. The copy of a policy
 * that an ALIAS record uses (`copyOf`) counts for the original, as it does in the traffic.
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
 * Lists the policies among which an estimate is divided. A "line" is the order of pools that one rule of a policy gives.
 * If a thousand policies send Europe to `[eu, us]`, load sharing merges these lines into one invented policy with one
 * estimate. Its members weigh as much as their queries, or equally if there are none, in the regions that use the line.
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
