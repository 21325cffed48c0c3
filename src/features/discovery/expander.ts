// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the answers of lookups to each desired state, and notes which lookups that takes.
 *
 * The state is asked for often, so it is made again only after `renew`. Until then each lookup keeps
 * the answer that it was first given, whatever arrives meanwhile.
 */
import { sameValue } from "../../base/common/same-value.ts";
import { type Cut, createLimiter, type Limits } from "../../reconciler/desired/outside-limits.ts";
import { onlyAllowed } from "../../steering/discovery/addresses.ts";
import { foundOf, type Known, lookupKey } from "../../steering/discovery/lookups.ts";
import { expandPools, keepUnanswered } from "../../steering/discovery/pools.ts";
import type { FindLookup, Found, Lookup } from "../../steering/discovery/types.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

/** It asks `find` for all that it wants at each call, and keeps the objects that do not change. */
export type Expansion = (state: DesiredState, find: FindLookup) => DesiredState;

export interface Expander {
  use(expansion: Expansion): void;
  extend(state: DesiredState): DesiredState;
  /** The pools of a state that is not in force, with the answers that are known. It starts no watch. */
  preview(state: DesiredState): DesiredState;
  /** What the last state has no room for. */
  cuts(): readonly Cut[];
  /** The last result of `extend`. */
  state(): DesiredState | undefined;
  /** The answer that is served, before addresses are filtered. */
  found(key: string): Found | null;
  /** What the last state needs, by key. */
  wanted(): ReadonlyMap<string, Lookup>;
  /** Lookups of the last state beyond the limit, which get no answer. */
  excess(): number;
  /** Takes the present answers of these lookups, and has the state made again. */
  renew(keys: Iterable<string>): void;
}

export const LOOKUPS_MAX = 200_000;

export function createExpander(
  knownOf: (key: string) => Known | null,
  limits: () => Limits,
  keep: (state: DesiredState) => DesiredState = (state) => state,
): Expander {
  const expansions: Expansion[] = [];
  const founds = new Map<string, Found | null>();
  let wanted: ReadonlyMap<string, Lookup> = new Map();
  let excess = 0;
  let cuts: readonly Cut[] = [];
  const limit = createLimiter();
  let last: { readonly from: DesiredState; readonly to: DesiredState } | null = null;
  let poolsBefore: DesiredState["pools"] = [];
  const found = (key: string): Found | null => {
    if (!founds.has(key)) founds.set(key, answerOf(knownOf(key)));
    return founds.get(key)!;
  };
  const expand = (from: DesiredState): DesiredState => {
    const asked = new Map<string, Lookup>();
    const find: FindLookup = (lookup) => {
      const key = lookupKey(lookup);
      if (asked.size < LOOKUPS_MAX && !asked.has(key)) asked.set(key, lookup);
      if (asked.has(key)) return found(key);
      excess += 1;
      return null;
    };
    excess = 0;
    const allowed = onlyAllowed(find, from.allowAddresses);
    const expanded = keepUnanswered(expandPools(from, find), poolsBefore);
    poolsBefore = expanded.pools;
    const to = expansions.reduce((state, one) => one(state, allowed), expanded);
    for (const key of founds.keys()) if (!asked.has(key)) founds.delete(key);
    const isSame = ([key, lookup]: [string, Lookup]) => sameValue(wanted.get(key), lookup);
    if (asked.size !== wanted.size || !asked.entries().every(isSame)) wanted = asked;
    const limited = limit(to, limits());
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
        const before = founds.get(key);
        const next = before === undefined ? null : answerOf(knownOf(key));
        if (before !== undefined && !isSameAnswer(before, next)) founds.set(key, next);
      }
    },
  };
}

const answerOf = (known: Known | null): Found | null => known && foundOf(known);

function isSameAnswer(a: Found | null, b: Found | null): boolean {
  if (a === null || b === null) return a === b;
  if (a.targets.size !== b.targets.size || !sameValue(a, b, "targets")) return false;
  return a.targets.entries().every(([id, target]) => sameValue(target, b.targets.get(id)));
}
