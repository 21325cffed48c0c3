// SPDX-License-Identifier: Apache-2.0
/**
 * Finds out where the users of each resolver are, with the help of their browsers. A browser looks
 * up a unique name, and sends this name with its measurements. The address that queried the name is
 * its resolver.
 *
 * Anybody can send any report, so no single report is trusted: networks of users are counted, and
 * more than half of them must be in one country.
 *
 * Invariants
 *   V1  A resolver has a place only if users of at least USERS_MIN networks have used it within a
 *       day.
 *   V2  A name counts once, and only within NAME_MS after its query.
 *   V3  Memory has a bound: NAMES_MAX names, and USERS_MAX networks of users of each of
 *       RESOLVERS_MAX resolvers. For users, checksums and locations are stored, but no addresses.
 */
import { findMajorityPath, USERS_MIN } from "../geo/resolvers.ts";

const USERS_MAX = 64;
const RESOLVERS_MAX = 10_000;
const NAMES_MAX = 10_000;
const NAME_MS = 60_000;
const MAX_AGE_MS = 24 * 3_600_000;

/** A network of resolvers, such as `192.0.2.0/24`, in one map. */
export interface ResolverPlace {
  readonly map: string;
  readonly network: string;
  /** Location path of its users. */
  readonly path: string;
}

interface Resolver {
  readonly map: string;
  readonly network: string;
  /** By slot, which is chosen by the checksum of the user's network. */
  readonly users: Map<number, { readonly path: string; readonly at: number }>;
}

/** A mutable record with one owner. Both maps are ordered by age, the newest last. */
export interface ResolverTable {
  readonly names: Map<string, { readonly network: string; readonly at: number }>;
  readonly resolvers: Map<string, Resolver>;
}

export function createResolvers(): ResolverTable {
  return { names: new Map(), resolvers: new Map() };
}

/**
 * Records that a resolver in `network` has queried a unique name. Only the first query counts,
 * since others may repeat it.
 */
export function noteResolverQuery(
  { names }: ResolverTable,
  name: string,
  network: string,
  now: number,
) {
  if (names.has(name)) return;
  names.set(name, { network, at: now });
  for (const [old, { at }] of names) {
    if (names.size <= NAMES_MAX && at > now - NAME_MS) break;
    names.delete(old);
  }
}

/**
 * Records the report of the browser that looked up `name`. `user` is the checksum of its network,
 * and `places` its location in each map.
 */
export function noteResolverUser(
  { names, resolvers }: ResolverTable,
  name: string,
  user: number,
  places: readonly { readonly map: string; readonly path: string }[],
  now: number,
): void {
  const query = names.get(name);
  names.delete(name);
  if (query === undefined || query.at <= now - NAME_MS) return;

  const { network } = query;
  for (const { map, path } of places) {
    const key = `${map} ${network}`;
    const resolver = resolvers.get(key) ?? { map, network, users: new Map() };
    resolver.users.set((user >>> 0) % USERS_MAX, { path, at: now });
    resolvers.delete(key);
    resolvers.set(key, resolver);
  }

  for (const key of resolvers.keys()) {
    if (resolvers.size <= RESOLVERS_MAX) break;
    resolvers.delete(key);
  }
}

/** Lists the resolvers whose users have a common location (V1). */
export function listResolverPlaces({ resolvers }: ResolverTable, now: number): ResolverPlace[] {
  return [...resolvers.values()].flatMap(({ map, network, users }) => {
    const fresh = [...users.values()].filter(({ at }) => at > now - MAX_AGE_MS);
    const path = fresh.length < USERS_MIN ? null : findMajorityPath(fresh.map((user) => user.path));
    return path === null ? [] : [{ map, network, path }];
  });
}
