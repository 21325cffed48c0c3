// SPDX-License-Identifier: Apache-2.0
/**
 * The types of discovery. A `Lookup` is a request to the outside: the addresses of a host name, or
 * a list of endpoints. A `Source` watches it, and reports the listed `Target`s to a `Sink`.
 *
 * Host names, ALIAS targets and lists of endpoints all take the same path: the source reports
 * targets, the store keeps them, and pure functions add them to the desired state.
 */
import type { ListLookup } from "../resource/types-sources.ts";

/** The addresses of a name. Each target has one address, which is also its id. */
export interface HostLookup {
  readonly kind: "host";
  /** Absolute, in lower case. */
  readonly name: string;
  /** The client subnet to send with the query, if any. */
  readonly subnet?: string;
  /**
   * The name belongs to an endpoint, not to an ALIAS. There are few of these, so each change is
   * reported at once.
   */
  readonly isEndpoint?: true;
}

/** Plain data. Equal lookups are made only once, however many users they have. */
export type Lookup = HostLookup | ListLookup;

/** The phases of a target (see phases.ts), the most useful first. */
export const phases = ["ready", "leaving", "failing", "starting", "gone"] as const;
export type Phase = (typeof phases)[number];

/** One machine, process or address that a source lists. */
export interface Target {
  /** Unique in its lookup, and stable for the lifetime of the target. */
  readonly id: string;
  readonly v4?: string;
  readonly v6?: string;
  /** Instead of addresses: a name that has to be looked up in turn. Absolute, in lower case. */
  readonly host?: string;
  readonly port?: number;
  /** Without a weight label, the target's weight is this multiple of its source's weight. */
  readonly weightFactor?: number;
  /** Absent if the target is ready. */
  readonly phase?: Exclude<Phase, "ready">;
  /** Stored with every `phase`, for servers of version 0.3. The server sets it, not the source. */
  readonly drain?: true;
  /** The target is held: the source lists others, but no longer this one (W7 in watch.ts). */
  readonly isHeld?: true;
  /** Only the labels that the lookup asks for. */
  readonly labels?: Readonly<Record<string, string>>;
  /** UNIX time in milliseconds at which it was first listed. The server sets it, not the source. */
  readonly sinceMs?: number;
}

/** Facts that a source reports about the lookup as a whole. */
export interface LookupFacts {
  /** The full TTL of a DNS answer. */
  readonly ttlSecs?: number;
  /** The answer to a client subnet had scope 0. */
  readonly ignoresSubnet?: true;
  /** The name does not exist. */
  readonly missing?: true;
  /** The failure concerns only this address family; the other one is current. */
  readonly failingFamily?: 4 | 6;
  /** What is wrong with a part of the list, for the operator. */
  readonly warning?: string;
}

/** Receives the reports of a source. */
export interface Sink {
  /** Reports the complete list of targets. This ends a failure. */
  replace(targets: readonly Target[], facts?: LookupFacts): void;
  /** Reports a change to the previous list. */
  change(put: readonly Target[], removed: readonly string[], facts?: LookupFacts): void;
  /** Reports that the lookup fails. The last targets stay, and the source retries by itself. */
  fail(reason: string): void;
}

/** Watches one lookup until `signal` ends it. It bounds its own time and memory, and never throws. */
export type Source<L extends Pick<Lookup, "kind"> = Lookup> = (
  lookup: L,
  sink: Sink,
  signal: AbortSignal,
  context: SourceContext,
) => void;

/** Settings and knowledge of this server, which are not part of the lookup. */
export interface SourceContext {
  /** `node.resolvers`, with ports. If empty, the system's resolvers are used. */
  readonly resolvers: readonly string[];
  /** The last known result of the lookup before the source started. */
  readonly last?: Found | null;
}

/** The current result of a lookup. It stays the same object until it changes. */
export interface Found extends LookupFacts {
  /** By id. */
  readonly targets: ReadonlyMap<string, Target>;
  /** UNIX time in milliseconds since which the source has been failing. Absent while it works. */
  readonly failingSinceMs?: number;
  /** Number of addresses that were left out because they are not allowed. */
  readonly refused?: number;
}

/**
 * Returns the result of a lookup, or null if there is none yet. The call also makes the server
 * watch the lookup.
 */
export type FindLookup = (lookup: Lookup) => Found | null;
