// SPDX-License-Identifier: Apache-2.0
/**
 * Describes what the clients of a plan get: from which POPs and pools, and how healthy those
 * endpoints are. Previews compare two of these descriptions.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import { planStates } from "../../base/layout/plan.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { EndpointIndex } from "../rules/endpoints.ts";
import { restrictToFamilies } from "../rules/overlay.ts";
import type { RegionEntry, RegionPlan } from "../rules/region-plan.ts";
import type { Strength } from "../rules/strength.ts";
import { ways } from "../rules/ways.ts";
import type { PolicyRecord } from "./state.ts";

/** The levels of service that clients can get, the worst first. */
export const serviceLevels = { NONE: 0, DOWN: 1, DRAINING: 2, HEALTHY: 3 } as const;

const FAMILIES = [
  { flag: endpointFlags.V4, name: "IPv4" },
  { flag: endpointFlags.V6, name: "IPv6" },
] as const;

/**
 * Returns a function that describes a plan. It caches by groups, since one may have thousands of
 * endpoints and serve thousands of plans.
 */
export function createServedFinder(index: EndpointIndex, strengths: readonly Strength[]) {
  const byGroups = new Map<string, Served>();
  return (structure: PolicyRecord["structure"], plan: RegionPlan): Served => {
    const groups = listAnsweringEntries(structure, plan).map(
      ({ group, families }) => `${group}.${families}`,
    );
    const key = `${plan.state} ${plan.failed} ${plan.left === undefined} ${groups.join()}`;
    return getOrCompute(byGroups, key, () => describeServed(structure, plan, strengths, index));
  };
}

/** What the clients of a region get. */
export interface Served {
  readonly pops: readonly string[];
  readonly pools: readonly string[];
  /** The plan leaves out its best POPs (`skip`), so it is for a second name. */
  readonly isSecond: boolean;
  /** One of `serviceLevels`. */
  readonly level: number;
  /** The same for each of FAMILIES. */
  readonly levels: readonly number[];
  /** Some answers are CNAME targets, which provide addresses of both families. */
  readonly named: boolean;
}

function describeServed(
  structure: PolicyRecord["structure"],
  plan: RegionPlan,
  strengths: readonly Strength[],
  index: EndpointIndex,
): Served {
  const entries = listAnsweringEntries(structure, plan);
  const level = findServiceLevel(plan, entries, strengths);
  // `plan.failed` has the families that are served from dead endpoints while the other family
  // works.
  const levels = FAMILIES.map(({ flag }) =>
    ((plan.failed ?? 0) & flag) === 0
      ? findServiceLevel(plan, restrictToFamilies(entries, flag), strengths)
      : serviceLevels.DOWN,
  );
  const isSecond = plan.left !== undefined;
  return { ...listServingPlaces(structure, entries, strengths, index), level, levels, isSecond };
}

export interface Loss {
  /** What is left: one of `serviceLevels`. */
  readonly level: number;
  /** Null: in all answers. */
  readonly family: "IPv4" | "IPv6" | null;
}

/** Lists the ways in which `next` is worse than `old`: overall, or in one address family. */
export function listServiceLosses(old: Served, next: Served): readonly Loss[] {
  // Clients of a second name still have the first one, with the POP that is left out here.
  if (next.isSecond) return [];
  if (next.level < old.level) return [{ level: next.level, family: null }];

  // A CNAME target serves both families, so the overall level applies to each.
  const levelOf = ({ level, levels, named }: Served, i: number) => (named ? level : levels[i]!);
  return FAMILIES.flatMap(({ name: family }, i) => {
    const level = levelOf(next, i);
    return level < levelOf(old, i) ? [{ level, family }] : [];
  });
}

/**
 * The entries whose addresses are answered. There are none if all is down and the policy's
 * `allDown` is not `all`.
 */
function listAnsweringEntries(
  { policy }: PolicyRecord["structure"],
  { state, entries }: RegionPlan,
): readonly RegionEntry[] {
  return state === planStates.ALL_DOWN && policy.allDown !== "all" ? [] : entries;
}

/** The level of the best of these entries. Endpoints whose health is unknown count as healthy. */
function findServiceLevel(
  { state }: RegionPlan,
  entries: readonly RegionEntry[],
  strengths: readonly Strength[],
): number {
  if (entries.length === 0) return serviceLevels.NONE;
  if (state === planStates.ALL_DOWN) return serviceLevels.DOWN;
  const isHealthy = entries.some(({ group, families }) => {
    const { serves } = strengths[group]!;
    return ((serves[ways.up]! | serves[ways.unknown]!) & families) !== 0;
  });
  return isHealthy ? serviceLevels.HEALTHY : serviceLevels.DRAINING;
}

/** The level of `serviceLevels` that a plan gives in one family of endpointFlags. */
export function findFamilyServiceLevel(
  family: number,
  structure: PolicyRecord["structure"],
  plan: RegionPlan,
  strengths: readonly Strength[],
): number {
  const entries = listAnsweringEntries(structure, plan).filter(
    ({ families }) => (families & family) !== 0,
  );
  const servesAs = (way: number): boolean =>
    entries.some(({ group }) => (strengths[group]!.serves[way]! & family) !== 0);

  if (servesAs(ways.up) || servesAs(ways.unknown)) return serviceLevels.HEALTHY;
  if (servesAs(ways.draining)) return serviceLevels.DRAINING;
  return entries.length === 0 ? serviceLevels.NONE : serviceLevels.DOWN;
}

/** POPs and pools of the endpoints that answer, and whether one of them is a name. */
function listServingPlaces(
  { groups }: PolicyRecord["structure"],
  entries: readonly RegionEntry[],
  strengths: readonly Strength[],
  index: EndpointIndex,
): {
  readonly pops: readonly string[];
  readonly pools: readonly string[];
  readonly named: boolean;
} {
  const [pops, pools] = [new Set<string>(), new Set<string>()];
  let named = false;
  for (const { group, families } of entries) {
    const { shares } = strengths[group]!;
    groups[group]!.endpoints.forEach((member, i) => {
      if ((shares[i]!.answers & families) === 0) return;
      const { pop, pool, endpoint } = index.endpoints[member]!;
      pops.add(pop.id);
      pools.add(pool);
      named ||= endpoint.target !== null;
    });
  }
  return { pops: [...pops].sort(), pools: [...pools].sort(), named };
}
