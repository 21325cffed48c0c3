// SPDX-License-Identifier: Apache-2.0
/**
 * The last state changes: the subject, the old and new state, the time and the reason.
 *
 * They are kept in addition to the log, so that operators can see what happened to a POP in the
 * last hour without a log collector. The ring has a fixed capacity, because a flapping endpoint
 * must not use up memory. Dropped entries are in the log, and are counted here.
 *
 * Invariants
 *   T1  Sequence numbers rise by one from 1, over restarts too as far as the earlier ones are
 *       known, so a reader that requests the entries after n can see if it missed any.
 *   T2  At most `capacity` transitions are kept; the oldest goes first.
 *   T3  Only real changes are recorded: `from` and `to` differ.
 */
import { assert } from "../../base/common/assert.ts";

/** What can turn. The subject is the operator's own name for the thing. */
export type TransitionKind =
  | "endpoint"
  | "pop"
  | "pool"
  | "policy"
  | "zone"
  | "dnssec"
  | "map"
  | "probe"
  | "load"
  | "source"
  | "forced"
  | "anycast"
  | "rollout"
  | "worker"
  | "store"
  | "server";

/** One change of state. `atMs` is UNIX time, stamped by whoever saw the change. */
export interface TransitionInput {
  readonly atMs: number;
  readonly kind: TransitionKind;
  readonly subject: string;
  readonly from: string;
  readonly to: string;
  readonly reason: string;
}

export interface Transition extends TransitionInput {
  /** Place in the history of this server, from 1. */
  readonly sequence: number;
  /** The same time for people, ISO 8601 in UTC. */
  readonly at: string;
}

/** Which transitions to give. All conditions hold together; `limit` keeps the newest. */
export interface TransitionQuery {
  readonly after?: number;
  readonly kinds?: readonly string[] | undefined;
  readonly subject?: string;
  readonly limit?: number;
}

export interface TransitionRing {
  /** Records a change, or gives null when nothing turned (T3). */
  readonly record: (input: TransitionInput) => Transition | null;
  /** Oldest first. */
  readonly list: (query?: TransitionQuery) => readonly Transition[];
  /** Calls back soon after changes, once for many, until the function that it gives is called. */
  readonly listen: (listener: () => void) => () => void;
  /** How many were ever recorded, and how many of them the ring no longer holds. */
  readonly counts: () => { readonly recorded: number; readonly dropped: number };
}

/** A month of a calm network, an hour of a bad one; about 1 MB. */
const TRANSITIONS_MAX = 4096;

/** Makes an empty ring. `onRecord` sees each transition once, for the log and for webhooks. */
export function createTransitionRing(
  options: {
    readonly capacity?: number;
    /** Of an earlier run, oldest first and without gaps. */
    readonly earlier?: readonly Transition[];
    readonly onRecord?: (transition: Transition) => void;
  } = {},
): TransitionRing {
  const capacity = options.capacity ?? TRANSITIONS_MAX;
  assert(Number.isInteger(capacity) && capacity > 0, "capacity of a transition ring");
  const kept: Transition[] = [];
  let recorded = 0;
  let held = 0;
  let last = { atMs: Number.NaN, at: "" };
  const listeners = new Set<() => void>();
  let isNotified = true;
  const notify = (): void => {
    isNotified = true;
    for (const listener of listeners) listener();
  };
  const keep = (transition: Transition): void => {
    // The sequence number names the place: the newest overwrites what is `capacity` older.
    kept[(transition.sequence - 1) % capacity] = transition;
    recorded = transition.sequence;
    held = Math.min(capacity, held + 1);
  };
  for (const transition of options.earlier ?? []) keep(transition);

  return {
    record(input) {
      if (input.from === input.to) return null;
      // A start with many zones has hundreds in each millisecond.
      if (input.atMs !== last.atMs)
        last = { atMs: input.atMs, at: new Date(input.atMs).toISOString() };
      const { at } = last;
      const transition: Transition = { sequence: recorded + 1, at, ...input };
      keep(transition);
      options.onRecord?.(transition);
      if (isNotified && listeners.size > 0) {
        isNotified = false;
        setImmediate(notify);
      }
      return transition;
    },

    listen(listener) {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },

    list(query = {}) {
      const found: Transition[] = [];
      const limit = query.limit ?? capacity;
      const oldest = Math.max(recorded - held, query.after ?? 0);
      for (let sequence = recorded; sequence > oldest && found.length < limit; sequence -= 1) {
        const transition = kept[(sequence - 1) % capacity]!;
        if (query.kinds?.includes(transition.kind) === false) continue;
        if (query.subject !== undefined && transition.subject !== query.subject) continue;
        found.push(transition);
      }
      return found.reverse();
    },

    counts: () => ({ recorded, dropped: recorded - held }),
  };
}
