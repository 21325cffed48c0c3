// SPDX-License-Identifier: Apache-2.0
/**
 * What is asked of the outside, what comes back, and the interface of all that is asked.
 *
 * Host names, targets of ALIAS and lists of endpoints take one way: a `Source` reports targets for a
 * `Lookup`, the store keeps them, and pure functions add them to the desired state.
 */
import type { ListLookup } from "../resource/types-sources.ts";

/** The addresses of a name. Each target has one address, which is also its id. */
export interface HostLookup {
  readonly kind: "host";
  /** Absolute, in lower case. */
  readonly name: string;
  /** The client subnet to ask with; not given: none. */
  readonly subnet?: string;
  /** Of an endpoint, not of an ALIAS. There are few of these, so each change is reported at once. */
  readonly isEndpoint?: true;
}

/** Plain data. Equal lookups are made once, whoever wants them. */
export type Lookup = HostLookup | ListLookup;

/** Of the life cycle in phases.ts, the most useful first. */
export const phases = ["ready", "leaving", "failing", "starting", "gone"] as const;
export type Phase = (typeof phases)[number];

/** One thing that a source lists. */
export interface Target {
  /** Unique in its lookup, and the same for as long as the thing lives. */
  readonly id: string;
  readonly v4?: string;
  readonly v6?: string;
  /** Instead of addresses: a name that has to be looked up in turn. Absolute, in lower case. */
  readonly host?: string;
  readonly port?: number;
  /** Without a label for its weight, it has this multiple of the weight of its source. */
  readonly weightFactor?: number;
  /** Not given: ready. */
  readonly phase?: Exclude<Phase, "ready">;
  /** Stored with every `phase`, for servers of version 0.3. The server sets it, not the source. */
  readonly drain?: true;
  /** The source lists others, but not this one any more (W7 of watch.ts). */
  readonly isHeld?: true;
  /** Only those that the lookup asks for. */
  readonly labels?: Readonly<Record<string, string>>;
  /** UNIX time in milliseconds at which it was first listed. The server sets it, not the source. */
  readonly sinceMs?: number;
}

/** What a source says about a lookup as a whole. */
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

/** Where a source reports to. */
export interface Sink {
  /** All targets. It ends a failure. */
  replace(targets: readonly Target[], facts?: LookupFacts): void;
  /** A difference to what was reported before. */
  change(put: readonly Target[], removed: readonly string[], facts?: LookupFacts): void;
  /** Nothing is known at the moment. The last targets stay, and the source tries again by itself. */
  fail(reason: string): void;
}

/** Watches one lookup until `signal` ends it. It bounds its own time and memory, and never throws. */
export type Source<L extends Pick<Lookup, "kind"> = Lookup> = (
  lookup: L,
  sink: Sink,
  signal: AbortSignal,
  context: SourceContext,
) => void;

/** What belongs to this server, and not to the lookup. */
export interface SourceContext {
  /** `node.resolvers`, with ports; empty: those of the system. */
  readonly resolvers: readonly string[];
  /** What was known of the lookup before the source started. */
  readonly last?: Found | null;
}

/** What is known of a lookup. It stays the same object until it changes. */
export interface Found extends LookupFacts {
  /** By id. */
  readonly targets: ReadonlyMap<string, Target>;
  /** UNIX time in milliseconds since which the source fails; not given: it works. */
  readonly failingSinceMs?: number;
  /** Number of addresses that were left out because they are not allowed. */
  readonly refused?: number;
}

/** Null: nothing is known yet. Asking for a lookup is what makes a server watch it. */
export type FindLookup = (lookup: Lookup) => Found | null;
