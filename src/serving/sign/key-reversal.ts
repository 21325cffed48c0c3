// SPDX-License-Identifier: Apache-2.0
/**
 * The way back from each phase of a rollover.
 *
 * New keys that no resolver can depend on yet leave at once. Later the two sides change places, and the
 * usual phases lead to the former keys, with the usual waits.
 */
import type { Position } from "./key-rollovers.ts";
import type { KeyState, ZoneKey } from "./key-state.ts";

/** A text says why there is none. */
export function rolloverReversal({ phase, keys, isLeaving }: KeyState): Position | string {
  if (isLeaving) return "signing is being turned off: set `dnssec: on` to keep the zone signed";
  switch (phase) {
    case "zsk-published":
      return { phase: "steady", keys: withoutNew(keys.map(asFormerKsk)) };
    case "ksk-published":
    case "algorithm-signing":
      return { phase: "steady", keys: withoutNew(keys) };
    case "ksk-ds":
      return { phase, keys: keys.map(swappedKsk) };
    case "algorithm-published":
      return { phase: "algorithm-withdrawn", keys: keys.map(withdrawn) };
    case "algorithm-ds":
      return { phase, keys: keys.map(swapped) };
    case "zsk-active":
    case "algorithm-withdrawn":
      return "the rollover is in its last phase, and finishing it is faster than reverting it";
    default:
      return "no rollover is under way";
  }
}

function withoutNew(keys: readonly ZoneKey[]): ZoneKey[] {
  return keys.flatMap(({ side, ...key }) => (side === "new" ? [] : key));
}

/** On the way to a single key, the new side is the KSK. */
function asFormerKsk(key: ZoneKey): ZoneKey {
  return key.side === "new" && key.role === "csk" ? { ...key, role: "ksk", side: "old" } : key;
}

function swapped(key: ZoneKey): ZoneKey {
  if (key.side === "new") return { ...key, side: "old", isForParent: false };
  return { ...key, side: "new", isForParent: key.signsKeys && key.role !== "zsk" };
}

function swappedKsk(key: ZoneKey): ZoneKey {
  if (key.side === undefined) return key;
  const signsZone = key.side === "old" && key.role === "csk" && key.signsKeys;
  return { ...swapped(key), signsZone };
}

function withdrawn(key: ZoneKey): ZoneKey {
  if (key.side === "old") return { ...key, side: "new" };
  return { ...key, side: "old", isPublished: false, signsKeys: false };
}
