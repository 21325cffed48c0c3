// SPDX-License-Identifier: Apache-2.0
/**
 * Expands the desired state with the results of lookups: pools get the endpoints that host names
 * and sources yield. It also records which lookups the state needs, so that they can be started.
 *
 * The state is requested often, so the expansion is cached until its input changes or `renew` is
 * called. Each lookup keeps the result with which it was first used until it is renewed, even if a
 * newer one has arrived.
 */
import { sameValue } from "../../base/common/same-value.ts";
import { type Cut, createLimiter, type Limits } from "../../reconciler/desired/outside-limits.ts";
import { withAddressFilter } from "../../steering/discovery/addresses.ts";
import { type Known, lookupKey, snapshotLookup } from "../../steering/discovery/lookups.ts";
import { expandPools, keepPoolsOfUnansweredSources } from "../../steering/discovery/pools.ts";
import type { FindLookup, Found, Lookup } from "../../steering/discovery/types.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

/**
 * A further step of expansion. At each call it must pass every lookup that it needs to `find`, and
 * it must reuse unchanged objects.
 */
export type Expansion = (state: DesiredState, find: FindLookup) => DesiredState;

export interface Expander {
  /** Adds a step that runs after the expansion of pools. */
  use(expansion: Expansion): void;
  /** Returns the expanded state. */
  extend(state: DesiredState): DesiredState;
  /**
   * Expands the pools of a state that is not in force, from the known results. It starts no lookup.
   */
  preview(state: DesiredState): DesiredState;
  /** The endpoints that were cut from the last state because they exceed a limit. */
  cuts(): readonly Cut[];
  /** The last result of `extend`. */
  state(): DesiredState | undefined;
  /** The result of a lookup that is being served, before addresses are filtered. */
  found(key: string): Found | null;
  /** The lookups that the last state needs, by key. */
  wanted(): ReadonlyMap<string, Lookup>;
  /** How many requests for lookups exceeded LOOKUPS_MAX in the last state. They get no result. */
  excess(): number;
  /** Adopts the current results of these lookups, and drops the cached state. */
  renew(keys: Iterable<string>): void;
}

export const LOOKUPS_MAX = 200_000;

export function createExpander(
  getKnown: (key: string) => Known | null,
  limits: () => Limits,
  keep: (state: DesiredState) => DesiredState = (state) => state,
): Expander {
  const expansions: Expansion[] = [];
  const servedResults = new Map<string, Found | null>();
  let wanted: ReadonlyMap<string, Lookup> = new Map();
  let excess = 0;
  let cuts: readonly Cut[] = [];
  const applyLimits = createLimiter();
  let last: { readonly from: DesiredState; readonly to: DesiredState } | null = null;
  let poolsBefore: DesiredState["pools"] = [];

  const found = (key: string): Found | null => {
    if (!servedResults.has(key)) servedResults.set(key, knownToFound(getKnown(key)));
    return servedResults.get(key)!;
  };

  const expand = (from: DesiredState): DesiredState => {
    const needed = new Map<string, Lookup>();
    const find: FindLookup = (lookup) => {
      const key = lookupKey(lookup);
      if (needed.size < LOOKUPS_MAX && !needed.has(key)) needed.set(key, lookup);
      if (needed.has(key)) return found(key);
      excess += 1;
      return null;
    };

    excess = 0;
    const allowed = withAddressFilter(find, from.allowAddresses);
    const expanded = keepPoolsOfUnansweredSources(expandPools(from, find), poolsBefore);
    poolsBefore = expanded.pools;
    const extended = expansions.reduce((state, expansion) => expansion(state, allowed), expanded);

    for (const key of servedResults.keys()) if (!needed.has(key)) servedResults.delete(key);
    const isSame = ([key, lookup]: [string, Lookup]) => sameValue(wanted.get(key), lookup);
    if (needed.size !== wanted.size || !needed.entries().every(isSame)) wanted = needed;

    const limited = applyLimits(extended, limits());
    ({ cuts } = limited);
    return keep(limited.state);
  };

  return {
    use: (expansion) => void expansions.push(expansion),
    extend(from) {
      if (last?.from !== from) last = { from, to: expand(from) };
      return last.to;
    },
    preview: (state) => expandPools(state, (lookup) => found(lookupKey(lookup))),
    cuts: () => cuts,
    state: () => last?.to,
    found,
    wanted: () => wanted,
    excess: () => excess,
    renew(keys) {
      last = null;
      for (const key of keys) {
        const before = servedResults.get(key);
        const next = before === undefined ? null : knownToFound(getKnown(key));
        if (before !== undefined && !isSameAnswer(before, next)) servedResults.set(key, next);
      }
    },
  };
}

const knownToFound = (known: Known | null): Found | null => known && snapshotLookup(known);

function isSameAnswer(a: Found | null, b: Found | null): boolean {
  if (a === null || b === null) return a === b;
  if (a.targets.size !== b.targets.size || !sameValue(a, b, "targets")) return false;
  return a.targets.entries().every(([id, target]) => sameValue(target, b.targets.get(id)));
}
