// SPDX-License-Identifier: Apache-2.0
/**
 * Adds what is known from outside to the pools of a state: the targets of their sources, and then
 * the addresses of host names.
 *
 * Invariants
 *   P1  The result depends only on the state and on what `find` gives, so all servers have the same.
 *   P2  A state, a pool and an endpoint stay the same objects until they change.
 *   P3  Each call asks `find` for all lookups that the state needs.
 */

import { isOutside } from "../../base/common/probe.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { reachOf } from "../resource/chain.ts";
import { resourceOf } from "../resource/changes.ts";
import { byCode } from "../resource/decode/decode-rows.ts";
import type { DesiredState, Endpoint, Policy, Pool } from "../resource/types.ts";
import { onlyAllowed } from "./addresses.ts";
import { expandHosts } from "./hosts.ts";
import { membersOf } from "./members.ts";
import type { FindLookup, Found, Lookup } from "./types.ts";

type Rules = Pick<DesiredState, "pops" | "probes" | "sources" | "allowAddresses">;

interface Expanded extends Rules {
  readonly asked: readonly (readonly [Lookup, Found | null])[];
  readonly result: Pool;
}

const expandedPools = new WeakMap<Pool, Expanded>();
const expandedLists = new WeakMap<readonly Pool[], readonly Pool[]>();
const expandedStates = new WeakMap<DesiredState, DesiredState>();

export function expandPools<S extends DesiredState>(state: S, find: FindLookup): S {
  const before = expandedLists.get(state.pools) ?? state.pools;
  const made = state.pools.map((pool) => expandPool(pool, state, find));
  const pools = made.every((pool, i) => pool === before[i]) ? before : made;
  if (pools === state.pools) return state;
  expandedLists.set(state.pools, pools);
  const known = expandedStates.get(state);
  const result =
    known?.pools === pools ? known : { ...state, pools, policies: markPending(state, pools) };
  expandedStates.set(state, result);
  return result as S;
}

const keptPools = new WeakMap<Pool, Pool>();
const keptLists = new WeakMap<readonly Pool[], readonly Pool[]>();

/**
 * A pool that has nothing but new sources without an answer keeps the addresses that it had in
 * `before`. A typo in a source would be an outage otherwise.
 */
export function keepUnanswered(state: DesiredState, before: readonly Pool[]): DesiredState {
  const made = state.pools.map((pool) => {
    if (!pool.isPending || pool.discover === undefined || pool.endpoints.length > 0) return pool;
    if (!keptPools.has(pool)) {
      const old = resourceOf(before, pool.id)?.endpoints ?? [];
      const endpoints = old.filter(
        ({ pop, target }) => target === null && resourceOf(state.pops, pop),
      );
      keptPools.set(pool, endpoints.length === 0 ? pool : { ...pool, endpoints, isKept: true });
    }
    return keptPools.get(pool)!;
  });
  if (made.every((pool, i) => pool === state.pools[i])) return state;
  if (!keptLists.has(state.pools)) keptLists.set(state.pools, made);
  return { ...state, pools: keptLists.get(state.pools)! };
}

const pendingPolicies = new WeakMap<Policy, Policy>();

export function markPending({ policies }: DesiredState, pools: readonly Pool[]): readonly Policy[] {
  const pending = new Set(pools.filter(({ isPending }) => isPending).map(({ id }) => id));
  if (pending.size === 0) return policies;
  const all = new Map(policies.map((one) => [one.id, one]));
  return policies.map((policy) => {
    if (![...reachOf(policy, all).pools].some((id) => pending.has(id))) return policy;
    if (!pendingPolicies.has(policy)) pendingPolicies.set(policy, { ...policy, isPending: true });
    return pendingPolicies.get(policy)!;
  });
}

function expandPool(pool: Pool, rules: Rules, find: FindLookup): Pool {
  const { pops, probes, sources, allowAddresses } = rules;
  const known = expandedPools.get(pool);
  const isAlike =
    known?.pops === pops &&
    known.probes === probes &&
    known.sources === sources &&
    known.allowAddresses === allowAddresses;
  if (isAlike && known.asked.every(([lookup, found]) => find(lookup) === found))
    return known.result;
  const asked: [Lookup, Found | null][] = [];
  const noting: FindLookup = (lookup) => {
    asked.push([lookup, find(lookup)]);
    return asked.at(-1)![1];
  };
  const allowed = onlyAllowed(noting, pool.allowAddresses ?? allowAddresses);
  const isSent = (id: string): boolean => !isOutside(resourceOf(probes, id)?.kind ?? "tcp");
  const expanded = expandHosts(withDiscovered(pool, rules, allowed), allowed, isSent);
  if (asked.length === 0) return expanded;
  const isPending =
    asked.some(([{ kind }, found]) => kind !== "host" && found === null) ||
    expanded.endpoints.some(({ host, unresolved }) => host && unresolved === "pending");
  const endpoints = reusing(known?.result.endpoints ?? [], expanded.endpoints);
  const next: Pool = { ...expanded, endpoints, ...(isPending && { isPending }) };
  const result = known !== undefined && sameValue(known.result, next) ? known.result : next;
  expandedPools.set(pool, { pops, probes, sources, allowAddresses, asked, result } as Expanded);
  return result;
}

function withDiscovered(pool: Pool, { pops, sources = [] }: Rules, find: FindLookup): Pool {
  if (pool.discover === undefined) return pool;
  const members = pool.discover.flatMap((id) => {
    const source = resourceOf(sources, id);
    const found = source && find(source.lookup);
    return source && found ? membersOf(source, found, pops).endpoints : [];
  });
  const withRecords = (member: Endpoint): Endpoint => {
    const records = pool.popRecords?.find(({ pop }) => pop === member.pop)?.records;
    return records === undefined ? member : { ...member, records };
  };
  const added = withoutRepeats(
    pool.endpoints,
    members.sort((a, b) => byId(a, b) || byCode(placeOf(a), placeOf(b))),
  ).map(withRecords);
  return { ...pool, endpoints: [...pool.endpoints, ...added].sort(byId) };
}

/**
 * A machine that is listed twice, as with two ports, is one endpoint. A written one counts first,
 * then one that takes clients: a new process may have the address or the identity of one that is ending.
 */
function withoutRepeats(written: readonly Endpoint[], members: readonly Endpoint[]): Endpoint[] {
  const taken = new Set<string | null | undefined>();
  const isFirst = ({ id, v4, v6, host }: Endpoint): boolean => {
    const places = [`id ${id}`, v4, v6, host].filter(Boolean);
    if (places.some((place) => taken.has(place))) return false;
    for (const place of places) taken.add(place);
    return true;
  };
  written.forEach(isFirst);
  const { serving = [], ending = [] } = Object.groupBy(members, ({ drain }) =>
    drain ? "ending" : "serving",
  );
  return [...serving, ...ending].filter(isFirst);
}

/** `next` by id, with the objects of `before` where they are equal. */
function reusing(before: readonly Endpoint[], next: readonly Endpoint[]): readonly Endpoint[] {
  let at = 0;
  return next.toSorted(byId).map((one) => {
    while (at < before.length && before[at]!.id < one.id) at += 1;
    return sameValue(before[at], one) ? before[at]! : one;
  });
}

/** Orders targets of one identity alike on all servers. */
const placeOf = ({ v4, v6, host, probePort }: Endpoint): string =>
  `${v4} ${v6} ${host} ${probePort}`;

const byId = (a: Endpoint, b: Endpoint): number => byCode(a.id, b.id);
