// SPDX-License-Identifier: Apache-2.0
/**
 * Computes how a plan divides its clients among POPs, or among other sets of endpoints, from the
 * weights in force.
 */

import { planStates } from "../../base/layout/plan.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { Policy } from "../resource/types.ts";
import type { IndexedEndpoint } from "../rules/endpoints.ts";
import { computeBranchParts } from "../rules/forks.ts";
import type { RegionPlan } from "../rules/region-plan.ts";
import type { Destination } from "./report-shapes.ts";
import type { SteeringCore } from "./state.ts";

const FAMILIES = [
  { name: "IPv4", flag: endpointFlags.V4 },
  { name: "IPv6", flag: endpointFlags.V6 },
] as const;

/**
 * Returns a function that gives the weight of each POP in a plan, for answers of one family. The
 * sums of each group are cached.
 */
export function createPopWeights(core: Pick<SteeringCore, "planned">) {
  return createPlanWeights(core, ({ pop }) => pop.id);
}

/**
 * Like `createPopWeights`, for any partition of the endpoints. `setOf` names the set of an
 * endpoint.
 */
export function createPlanWeights(
  { planned }: Pick<SteeringCore, "planned">,
  setOf: (endpoint: IndexedEndpoint) => string,
) {
  const { endpoints, groups, strengths } = planned;
  const sums = new Map<string, ReadonlyMap<string, number>>();

  const weighGroup = (group: number, flags: number): ReadonlyMap<string, number> => {
    const key = `${group} ${flags}`;
    const cached = sums.get(key);
    if (cached !== undefined) return cached;

    const weights = new Map<string, number>();
    groups[group]!.endpoints.forEach((endpoint, i) => {
      // `answers` is the families that the endpoint answers. `part` is the effective weight of an
      // address of a host name.
      const { ramp, answers, part } = strengths[group]!.shares[i]!;
      if ((answers & flags) === 0) return;
      const indexed = endpoints.endpoints[endpoint]!;
      const weight = part ?? Math.max(1, indexed.endpoint.weight) * ramp;
      weights.set(setOf(indexed), (weights.get(setOf(indexed)) ?? 0) + weight);
    });
    sums.set(key, weights);
    return weights;
  };

  // With shares, the weights of each branch are scaled to its part of the clients. Otherwise each
  // group counts with the `part` of its entry. `pop` stands for any set that `setOf` names.
  const weighPlan = (
    { entries, branches }: RegionPlan,
    flag: number,
  ): ReadonlyMap<string, number> => {
    const parts = new Map<string, number>();
    if (branches !== undefined) {
      computeBranchParts(branches, flag).forEach((part, i) => {
        const branchWeights = part === 0 ? [] : [...weighPlan(branches[i]!.plan, flag)];
        const sum = branchWeights.reduce((total, [, weight]) => total + weight, 0);
        for (const [pop, weight] of branchWeights)
          parts.set(pop, (parts.get(pop) ?? 0) + (part * weight) / sum);
      });
      return parts;
    }

    for (const { group, families, part } of entries) {
      for (const [pop, weight] of weighGroup(group, families & flag)) {
        parts.set(pop, (parts.get(pop) ?? 0) + weight * part);
      }
    }
    return parts;
  };

  return weighPlan;
}

/**
 * Returns a function that gives the part of each POP in a plan, by family if IPv4 and IPv6 differ.
 */
export function createPopPartsFinder(core: SteeringCore) {
  const weightsOf = createPopWeights(core);
  return ({ allDown }: Policy, plan: RegionPlan): Destination["pops"] => {
    if (plan.state === planStates.ALL_DOWN && allDown !== "all") return [];

    const partsOf = (flag: number): Destination["pops"] => weightsToParts(weightsOf(plan, flag));
    const [v4, v6] = FAMILIES.map(({ flag }) => partsOf(flag));
    // The endpoints have only CNAME targets or other records.
    if (v4!.length + v6!.length === 0) return partsOf(endpointFlags.OTHER);

    // If only one family is served, or both are served alike, one list without a family is enough.
    const isAlike = v4!.length === 0 || v6!.length === 0 || sameParts(v4!, v6!);
    if (isAlike) return [...v4!, ...(v4!.length === 0 ? v6! : [])];
    return [v4!, v6!].flatMap((parts, i) =>
      parts.map((popPart) => ({ ...popPart, family: FAMILIES[i]!.name })),
    );
  };
}

/** Normalizes weights to parts of 1 with two digits, the largest first. */
function weightsToParts(parts: ReadonlyMap<string, number>): Destination["pops"] {
  const total = [...parts.values()].reduce((sum, weight) => sum + weight, 0);
  return [...parts]
    .map(([pop, weight]) => ({ pop, part: Math.round((100 * weight) / total) / 100, family: null }))
    .sort((a, b) => b.part - a.part || (a.pop < b.pop ? -1 : 1));
}

function sameParts(a: Destination["pops"], b: Destination["pops"]): boolean {
  return (
    a.length === b.length && a.every(({ pop, part }, i) => pop === b[i]!.pop && part === b[i]!.part)
  );
}
