// SPDX-License-Identifier: Apache-2.0
/** The queries per second that this server answers, by policy and region. */
import { runStart } from "../../base/common/runs.ts";
import type { Region } from "../geo/types.ts";
import { policyOfBranch } from "../resource/shares.ts";
import type { SteeringCore } from "./state.ts";

/**
 * The rates by policy and run of adjacent regions, as src/runtime/dataplane/rates.ts gives them.
 */
type RunRates = ReadonlyMap<
  string,
  {
    readonly regions: number;
    readonly perSecond: Float64Array;
    readonly copyOf?: string | undefined;
  }
>;

/** The methods return null for a policy that is not counted, or was changed a moment ago. */
export interface Traffic {
  ofPolicy(policy: string): number | null;
  /** In the order of the regions of the policy in force. */
  byRegion(policy: string): Float64Array | null;
}

/** The answers of branches, and of the copies that ALIAS records use, count for their policy. */
export function createTrafficReader(
  { policies }: Pick<SteeringCore, "policies">,
  rates: RunRates,
): Traffic {
  const byPolicy = Map.groupBy(rates, ([id, { copyOf = id }]) => policyOfBranch(copyOf));
  const listsOf = (policy: string): readonly Float64Array[] => {
    const count = policies.get(policy)?.structure.regions.length;
    const entries = byPolicy.get(policy) ?? [];
    return entries.flatMap(([, { regions, perSecond }]) => (regions === count ? [perSecond] : []));
  };
  return {
    ofPolicy(policy) {
      const lists = listsOf(policy);
      if (lists.length === 0) return null;
      return lists.reduce((total, list) => list.reduce((sum, rate) => sum + rate, total), 0);
    },
    byRegion(policy) {
      const lists = listsOf(policy);
      if (lists.length === 0) return null;
      const { regions } = policies.get(policy)!.structure;
      const sums = new Float64Array(regions.length);
      for (const list of lists) addRuns(sums, list, regions);
      return sums;
    },
  };
}

/** Divides the rate of each run among its regions, by their numbers of addresses. */
function addRuns(sums: Float64Array, runs: Float64Array, regions: readonly Region[]): void {
  const sizeOf = (region: number): number => regions[region]!.addresses || 1;
  runs.forEach((rate, run) => {
    if (rate === 0) return;
    const first = runStart(run, regions.length, runs.length);
    const end = runStart(run + 1, regions.length, runs.length);
    let runSize = 0;
    for (let i = first; i < end; i += 1) runSize += sizeOf(i);
    for (let i = first; i < end; i += 1) sums[i]! += (rate * sizeOf(i)) / runSize;
  });
}

/** Rounds a rate for output, to no more digits than a count over half a minute has. */
export function roundRate(perSecond: number): number {
  return perSecond >= 100 ? Math.round(perSecond) : Number(perSecond.toPrecision(3));
}
