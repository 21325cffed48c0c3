// SPDX-License-Identifier: Apache-2.0
/**
 * Carries the estimated load of each region over a change, to the policy and region that get its
 * clients. That region is the "successor" of the old one. A "handover" says which policy the
 * clients of an old policy get.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { distanceKm } from "../../steering/geo/distance.ts";
import type { Region } from "../../steering/geo/types.ts";
import { describeRules, isLargeConfiguration } from "../../steering/resource/equal-policies.ts";
import { isBranch, policyOfBranch } from "../../steering/resource/shares.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { LearnedBalance } from "../../steering/rules/learned.ts";
import { listPolicyRegions } from "../../steering/rules/site-region.ts";
import type { Handover } from "./change.ts";
import type { ImpactJob } from "./job.ts";

/**
 * Builds the state that load sharing starts from. The estimated load (`job.asked`) follows the
 * clients to their new policy and region. The state does not say how regions are divided at present
 * (`shares` is empty), so that `moveMaxRatio`, the limit of one step, does not limit the predicted
 * move.
 */
export function transferDemand(
  job: ImpactJob,
  handovers: readonly Handover[],
  oldRegions: PolicyRegions,
  { policies }: DesiredState,
  maps: ImpactJob["maps"][number],
): LearnedBalance {
  const newRegions = collectPolicyRegions({ policies }, maps);
  const mergesEqualPolicies = isLargeConfiguration([...job.asked.values()], ({ length }) => length);
  const firstEqual = findFirstEqual(mergesEqualPolicies ? policies : []);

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

type PolicyRegions = ReadonlyMap<string, readonly Region[]>;

export function collectPolicyRegions(
  { policies }: Pick<DesiredState, "policies">,
  maps: ImpactJob["maps"][number],
): PolicyRegions {
  return new Map(
    policies.map((policy) => [policy.id, listPolicyRegions(policy, maps.get(policy.map)!.regions)]),
  );
}

/**
 * Maps each policy id to that of the first policy with equal rules. Load sharing merges equal
 * policies if there are many, so the first can carry the demand of all. It merges none with `skip`
 * or `strategy`, so these are left out.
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
 * Returns the successor of each old region. It is cached, because thousands of policies share their
 * lists of regions.
 */
export const findSuccessors = remembered((old: readonly Region[]) =>
  remembered((next: readonly Region[]) =>
    Uint32Array.from(old.keys(), createSuccessorFinder(old, next)),
  ),
);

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
