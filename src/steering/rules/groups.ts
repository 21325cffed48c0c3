// SPDX-License-Identifier: Apache-2.0
/**
 * The groups of a configuration: the endpoints that one pool has at one POP, or at all of them.
 *
 * Plans refer to groups, and the table stores them. A group is shared by all regions, and by all
 * policies that use the pool in the same way; only a different slow start needs a separate group,
 * since it changes the weights inside. Plans also need a `Section`: the groups of one pool, by POP,
 * and whether they are in service or on standby (weight 0).
 */
import type { Policy, Pop } from "../resource/types.ts";
import { type EndpointIndex, familiesOf, type PoolSite } from "./endpoints.ts";

export interface Group {
  readonly pool: string;
  /** Null: those of all POPs, which share by weight alone. */
  readonly pop: Pop | null;
  /** Indices into EndpointIndex.endpoints, ascending. */
  readonly endpoints: readonly number[];
  /** endpointFlags that occur in it. */
  readonly families: number;
  readonly slowStartMs: number;
}

/** One pool, its endpoints in service or those on standby. Numbers of groups are indices. */
export interface Section {
  readonly pool: string;
  readonly standby: boolean;
  /** By POP, as in EndpointIndex.pops; -1 where the pool has nothing. */
  readonly atPop: Int32Array;
  /** POPs where it has something. */
  readonly sites: number;
  /** All of it. */
  readonly whole: number;
  /** All groups of it. */
  readonly groups: readonly number[];
  readonly families: number;
  /** The policy that names the pool; not given: that of the structure (compose.ts). */
  readonly by?: Policy;
  /** Policies that lead to the pool and leave out its best POPs; not given: none (skips.ts). */
  readonly skipping?: readonly Policy[];
}

/** Groups while the policies of a configuration are looked at; each is made when first wanted. */
export interface GroupTable {
  readonly index: EndpointIndex;
  readonly groups: Group[];
  readonly sections: Map<string, Section | null>;
}

export function createGroups(index: EndpointIndex): GroupTable {
  return { index, groups: [], sections: new Map() };
}

/** The section; null if the pool has no such endpoints. */
export function sectionOf(
  table: GroupTable,
  pool: string,
  standby: boolean,
  slowStartMs: number,
): Section | null {
  const key = `${pool} ${standby} ${slowStartMs}`;
  const before = table.sections.get(key);
  if (before !== undefined) return before;
  const sites = table.index.pools.get(pool)?.[standby ? "standby" : "service"] ?? [];
  const made = sites.length === 0 ? null : makeSection(table, pool, standby, slowStartMs, sites);
  table.sections.set(key, made);
  return made;
}

function makeSection(
  table: GroupTable,
  pool: string,
  standby: boolean,
  slowStartMs: number,
  sites: readonly PoolSite[],
): Section {
  const { index, groups } = table;
  const add = (pop: Pop | null, endpoints: readonly number[]): number => {
    const families = endpoints.reduce(
      (all, one) => all | familiesOf(index.endpoints[one]!.endpoint),
      0,
    );
    groups.push({ pool, pop, endpoints, families, slowStartMs });
    return groups.length - 1;
  };
  const byPop = new Map(sites.map((site) => [site.pop.id, add(site.pop, site.endpoints)]));
  const all = sites.flatMap((site) => site.endpoints).sort((a, b) => a - b);
  const whole = sites.length === 1 ? [...byPop.values()][0]! : add(null, all);
  return {
    pool,
    standby,
    atPop: Int32Array.from(index.pops, (pop) => byPop.get(pop.id) ?? -1),
    sites: sites.length,
    whole,
    groups: [...new Set([...byPop.values(), whole])],
    families: groups[whole]!.families,
  };
}
