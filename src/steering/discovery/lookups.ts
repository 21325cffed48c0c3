// SPDX-License-Identifier: Apache-2.0
/**
 * Keys and stored state of lookups. A lookup is a host name, or a source's list of endpoints, that
 * the server keeps asking for outside. Beside its targets, the server keeps its last failure and
 * its hold.
 */
import type { Found, Lookup, LookupFacts, Target } from "./types.ts";

const SOURCE = "source ";

/** The key is the same on all servers, and has no control characters. */
export function lookupKey(lookup: Lookup): string {
  if (lookup.kind !== "host") return SOURCE + lookup.key;
  const { name, subnet, isEndpoint } = lookup;
  // `steady` marks the lookup of an endpoint. Keys are stored, so the word is that of version 0.3.
  return `host ${name}${subnet === undefined ? "" : ` ${subnet}`}${isEndpoint ? " steady" : ""}`;
}

/** The id of the source in a key; null for a host name. */
export function sourceIdFromLookupKey(key: string): string | null {
  return key.startsWith(SOURCE) ? key.split(" ")[1]! : null;
}

/** Formats a key for display: `source eu`, `lb.example.` or `lb.example. 192.0.2.0/24`. */
export function lookupKeyToText(key: string): string {
  const source = sourceIdFromLookupKey(key);
  return source === null ? key.replace(/^host | steady$/g, "") : SOURCE + source;
}

/** An ongoing failure of a lookup. `sinceMs` is UNIX time, here and in `Hold`. */
export interface Failure {
  readonly sinceMs: number;
  readonly reason: string;
}

/** The list has shrunk suspiciously, so its missing targets are kept in service (see watch.ts). */
export interface Hold {
  readonly sinceMs: number;
  /** Number of usable targets before the list shrank, and in the current list. */
  readonly before: number;
  readonly listed: number;
  /** Number of missing targets that are kept. */
  readonly held: number;
  /**
   * An operator has accepted the shorter list. The server that makes the lookup removes the held
   * targets.
   */
  readonly isAccepted?: true;
}

export interface LookupState {
  /** False while the lookup has only failed. */
  readonly isAnswered: boolean;
  readonly facts: LookupFacts;
  readonly failure?: Failure | undefined;
  readonly hold?: Hold | undefined;
}

/** A lookup with its targets, from the store or from this server's own source. */
export interface Known {
  readonly state: LookupState;
  readonly targets: ReadonlyMap<string, Target>;
}

/** Takes a snapshot that later changes do not affect. Null if the lookup has no answer yet. */
export function snapshotLookup({ state, targets }: Known): Found | null {
  if (!state.isAnswered) return null;
  const failing = state.failure && { failingSinceMs: state.failure.sinceMs };
  return { ...state.facts, ...failing, targets: new Map(targets) };
}
