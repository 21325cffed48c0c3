// SPDX-License-Identifier: Apache-2.0
/**
 * Computes how a key rollover is aborted from each of its phases.
 *
 * New keys that no resolver can depend on yet are removed at once. In later phases the old and new
 * keys swap sides, and the normal phases lead back to the former keys, with the normal waits.
 */
import type { Position } from "./key-rollovers.ts";
import type { KeyState, ZoneKey } from "./key-state.ts";

/**
 * Returns the phase and keys with which the abort begins, or a text with the reason why it is
 * impossible.
 */
export function reverseRollover({ phase, keys, isLeaving }: KeyState): Position | string {
  if (isLeaving) return "signing is being turned off: set `dnssec: on` to keep the zone signed";
  switch (phase) {
    case "zsk-published":
      return { phase: "steady", keys: dropNewKeys(keys.map(restoreFormerKsk)) };
    case "ksk-published":
    case "algorithm-signing":
      return { phase: "steady", keys: dropNewKeys(keys) };
    case "ksk-ds":
      return { phase, keys: keys.map(swapKskSide) };
    case "algorithm-published":
      return { phase: "algorithm-withdrawn", keys: keys.map(withdrawNewAlgorithm) };
    case "algorithm-ds":
      return { phase, keys: keys.map(swapSide) };
    case "zsk-active":
    case "algorithm-withdrawn":
      return "the rollover is in its last phase, and finishing it is faster than reverting it";
    default:
      return "no rollover is under way";
  }
}

function dropNewKeys(keys: readonly ZoneKey[]): ZoneKey[] {
  return keys.flatMap(({ side, ...key }) => (side === "new" ? [] : key));
}

/** In a change to a single key, the "new" key is the former KSK, which must not be dropped. */
function restoreFormerKsk(key: ZoneKey): ZoneKey {
  return key.side === "new" && key.role === "csk" ? { ...key, role: "ksk", side: "old" } : key;
}

function swapSide(key: ZoneKey): ZoneKey {
  if (key.side === "new") return { ...key, side: "old", isForParent: false };
  return { ...key, side: "new", isForParent: key.signsKeys && key.role !== "zsk" };
}

function swapKskSide(key: ZoneKey): ZoneKey {
  if (key.side === undefined) return key;
  const signsZone = key.side === "old" && key.role === "csk" && key.signsKeys;
  return { ...swapSide(key), signsZone };
}

/** Swaps the sides, and unpublishes the keys of the new algorithm. */
function withdrawNewAlgorithm(key: ZoneKey): ZoneKey {
  if (key.side === "old") return { ...key, side: "new" };
  return { ...key, side: "old", isPublished: false, signsKeys: false };
}
