// SPDX-License-Identifier: Apache-2.0
/**
 * Combines the configuration in force with that of a staged revision, which only a part of the
 * clients gets: both are in one table, and a hash of the client decides (src/serving/answer/pick.ts D5).
 *
 * Policies are staged, with the pools, maps, probes, sources and sources of load that they use. What differs
 * stands beside the version in force under another id (staged-id.ts); what is equal is shared.
 *
 * Invariants
 *   S1  Without the share the result answers exactly as the configuration in force.
 *   S2  What a client cannot get by its address alone is not staged, and comes into force with the
 *       whole revision: records of zones, which names are steered by which policy, and the place,
 *       capacity and state of POPs.
 *   S3  A policy, a pool or a map that differs only in its id picks the same endpoints for a client,
 *       because hashes use the plain id. So nobody moves when the revision comes into force whole.
 */
import { sameValue } from "../../base/common/same-value.ts";
import { stagedId } from "../../base/common/staged-id.ts";
import { namedPolicy } from "./chain.ts";
import type { DesiredState, GeoMap, Policy, Pool } from "./types.ts";
import type { DiscoverySource } from "./types-sources.ts";

/** A revision for a part of the clients. */
export interface Staged {
  readonly revision: number;
  readonly state: DesiredState;
  /** 256ths of the clients, 1..255. */
  readonly share: number;
}

/** For a change by API that cannot go into the staged revision. */
export const lostToRolloutText = (cause: string): string =>
  `the revision that is being rolled out ${cause}: this change lasts only until the rollout is complete`;

export interface WithStaged {
  readonly state: DesiredState;
  /** Policies that differ, by their plain ids. */
  readonly policies: readonly string[];
}

interface Resource {
  readonly id: string;
}

type Kind = "policies" | "pools" | "maps" | "probes" | "loads" | "sources" | "pops";

/** The resources of one kind, as they get into the result. */
interface Shelf<T extends Resource> {
  /** The id under which the staged version is found, which is added if it has to be. */
  take(id: string): string;
  readonly added: readonly T[];
}

export function withStaged(before: DesiredState, { revision, state, share }: Staged): WithStaged {
  const shelfOf = <T extends Resource>(kind: Kind, adapt: (one: T) => T = (one) => one): Shelf<T> =>
    createShelf(
      byId((before[kind] ?? []) as unknown as readonly T[]),
      byId((state[kind] ?? []) as unknown as readonly T[]),
      revision,
      adapt,
    );
  const pops = shelfOf("pops");
  const probes = shelfOf("probes");
  const loads = shelfOf("loads");
  // S2: a POP that both have is that of the configuration in force.
  const known = new Set(before.pops.map(({ id }) => id));
  const newPops = new Set(state.pops.map(({ id }) => id).filter((id) => !known.has(id)));
  const takePop = (id: string | null): void => {
    if (id !== null && newPops.has(id)) pops.take(id);
  };
  const maps: Shelf<GeoMap> = shelfOf("maps", (map) => {
    // A network may be at a POP, also at one without endpoints.
    for (const { location } of [...map.networks, ...map.asns]) takePop(location);
    return map;
  });
  const sources: Shelf<DiscoverySource> = shelfOf("sources", (source) => {
    // A label may name any POP.
    for (const pop of newPops) takePop(pop);
    return source;
  });
  const pools: Shelf<Pool> = shelfOf("pools", (pool) => {
    for (const { pop } of pool.endpoints) takePop(pop);
    const load = pool.load ? { load: loads.take(pool.load) } : {};
    const discover = pool.discover && { discover: pool.discover.map(sources.take) };
    const outside = { ...discover, ...otherAllowed(pool, before, state) };
    return { ...withProbes(pool, probes.take), ...load, ...outside };
  });
  const policies: Shelf<Policy> = shelfOf("policies", (policy) => ({
    ...policy,
    map: maps.take(policy.map),
    match: policy.match.map((row) => ({
      ...row,
      pools: row.pools.map((entry) => {
        const named = namedPolicy(entry);
        return named === null ? pools.take(entry) : `policy:${policies.take(named)}`;
      }),
    })),
  }));
  const staged = byId(state.policies);
  const changed = new Map<string, string>();
  for (const { id } of before.policies) {
    const taken = staged.has(id) ? policies.take(id) : id;
    if (taken !== id) changed.set(id, taken);
  }
  const inForce = before.policies.map((policy) => {
    const other = changed.get(policy.id);
    return other === undefined ? policy : { ...policy, staged: { policy: other, share } };
  });
  return {
    policies: [...changed.keys()],
    state: {
      ...before,
      pops: merged(before.pops, pops),
      pools: merged(before.pools, pools),
      probes: merged(before.probes, probes),
      loads: merged(before.loads ?? [], loads),
      ...(sources.added.length > 0 && { sources: merged(before.sources ?? [], sources) }),
      maps: merged(before.maps, maps),
      policies: merged(inForce, policies),
    },
  };
}

function merged<T extends Resource>(own: readonly T[], { added }: { added: readonly Resource[] }) {
  return [...own, ...(added as readonly T[])].sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** Replaces the ids of probes, also those of single endpoints. */
function withProbes(pool: Pool, take: (id: string) => string): Pool {
  const endpoints = pool.endpoints.map((one) =>
    one.probes === undefined ? one : { ...one, probes: one.probes.map(take) },
  );
  return { ...pool, endpoints, probes: pool.probes.map(take) };
}

/** A pool that gets addresses from outside takes the staged rules for them along. */
function otherAllowed(pool: Pool, before: DesiredState, { allowAddresses = [] }: DesiredState) {
  const isConcerned = pool.discover ?? pool.endpoints.some(({ host, target }) => host ?? target);
  return (
    isConcerned && !sameValue(before.allowAddresses ?? [], allowAddresses) && { allowAddresses }
  );
}

/** `adapt` replaces references, and so takes what is referred to. */
function createShelf<T extends Resource>(
  before: ReadonlyMap<string, T>,
  staged: ReadonlyMap<string, T>,
  revision: number,
  adapt: (one: T) => T,
): Shelf<T> {
  const taken = new Map<string, string>();
  const added: T[] = [];
  return {
    added,
    take(id) {
      const found = taken.get(id);
      if (found !== undefined) return found;
      const adapted = adapt(staged.get(id)!);
      const own = before.get(id);
      const as = own === undefined || sameValue(own, adapted) ? id : stagedId(id, revision);
      taken.set(id, as);
      if (own === undefined || as !== id) added.push({ ...adapted, id: as });
      return as;
    },
  };
}

function byId<T extends Resource>(list: readonly T[]): ReadonlyMap<string, T> {
  return new Map(list.map((one) => [one.id, one]));
}
