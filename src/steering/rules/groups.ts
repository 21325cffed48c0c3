// SPDX-License-Identifier: Apache-2.0
/**
 * The groups of a configuration: the endpoints that one pool has at one POP, or at all of them.
 *
 * Plans refer to groups, and the table stores them. A group is shared by all regions, and by all
 * policies that use the pool in the same way; only a different slow start needs a separate group,
 * since it changes the weights inside. Plans also need a `Section`: the groups of one pool, by POP,
 * and whether they are in service or on standby (weight 0).
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import type { Policy, Pop } from "../resource/types.ts";
import { type EndpointIndex, findEndpointFamilies, type PoolSite } from "./endpoints.ts";

export interface Group {
  readonly pool: string;
  /** Null for the group that spans all POPs of the pool. Its endpoints share by weight alone. */
  readonly pop: Pop | null;
  /** Indices into EndpointIndex.endpoints, ascending. */
  readonly endpoints: readonly number[];
  /** endpointFlags that occur in it. */
  readonly families: number;
  readonly slowStartMs: number;
  /** The group with all endpoints of its section. */
  readonly whole: number;
}

/**
 * The groups of one pool: either of its endpoints in service, or of those on standby. Groups are
 * indices into `GroupTable.groups`.
 */
export interface Section {
  readonly pool: string;
  readonly standby: boolean;
  /**
   * Its group at each POP, in the order of `EndpointIndex.pops`. -1 where the pool has no
   * endpoints.
   */
  readonly atPop: Int32Array;
  /** Number of POPs at which it has endpoints. */
  readonly sites: number;
  /** The group with all of its endpoints. */
  readonly whole: number;
  /** All of its groups, including `whole`. */
  readonly groups: readonly number[];
  readonly families: number;
  /** The policy that names the pool (compose.ts). By default that of the structure. */
  readonly by?: Policy;
  /** The option `families` of the innermost referenced policy that leads to the pool and has it. */
  readonly familyRule?: Policy["families"];
  /** The policies with `skip` that lead to the pool, and so leave out its best POPs (skips.ts). */
  readonly skipping?: readonly Policy[];
}

/**
 * Collects the groups while the structures of a configuration are built. Each is made on first use.
 */
export interface GroupTable {
  readonly index: EndpointIndex;
  readonly groups: Group[];
  /** By the duration of the slow start, and by pool: the section in service, and that on standby. */
  readonly sections: Map<number, Map<string, (Section | null)[]>>;
}

export function createGroups(index: EndpointIndex): GroupTable {
  return { index, groups: [], sections: new Map() };
}

/**
 * Returns the section of a pool, which is made on first use. Null if the pool has no such
 * endpoints.
 */
export function getOrCreateSection(
  table: GroupTable,
  pool: string,
  standby: boolean,
  slowStartMs: number,
): Section | null {
  const byPool = getOrCompute(table.sections, slowStartMs, () => new Map());
  const known = getOrCompute(byPool, pool, () => []);
  const cached = known[Number(standby)];
  if (cached !== undefined) return cached;

  const sites = table.index.pools.get(pool)?.[standby ? "standby" : "service"] ?? [];
  const section = sites.length === 0 ? null : makeSection(table, pool, standby, slowStartMs, sites);
  known[Number(standby)] = section;
  return section;
}

function makeSection(
  table: GroupTable,
  pool: string,
  standby: boolean,
  slowStartMs: number,
  sites: readonly PoolSite[],
): Section {
  const { index, groups } = table;
  const whole = groups.length + (sites.length === 1 ? 0 : sites.length);
  const addGroup = (pop: Pop | null, endpoints: readonly number[]): number => {
    const families = endpoints.reduce(
      (all, endpoint) => all | findEndpointFamilies(index.endpoints[endpoint]!.endpoint),
      0,
    );
    groups.push({ pool, pop, endpoints, families, slowStartMs, whole });
    return groups.length - 1;
  };

  const byPop = new Map(sites.map((site) => [site.pop.id, addGroup(site.pop, site.endpoints)]));
  const allEndpoints = sites.flatMap((site) => site.endpoints).sort((a, b) => a - b);
  if (sites.length > 1) addGroup(null, allEndpoints);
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
