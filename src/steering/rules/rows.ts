// SPDX-License-Identifier: Apache-2.0
/**
 * All regions of all policies in one list, and the sites that may serve each of them: so that the
 * capacity of sites that policies share is used only once. Numbers of rows and sites belong to one
 * configuration.
 */

import type { Region } from "../geo/types.ts";
import type { LoadTrend } from "../health/load.ts";
import { type WantedTrials } from "../learn/comparisons.ts";
import type { Policy } from "../resource/types.ts";
import { absentAt, seenStrengths } from "./absent.ts";
import type { EndpointIndex } from "./endpoints.ts";
import type { Group } from "./groups.ts";
import { type PolicyStructure, ranksOf } from "./lines.ts";
import { type BalancedPolicy, type Merging } from "./merged-lines.ts";
import { type EndpointLoad, loadsOf, type SiteLoads, type Sites, sitesOf } from "./sites.ts";
import { type Strength, ways } from "./strength.ts";

export interface BalanceInput {
  readonly policies: readonly BalancedPolicy[];
  /** If some of `policies` are stand-ins. */
  readonly merging?: Merging | null;
  readonly index: EndpointIndex;
  readonly groups: readonly Group[];
  readonly strengths: readonly Strength[];
  /** By `pool/endpoint`. */
  readonly loads: ReadonlyMap<string, EndpointLoad>;
  /** The same for the last report of each endpoint, however old. */
  readonly lastLoads?: ReadonlyMap<string, EndpointLoad>;
  /** The same for the latest reports, not smoothed. Without them the smoothed load counts. */
  readonly trends?: ReadonlyMap<string, LoadTrend>;
  /** Measured between a region of a map and a POP, in milliseconds; null if it is not. */
  readonly latency?: (map: string, region: string, pop: string, parent?: string) => number | null;
  /** The POPs that have such a latency. */
  readonly measuredPops?: (map: string, region: string, parent?: string) => readonly string[];
  /** `round` counts the rounds of trials.ts since 1970. */
  readonly trials?: (WantedTrials & { readonly round: number }) | undefined;
  /** The same between a name server in the region and the POP. */
  readonly probed?: (region: Region, pop: string) => number | null;
  /** How much a region has asked of late, in any unit; null if the policy was not asked. */
  readonly asked?: (policy: string, region: number) => number | null;
  /** How many times its usual queries a region has just begun to send; 1 without such a rise. */
  readonly rise?: (policy: string, region: number) => number;
  /** Of the operator's own strategy; null: left out, undefined: not known. */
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
  /** By policy, in their order: its first row; then the number of rows. */
  readonly first: Uint32Array;
  /** By row: its policy. */
  readonly policyOf: Uint16Array;
  /** By policy and site: the group of that policy; -1 if it has none. */
  readonly groupAt: readonly Int32Array[];
  /** By row: what its clients lose at the next rank, regardless of health; NaN until it is needed. */
  readonly harm: Float64Array;
}

export function rowsOf({ policies, groups, index, merging = null }: BalanceInput): Rows {
  const sites = sitesOf(groups, index);
  const first = new Uint32Array(policies.length + 1);
  policies.forEach(({ plans }, i) => {
    first[i + 1] = first[i]! + plans.length;
  });
  const policyOf = new Uint16Array(first[policies.length]!);
  const groupAt = policies.map(({ structure }, i) => {
    policyOf.fill(i, first[i]!, first[i + 1]!);
    const own = new Int32Array(sites.sites.length).fill(-1);
    for (const line of structure.lines) {
      const service = line.own.filter(({ standby }) => !standby);
      for (const group of service.flatMap((section) => section.groups)) {
        const site = sites.ofGroup[group]!;
        if (site >= 0) own[site] = group;
      }
    }
    return own;
  });
  const harm = new Float64Array(policyOf.length).fill(Number.NaN);
  return { merging, sites, groups, first, policyOf, groupAt, harm };
}

export function siteLoads(input: BalanceInput, { sites }: Rows): SiteLoads {
  const { groups, index, strengths, loads, lastLoads, trends } = input;
  return loadsOf(sites, groups, index, strengths, loads, lastLoads, trends);
}

export interface Row {
  readonly policy: number;
  readonly region: number;
  readonly structure: PolicyStructure;
  /** Whose options hold for it: the policy itself, or the one that it names and that serves. */
  readonly by: Policy;
  /** How many of the best sites are left out. */
  readonly skip: number;
}

export function rowAt({ policies }: BalanceInput, { first, policyOf }: Rows, row: number): Row {
  const policy = policyOf[row]!;
  const region = row - first[policy]!;
  const { structure, plans } = policies[policy]!;
  const { by = structure.policy, skip = 0 } = plans[region]!;
  return { policy, region, structure, by, skip };
}

/** The strengths as the region of a row sees them. */
export function strengthsAt(
  { policies, strengths }: BalanceInput,
  { policy, region, structure }: Pick<Row, "policy" | "region" | "structure">,
): readonly Strength[] {
  const { despite } = policies[policy]!.plans[region]!;
  return seenStrengths(strengths, absentAt(structure.regions[region]!, strengths, despite));
}

/**
 * The sites that can serve a region in a family that its plan begins with, the nearest first; then
 * those of the next pool of its row.
 */
export function* siteRanks(
  input: BalanceInput,
  { sites }: Rows,
  row: Row,
): Generator<readonly number[]> {
  const { policy, region, structure, by } = row;
  const strengths = strengthsAt(input, row);
  const { families, group: served } = input.policies[policy]!.plans[region]!.entries[0]!;
  // Who has no IPv6 can still take IPv4 clients.
  const isWhole = by.families === "together";
  const isAble = (group: number): boolean => {
    const own = strengths[group]!.serves[ways.up]! & families;
    return isWhole ? own === families : own !== 0;
  };
  for (const section of structure.lines[structure.lineOf[region]!]!.own) {
    if (section.standby) continue;
    // Too little of it is up, and the plan has passed it over.
    const isThin = strengths[section.whole]!.thin;
    if (isThin && section.pool !== input.groups[served]!.pool) continue;
    for (const rank of ranksOf(structure, region, section)) {
      const able = rank.filter(isAble).map((group) => sites.ofGroup[group]!);
      const own = able.filter((site) => site >= 0);
      if (own.length > 0) yield own;
    }
  }
}
