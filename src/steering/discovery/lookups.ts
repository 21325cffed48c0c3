// SPDX-License-Identifier: Apache-2.0
/** The key of a lookup, and what is kept about it beside its targets. */
import type { Found, Lookup, LookupFacts, Target } from "./types.ts";

const SOURCE = "source ";

/** Equal on all servers. It has no control characters. */
export function lookupKey(lookup: Lookup): string {
  if (lookup.kind !== "host") return SOURCE + lookup.key;
  const { name, subnet, isEndpoint } = lookup;
  // Keys are stored, so the last word stays as version 0.3 wrote it.
  return `host ${name}${subnet === undefined ? "" : ` ${subnet}`}${isEndpoint ? " steady" : ""}`;
}

/** The id of the source in a key; null for a host name. */
export function sourceOfKey(key: string): string | null {
  return key.startsWith(SOURCE) ? key.split(" ")[1]! : null;
}

/** `source eu`, `lb.example.` or `lb.example. 192.0.2.0/24`. */
export function lookupText(key: string): string {
  const source = sourceOfKey(key);
  return source === null ? key.replace(/^host | steady$/g, "") : SOURCE + source;
}

/** Times are UNIX times in milliseconds. */
export interface Failure {
  readonly sinceMs: number;
  readonly reason: string;
}

/** The list has shrunk too much, and the missing targets stay. */
export interface Hold {
  readonly sinceMs: number;
  /** Usable targets of the list before, and now. */
  readonly before: number;
  readonly listed: number;
  /** Targets that stay. */
  readonly held: number;
  /** An operator has accepted the list. The server that looks it up removes the others. */
  readonly isAccepted?: true;
}

export interface LookupState {
  /** False: it has only failed so far. */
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

/** A copy that later changes do not reach. */
export function foundOf({ state, targets }: Known): Found | null {
  if (!state.isAnswered) return null;
  const failing = state.failure && { failingSinceMs: state.failure.sinceMs };
  return { ...state.facts, ...failing, targets: new Map(targets) };
}
