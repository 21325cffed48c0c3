// SPDX-License-Identifier: Apache-2.0
/**
 * Converts what load sharing has learned (demand, shares, trims) to and from a form that is keyed
 * by the names of policies, regions and sites. Indices of rows and sites are valid in one
 * configuration only. The named form survives a reload and a restart, and is sent to the other
 * servers of a cluster.
 */
import { remembered } from "../../base/common/remembered.ts";
import { type Demand, TRUSTED, type Trust } from "./demand.ts";
import type { PolicyStructure } from "./lines.ts";
import { findBalancedId } from "./merged-lines.ts";
import type { BalanceInput, Rows } from "./rows.ts";
import type { Share } from "./spill.ts";

export interface LearnedBalance {
  readonly sites: readonly LearnedSite[];
  readonly rows: readonly LearnedRow[];
}

/**
 * The fields are those of `Demand`. The optional ones are missing in state saved by earlier
 * versions.
 */
interface LearnedSite {
  readonly pool: string;
  readonly pop: string;
  /** The logarithm of the load that a client causes here, relative to other sites. */
  readonly trim: number;
  /** `Demand.surgeLoad`. */
  readonly lead?: number | undefined;
  /** Whether its reports are believed (doubt.ts). */
  readonly trust?: Trust | undefined;
  /** Absent if the site has no limit. */
  readonly capacity?: number | undefined;
}

/** Groups of its shares are indices into `LearnedBalance.sites`. The fields are those of `Demand`. */
interface LearnedRow {
  readonly policy: string;
  readonly region: string;
  /** The estimated demand, in the unit of the load reports. */
  readonly asked: number;
  /** The demand that a rise of queries predicts. Absent without a rise. */
  readonly ahead?: number | undefined;
  /** Its recent answers times their TTL. Absent if 0. */
  readonly clients?: number | undefined;
  /** The part of its clients that each site gets. */
  readonly shares: readonly Share[];
  /**
   * `settling` is where the clients are now, since answers are cached, and `present` where they
   * were when the reported load arose. Each is absent if equal to `shares`, as for most regions.
   */
  readonly settling?: readonly Share[] | undefined;
  readonly present?: readonly Share[] | undefined;
}

/**
 * The parts of a balance that are learned. `Shares` is the type of the list by row, which only some
 * callers may write to.
 */
interface Learner<Shares> {
  readonly rows: Rows;
  readonly structures: readonly PolicyStructure[];
  readonly demand: Demand;
  readonly shares: Shares;
  readonly capacity?: Float64Array;
}

/** Whether each index of a row or site still refers to the same policy, region, pool and POP. */
export function hasSameNames(
  before: Pick<Learner<unknown>, "rows" | "structures">,
  rows: Rows,
  policies: BalanceInput["policies"],
): boolean {
  if (before.rows === rows) return true;
  const [old, { sites }] = [before.rows.sites.sites, rows.sites];
  return (
    old.length === sites.length &&
    sites.every(({ pool, pop }, i) => pool === old[i]!.pool && pop.id === old[i]!.pop.id) &&
    before.structures.length === policies.length &&
    before.structures.every(({ policy, regions }, i) => {
      const { structure } = policies[i]!;
      return structure.policy.id === policy.id && structure.regions === regions;
    })
  );
}

export function exportLearnedBalance(
  balance: Learner<readonly (readonly Share[])[]>,
): LearnedBalance {
  const { rows, structures, demand } = balance;
  return {
    sites: rows.sites.sites.map(({ pool, pop }, i) => ({
      pool,
      pop: pop.id,
      trim: demand.trim[i]!,
      lead: demand.surgeLoad[i]!,
      trust: demand.trust[i]!,
      capacity: Number.isFinite(balance.capacity?.[i]) ? balance.capacity![i] : undefined,
    })),
    rows: structures.flatMap(({ policy, regions }, i) =>
      regions.flatMap(({ name }, region): readonly LearnedRow[] => {
        const row = rows.first[i]! + region;
        const shares = balance.shares[row]!;
        const asked = demand.asked[row]!;
        if (asked === 0 && shares.length === 0) return [];

        const unlessSame = (laggingShares: readonly Share[]) =>
          laggingShares === shares ? undefined : laggingShares;
        const settling = unlessSame(demand.settling[row]!);
        const present = unlessSame(demand.present[row]!);
        const byQueries = {
          ahead: demand.ahead[row] || undefined,
          clients: demand.clients[row] || undefined,
        };
        return [
          { policy: policy.id, region: name, asked, shares, settling, present, ...byQueries },
        ];
      }),
    ),
  };
}

/**
 * In a large configuration, equal lines of several policies are merged into one stand-in policy
 * (merged-lines.ts). When its member lines are separated, this divides its demand equally among
 * them. `before` is the old merging, and `merging` the new one.
 */
export function divideMergedDemand(
  learned: LearnedBalance,
  { merging: before }: Rows,
  { merging }: Rows,
): LearnedBalance {
  if (before === null) return learned;

  // By old stand-in: the policies or stand-ins that have its members now, each with its part of
  // them.
  const heirs = new Map<string, { policy: string; part: number }[]>();
  for (const [id, { members }] of before.lines) {
    const byHeir = Map.groupBy(members, ({ source, line }) =>
      findBalancedId(merging, before.sources[source]!.policy.id, line),
    );
    if (byHeir.size === 1 && byHeir.has(id)) continue;
    heirs.set(
      id,
      [...byHeir].map(([policy, heirMembers]) => ({
        policy,
        part: heirMembers.length / members.length,
      })),
    );
  }

  const rows = learned.rows.flatMap((row) => {
    const divided = heirs.get(row.policy)?.map(({ policy, part }) => ({
      ...row,
      policy,
      asked: row.asked * part,
      ahead: (row.ahead ?? 0) * part,
      clients: (row.clients ?? 0) * part,
    }));
    return divided ?? row;
  });
  return { ...learned, rows };
}

/** Writes the learned values into a new balance, for the regions and sites that still exist. */
export function applyLearnedBalance(
  balance: Learner<(readonly Share[])[]>,
  learned: LearnedBalance,
): void {
  const { rows, structures } = balance;
  const siteOf = takeLearnedSites(balance, learned);

  const byPolicy = Map.groupBy(learned.rows, createIdFinder(rows));
  structures.forEach(({ policy, regions }, i) => {
    const policyRows = byPolicy.get(policy.id);
    if (policyRows === undefined) return;

    const byRegion = Map.groupBy(policyRows, ({ region }) => region);
    regions.forEach(({ name }, region) => {
      const regionRows = byRegion.get(name);
      if (regionRows !== undefined) takeLearnedRegion(balance, i, region, regionRows, siteOf);
    });
  });
}

/** By index into `LearnedBalance.sites`: the site in the new balance; undefined if it is gone. */
type SiteNumbers = readonly (number | undefined)[];

/** Writes the learned values of the sites, and returns their new numbers. */
function takeLearnedSites(
  { rows, demand }: Learner<unknown>,
  learned: LearnedBalance,
): SiteNumbers {
  const sites = new Map(rows.sites.sites.map(({ pool, pop }, i) => [`${pool}\n${pop.id}`, i]));
  const siteOf = learned.sites.map(({ pool, pop }) => sites.get(`${pool}\n${pop}`));
  siteOf.forEach((site, old) => {
    if (site === undefined) return;
    const { trim, lead = 0, trust = TRUSTED } = learned.sites[old]!;
    demand.trim[site] = trim;
    demand.surgeLoad[site] = lead;
    demand.trust[site] = trust;
  });
  return siteOf;
}

/** Writes the learned values of one region. `regionRows` is not empty, and is sorted in place. */
function takeLearnedRegion(
  { rows, demand, shares }: Learner<(readonly Share[])[]>,
  policy: number,
  region: number,
  regionRows: LearnedRow[],
  siteOf: SiteNumbers,
): void {
  // The region has several learned rows if their lines have been merged since. The busiest gives
  // the shares, and the demands add up.
  const old = regionRows.sort((a, b) => b.asked - a.asked)[0]!;
  const row = rows.first[policy]! + region;
  const carried = renumberShares(old.shares, siteOf);
  // The policy may have lost a pool that other policies still have.
  const hasAllSites = carried.every(({ group }) => rows.groupAt[policy]![group]! >= 0);
  if (hasAllSites && carried.length === old.shares.length) shares[row] = carried;

  for (const field of ["asked", "ahead", "clients"] as const)
    demand[field][row] = regionRows.reduce((sum, learnedRow) => sum + (learnedRow[field] ?? 0), 0);
  demand.settling[row] =
    old.settling === undefined ? carried : renumberShares(old.settling, siteOf);
  demand.present[row] = old.present === undefined ? carried : renumberShares(old.present, siteOf);
}

function renumberShares(old: readonly Share[], siteOf: SiteNumbers): readonly Share[] {
  return old.flatMap(({ group, part }) => {
    const site = siteOf[group];
    return site === undefined ? [] : [{ group: site, part }];
  });
}

const numberRegions = remembered(
  (regions: PolicyStructure["regions"]) => new Map(regions.map(({ name }, i) => [name, i])),
);

/** Finds the policy or stand-in that a learned row belongs to now. */
function createIdFinder({ merging }: Rows): (row: LearnedRow) => string {
  const sources = new Map(merging?.sources.map((source) => [source.policy.id, source]));
  return ({ policy, region }) => {
    const source = sources.get(policy);
    // Undefined if the policy or region is not known to the merging, as for a row that already
    // names a stand-in.
    const line = source?.lineOf[numberRegions(source.regions).get(region) ?? -1];
    return line === undefined ? policy : findBalancedId(merging, policy, line);
  };
}
