// SPDX-License-Identifier: Apache-2.0
/**
 * What load sharing has learned, by the names of policies, regions and sites. Numbers of rows and
 * sites belong to one configuration; in this form it survives a reload and a restart, and goes to
 * the other servers of a cluster.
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

/** Earlier versions have saved none of the optional fields. */
interface LearnedSite {
  readonly pool: string;
  readonly pop: string;
  readonly trim: number;
  readonly lead?: number | undefined;
  readonly trust?: Trust | undefined;
  /** Not given: it has no limit. */
  readonly capacity?: number | undefined;
}

/** Groups of its shares are indices into `LearnedBalance.sites`. The fields are those of `Demand`. */
interface LearnedRow {
  readonly policy: string;
  readonly region: string;
  readonly asked: number;
  readonly ahead?: number | undefined;
  readonly clients?: number | undefined;
  readonly shares: readonly Share[];
  /** Not given: as `shares`, which holds for most regions. */
  readonly settling?: readonly Share[] | undefined;
  readonly present?: readonly Share[] | undefined;
}

/** The parts of a balance that are learned. */
interface Learner<Shares> {
  readonly rows: Rows;
  readonly structures: readonly PolicyStructure[];
  readonly demand: Demand;
  readonly shares: Shares;
  readonly capacity?: Float64Array;
}

/** Whether the numbers of rows and sites mean the same as before. */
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

export function learnedOf(balance: Learner<readonly (readonly Share[])[]>): LearnedBalance {
  const { rows, structures, demand } = balance;
  return {
    sites: rows.sites.sites.map(({ pool, pop }, i) => ({
      pool,
      pop: pop.id,
      trim: demand.trim[i]!,
      lead: demand.lead[i]!,
      trust: demand.trust[i]!,
      capacity: Number.isFinite(balance.capacity?.[i]) ? balance.capacity![i] : undefined,
    })),
    rows: structures.flatMap(({ policy, regions }, i) =>
      regions.flatMap(({ name }, region): readonly LearnedRow[] => {
        const row = rows.first[i]! + region;
        const shares = balance.shares[row]!;
        const asked = demand.asked[row]!;
        if (asked === 0 && shares.length === 0) return [];
        const other = (own: readonly Share[]) => (own === shares ? undefined : own);
        const settling = other(demand.settling[row]!);
        const present = other(demand.present[row]!);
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

/** When merged lines part, each takes an equal part of their demand along. */
export function passToHeirs(
  learned: LearnedBalance,
  { merging: before }: Rows,
  { merging }: Rows,
): LearnedBalance {
  if (before === null) return learned;

  const heirs = new Map<string, { policy: string; part: number }[]>();
  for (const [id, { members }] of before.lines) {
    const byHeir = Map.groupBy(members, ({ source, line }) =>
      findBalancedId(merging, before.sources[source]!.policy.id, line),
    );
    if (byHeir.size === 1 && byHeir.has(id)) continue;
    heirs.set(
      id,
      [...byHeir].map(([policy, own]) => ({ policy, part: own.length / members.length })),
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

/** Writes into a new balance what is known of its regions and sites. */
export function takeLearned(balance: Learner<(readonly Share[])[]>, learned: LearnedBalance): void {
  const { rows, structures, demand, shares } = balance;
  const sites = new Map(rows.sites.sites.map(({ pool, pop }, i) => [`${pool}\n${pop.id}`, i]));
  const siteOf = learned.sites.map(({ pool, pop }) => sites.get(`${pool}\n${pop}`));
  siteOf.forEach((site, old) => {
    if (site === undefined) return;
    const { trim, lead = 0, trust = TRUSTED } = learned.sites[old]!;
    demand.trim[site] = trim;
    demand.lead[site] = lead;
    demand.trust[site] = trust;
  });
  const carry = (old: readonly Share[]): readonly Share[] =>
    old.flatMap(({ group, part }) => {
      const site = siteOf[group];
      return site === undefined ? [] : [{ group: site, part }];
    });
  const byPolicy = Map.groupBy(learned.rows, createIdFinder(rows));
  structures.forEach(({ policy, regions }, i) => {
    const own = byPolicy.get(policy.id);
    if (own === undefined) return;
    const byRegion = Map.groupBy(own, ({ region }) => region);
    regions.forEach(({ name }, region) => {
      // What was learned before lines were merged has a row for each. The busiest gives the shares.
      const all = byRegion.get(name) ?? [];
      const [old] = all.sort((a, b) => b.asked - a.asked);
      if (old === undefined) return;
      const row = rows.first[i]! + region;
      const carried = carry(old.shares);
      // The policy may have lost a pool that other policies still have.
      const isOwn = carried.every(({ group }) => rows.groupAt[i]![group]! >= 0);
      if (isOwn && carried.length === old.shares.length) shares[row] = carried;
      for (const field of ["asked", "ahead", "clients"] as const)
        demand[field][row] = all.reduce((sum, learnedRow) => sum + (learnedRow[field] ?? 0), 0);
      demand.settling[row] = old.settling === undefined ? carried : carry(old.settling);
      demand.present[row] = old.present === undefined ? carried : carry(old.present);
    });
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
    const line = source?.lineOf[numberRegions(source.regions).get(region) ?? -1];
    return line === undefined ? policy : findBalancedId(merging, policy, line);
  };
}
