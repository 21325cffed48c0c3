// SPDX-License-Identifier: Apache-2.0
/**
 * Numbers the inputs of load sharing. A "row" is one region of one policy, and a "site" is one pool
 * at one POP. All policies are in one list of rows, so that the capacity of a site that they share
 * is used only once. The numbers are valid in one configuration only.
 */

import type { Region } from "../geo/types.ts";
import type { LoadTrend } from "../health/load.ts";
import { type WantedTrials } from "../learn/comparisons.ts";
import type { Policy } from "../resource/types.ts";
import { applyAbsences, findAbsentGroups } from "./absent.ts";
import type { EndpointIndex } from "./endpoints.ts";
import type { Group } from "./groups.ts";
import { iterateRanks, type PolicyStructure } from "./lines.ts";
import { type BalancedPolicy, type Merging } from "./merged-lines.ts";
import {
  computeSiteLoads,
  type EndpointLoad,
  indexSites,
  type SiteLoads,
  type Sites,
} from "./sites.ts";
import type { Strength } from "./strength.ts";
import { ways } from "./ways.ts";

export interface BalanceInput {
  readonly policies: readonly BalancedPolicy[];
  /** Given if some of `policies` are stand-ins for merged lines (merged-lines.ts). */
  readonly merging?: Merging | null;
  readonly index: EndpointIndex;
  readonly groups: readonly Group[];
  /** By group: which of its endpoints serve now, and with which weight. */
  readonly strengths: readonly Strength[];
  /** The smoothed load reports, by `pool/endpoint`. */
  readonly loads: ReadonlyMap<string, EndpointLoad>;
  /** The last report of each endpoint, however old. */
  readonly lastLoads?: ReadonlyMap<string, EndpointLoad>;
  /** The latest reports, not smoothed. Without them the smoothed load is used. */
  readonly trends?: ReadonlyMap<string, LoadTrend>;
  /**
   * The measured round trip between a region of a map and a POP, in milliseconds. Null if there is
   * none. `parent` is `Region.parent`: the region that a provider's region is a part of.
   */
  readonly latency?: (map: string, region: string, pop: string, parent?: string) => number | null;
  /** The POPs that have such a latency. */
  readonly measuredPops?: (map: string, region: string, parent?: string) => readonly string[];
  /** `round` counts the rounds of trials.ts since 1970. */
  readonly trials?: (WantedTrials & { readonly round: number }) | undefined;
  /** The round trip that a name server in the region has measured to the POP. */
  readonly probed?: (region: Region, pop: string) => number | null;
  /** The recent queries of a region, in any unit. Null if the policy had none. */
  readonly asked?: (policy: string, region: number) => number | null;
  /** How many times its usual queries a region has just begun to send; 1 without such a rise. */
  readonly rise?: (policy: string, region: number) => number;
  /**
   * The score from the operator's strategy. Null if it leaves the site out, undefined if it is not
   * known.
   */
  readonly scores?: (
    policy: string,
    region: string,
    pool: string,
    pop: string,
  ) => number | null | undefined;
}

export interface Rows {
  readonly merging: Merging | null;
  readonly sites: Sites;
  readonly groups: readonly Group[];
  /** By policy: the number of its first row. One more element holds the number of rows. */
  readonly first: Uint32Array;
  /** By row: its policy. */
  readonly policyOf: Uint16Array;
  /**
   * By policy and site: the group of that policy; -1 if its own rules do not have the site in
   * service. Policies with different slow starts have different groups at one site.
   */
  readonly groupAt: readonly Int32Array[];
  /**
   * By row: the extra kilometres to its second rank of POPs, regardless of health. NaN until it is
   * needed.
   */
  readonly harm: Float64Array;
}

export function buildBalanceRows({ policies, groups, index, merging = null }: BalanceInput): Rows {
  const sites = indexSites(groups, index);
  const first = new Uint32Array(policies.length + 1);
  policies.forEach(({ plans }, i) => {
    first[i + 1] = first[i]! + plans.length;
  });

  const policyOf = new Uint16Array(first[policies.length]!);
  const groupAt = policies.map(({ structure }, i) => {
    policyOf.fill(i, first[i]!, first[i + 1]!);
    const groupBySite = new Int32Array(sites.sites.length).fill(-1);
    for (const line of structure.lines) {
      const service = line.own.filter(({ standby }) => !standby);
      for (const group of service.flatMap((section) => section.groups)) {
        const site = sites.ofGroup[group]!;
        if (site >= 0) groupBySite[site] = group;
      }
    }
    return groupBySite;
  });

  const harm = new Float64Array(policyOf.length).fill(Number.NaN);
  return { merging, sites, groups, first, policyOf, groupAt, harm };
}

export function computeRowSiteLoads(input: BalanceInput, { sites }: Rows): SiteLoads {
  const { groups, index, strengths, loads, lastLoads, trends } = input;
  return computeSiteLoads(sites, groups, index, strengths, loads, lastLoads, trends);
}

export interface Row {
  /** An index into `BalanceInput.policies`. */
  readonly policy: number;
  /** An index into `structure.regions`. */
  readonly region: number;
  readonly structure: PolicyStructure;
  /** The policy whose options apply: the row's own, or the referenced one that serves it. */
  readonly by: Policy;
  /** How many of the best sites are left out. */
  readonly skip: number;
}

export function resolveRow(
  { policies }: BalanceInput,
  { first, policyOf }: Rows,
  row: number,
): Row {
  const policy = policyOf[row]!;
  const region = row - first[policy]!;
  const { structure, plans } = policies[policy]!;
  const { by = structure.policy, skip = 0 } = plans[region]!;
  return { policy, region, structure, by, skip };
}

/**
 * The strengths as the region of a row sees them: a group may be down for some regions only. In the
 * families of `despite` such a group serves anyway, for lack of others.
 */
export function findRowStrengths(
  { policies, strengths }: BalanceInput,
  { policy, region, structure }: Pick<Row, "policy" | "region" | "structure">,
): readonly Strength[] {
  const { despite } = policies[policy]!.plans[region]!;
  return applyAbsences(strengths, findAbsentGroups(structure.regions[region]!, strengths, despite));
}

/**
 * Yields the ranks (sets of equally near sites) that are up in a family of the plan's first entry:
 * the nearest first, and pool after pool.
 */
export function* siteRanks(
  input: BalanceInput,
  { sites }: Rows,
  row: Row,
): Generator<readonly number[]> {
  const { policy, region, structure, by } = row;
  const strengths = findRowStrengths(input, row);
  const { families, group: served } = input.policies[policy]!.plans[region]!.entries[0]!;

  // Unless the families stay together, a site without IPv6 can still take IPv4 clients.
  const needsAllFamilies = by.families === "together";
  const canServe = (group: number): boolean => {
    const upFamilies = strengths[group]!.serves[ways.up]! & families;
    return needsAllFamilies ? upFamilies === families : upFamilies !== 0;
  };

  for (const section of structure.lines[structure.lineOf[region]!]!.own) {
    if (section.standby) continue;
    // A thin pool (too little of it is up) counts only if the plan uses it.
    const isThin = strengths[section.whole]!.thin;
    if (isThin && section.pool !== input.groups[served]!.pool) continue;

    for (const rank of iterateRanks(structure, region, section)) {
      // A group that spans several POPs has no site (-1).
      const able = rank.filter(canServe).map((group) => sites.ofGroup[group]!);
      const rankSites = able.filter((site) => site >= 0);
      if (rankSites.length > 0) yield rankSites;
    }
  }
}
