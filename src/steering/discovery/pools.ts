// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the results of lookups to the pools of the configuration (`DesiredState`), which is called
 * *expanding* them: first the endpoints that their discovery sources list, then the addresses of
 * endpoints that are given by host name. `find` returns the result of a lookup, or null before its
 * first answer; a pool that waits for one is *pending*. Results are cached by object identity.
 *
 * Invariants
 *   P1  The result depends only on the state and on the results of `find`, so it is equal on all
 *       servers.
 *   P2  An expanded state, pool or endpoint stays the same object until its content changes.
 *   P3  Each call passes all lookups that the state needs to `find`, which keeps them watched.
 */

import { isOutside } from "../../base/common/probe.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { collectPolicyReach } from "../resource/chain.ts";
import { findResource } from "../resource/changes.ts";
import { compareByCodeUnits } from "../resource/decode/decode-rows.ts";
import type { DesiredState, Endpoint, Policy, Pool } from "../resource/types.ts";
import { withAddressFilter } from "./addresses.ts";
import { expandHosts } from "./hosts.ts";
import { buildSourceMembers } from "./members.ts";
import type { FindLookup, Found, Lookup } from "./types.ts";

type ExpansionSettings = Pick<DesiredState, "pops" | "probes" | "sources" | "allowAddresses">;

/** A cached expansion of a pool, with the settings and the lookup results that it was made from. */
interface Expanded extends ExpansionSettings {
  readonly asked: readonly (readonly [Lookup, Found | null])[];
  readonly result: Pool;
}

const expandedPools = new WeakMap<Pool, Expanded>();
const expandedLists = new WeakMap<readonly Pool[], readonly Pool[]>();
const expandedStates = new WeakMap<DesiredState, DesiredState>();

/** Returns the state with expanded pools, or the same state if no pool needs a lookup. */
export function expandPools<S extends DesiredState>(state: S, find: FindLookup): S {
  // The list of the previous call is reused if every pool in it is unchanged (P2).
  const before = expandedLists.get(state.pools) ?? state.pools;
  const expanded = state.pools.map((pool) => expandPool(pool, state, find));
  const pools = expanded.every((pool, i) => pool === before[i]) ? before : expanded;
  if (pools === state.pools) return state;

  expandedLists.set(state.pools, pools);
  const cached = expandedStates.get(state);
  const result =
    cached?.pools === pools
      ? cached
      : { ...state, pools, policies: markPendingPolicies(state, pools) };
  expandedStates.set(state, result);
  return result as S;
}

const keptPools = new WeakMap<Pool, Pool>();
const keptLists = new WeakMap<readonly Pool[], readonly Pool[]>();

/**
 * A pending pool with discovery sources and no endpoint yet keeps the endpoints that it had in
 * `before`, the pools of the previous configuration. Otherwise a typo in a new source would cause
 * an outage. Endpoints with a CNAME target, or at a POP that is gone, are not kept.
 */
export function keepPoolsOfUnansweredSources(
  state: DesiredState,
  before: readonly Pool[],
): DesiredState {
  const pools = state.pools.map((pool) => {
    if (!pool.isPending || pool.discover === undefined || pool.endpoints.length > 0) return pool;
    if (!keptPools.has(pool)) {
      const old = findResource(before, pool.id)?.endpoints ?? [];
      const endpoints = old.filter(
        ({ pop, target }) => target === null && findResource(state.pops, pop),
      );
      keptPools.set(pool, endpoints.length === 0 ? pool : { ...pool, endpoints, isKept: true });
    }
    return keptPools.get(pool)!;
  });

  if (pools.every((pool, i) => pool === state.pools[i])) return state;
  if (!keptLists.has(state.pools)) keptLists.set(state.pools, pools);
  return { ...state, pools: keptLists.get(state.pools)! };
}

const pendingPolicies = new WeakMap<Policy, Policy>();

/** Marks each policy that uses a pool which still waits for the first answer of a lookup. */
export function markPendingPolicies(
  { policies }: DesiredState,
  pools: readonly Pool[],
): readonly Policy[] {
  const pending = new Set(pools.filter(({ isPending }) => isPending).map(({ id }) => id));
  if (pending.size === 0) return policies;

  const policiesById = new Map(policies.map((policy) => [policy.id, policy]));
  return policies.map((policy) => {
    if (![...collectPolicyReach(policy, policiesById).pools].some((id) => pending.has(id)))
      return policy;
    if (!pendingPolicies.has(policy)) pendingPolicies.set(policy, { ...policy, isPending: true });
    return pendingPolicies.get(policy)!;
  });
}

function expandPool(pool: Pool, settings: ExpansionSettings, find: FindLookup): Pool {
  const { pops, probes, sources, allowAddresses } = settings;
  const cached = expandedPools.get(pool);
  const hasSameSettings =
    cached?.pops === pops &&
    cached.probes === probes &&
    cached.sources === sources &&
    cached.allowAddresses === allowAddresses;
  // Checking the cached lookups passes them to `find`, so they stay watched (P3).
  if (hasSameSettings && cached.asked.every(([lookup, found]) => find(lookup) === found))
    return cached.result;

  const asked: [Lookup, Found | null][] = [];
  const findAndRecord: FindLookup = (lookup) => {
    asked.push([lookup, find(lookup)]);
    return asked.at(-1)![1];
  };
  const findAllowed = withAddressFilter(findAndRecord, pool.allowAddresses ?? allowAddresses);
  // Whether this server sends the probe itself. A verdict from outside, such as a push, needs no
  // address.
  const isSent = (id: string): boolean => !isOutside(findResource(probes, id)?.kind ?? "tcp");
  const expanded = expandHosts(withDiscovered(pool, settings, findAllowed), findAllowed, isSent);
  if (asked.length === 0) return expanded;

  // The pool waits for the first answer of a source's list, or for that of an endpoint's host name.
  const isPending =
    asked.some(([{ kind }, found]) => kind !== "host" && found === null) ||
    expanded.endpoints.some(({ host, unresolved }) => host && unresolved === "pending");
  const endpoints = reuseEqualEndpoints(cached?.result.endpoints ?? [], expanded.endpoints);
  const fresh: Pool = { ...expanded, endpoints, ...(isPending && { isPending }) };
  const result = cached !== undefined && sameValue(cached.result, fresh) ? cached.result : fresh;
  expandedPools.set(pool, { pops, probes, sources, allowAddresses, asked, result } as Expanded);
  return result;
}

/**
 * Adds the endpoints that the pool's sources list. Each gets the records that the pool has for its
 * POP.
 */
function withDiscovered(
  pool: Pool,
  { pops, sources = [] }: ExpansionSettings,
  find: FindLookup,
): Pool {
  if (pool.discover === undefined) return pool;
  const members = pool.discover.flatMap((id) => {
    const source = findResource(sources, id);
    const found = source && find(source.lookup);
    return source && found ? buildSourceMembers(source, found, pops).endpoints : [];
  });
  const withRecords = (member: Endpoint): Endpoint => {
    const records = pool.popRecords?.find(({ pop }) => pop === member.pop)?.records;
    return records === undefined ? member : { ...member, records };
  };
  const added = withoutRepeats(
    pool.endpoints,
    members.sort((a, b) => byId(a, b) || compareByCodeUnits(addressSortKey(a), addressSortKey(b))),
  ).map(withRecords);
  return { ...pool, endpoints: [...pool.endpoints, ...added].sort(byId) };
}

/**
 * Removes duplicates: a machine that is listed twice, as with two ports, is one endpoint. A
 * configured endpoint wins, then one that takes clients, because a new process may have the address
 * or identity of one that is ending.
 */
function withoutRepeats(configured: readonly Endpoint[], members: readonly Endpoint[]): Endpoint[] {
  const taken = new Set<string | null | undefined>();
  const claimIfNew = ({ id, v4, v6, host }: Endpoint): boolean => {
    const identities = [`id ${id}`, v4, v6, host].filter(Boolean);
    if (identities.some((identity) => taken.has(identity))) return false;
    for (const identity of identities) taken.add(identity);
    return true;
  };

  configured.forEach(claimIfNew);
  const { serving = [], ending = [] } = Object.groupBy(members, ({ drain }) =>
    drain ? "ending" : "serving",
  );
  return [...serving, ...ending].filter(claimIfNew);
}

/** Sorts `next` by id, and reuses the objects of `before` that are equal (P2). */
function reuseEqualEndpoints(
  before: readonly Endpoint[],
  next: readonly Endpoint[],
): readonly Endpoint[] {
  let index = 0;
  return next.toSorted(byId).map((endpoint) => {
    while (index < before.length && before[index]!.id < endpoint.id) index += 1;
    return sameValue(before[index], endpoint) ? before[index]! : endpoint;
  });
}

/** A tie-breaker that sorts targets with one identity in the same order on all servers. */
const addressSortKey = ({ v4, v6, host, probePort }: Endpoint): string =>
  `${v4} ${v6} ${host} ${probePort}`;

const byId = (a: Endpoint, b: Endpoint): number => compareByCodeUnits(a.id, b.id);
