// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the latest state changes (transitions) in a ring buffer, each with its subject, old and new
 * state, time and reason.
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

/**
 * The kinds of things that change state. A transition's subject is the operator's own name for the
 * thing.
 */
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
  /** Position in the history of this server, from 1. */
  readonly sequence: number;
  /** The same time for people, ISO 8601 in UTC. */
  readonly at: string;
}

/** A filter for transitions. All conditions must hold; `limit` keeps the newest. */
export interface TransitionQuery {
  /** Only transitions with a higher sequence number. */
  readonly after?: number;
  readonly kinds?: readonly string[] | undefined;
  readonly subject?: string;
  readonly limit?: number;
}

export interface TransitionRing {
  /** Records a change. Returns null if `from` equals `to` (T3). */
  readonly record: (input: TransitionInput) => Transition | null;
  /** Oldest first. */
  readonly list: (query?: TransitionQuery) => readonly Transition[];
  /**
   * Calls back soon after changes, once for a burst of them. Returns a function that unsubscribes.
   */
  readonly listen: (listener: () => void) => () => void;
  /** How many were ever recorded, and how many of them the ring no longer holds. */
  readonly counts: () => { readonly recorded: number; readonly dropped: number };
}

/** Enough for a month of a calm network, or an hour of a bad one. It takes about 1 MB. */
const TRANSITIONS_MAX = 4096;

/** Makes an empty ring. `onRecord` sees each transition once, for the log and for webhooks. */
export function createTransitionRing(
  options: {
    readonly capacity?: number;
    /** Transitions of a previous run, oldest first and without gaps. */
    readonly earlier?: readonly Transition[];
    readonly onRecord?: (transition: Transition) => void;
  } = {},
): TransitionRing {
  const capacity = options.capacity ?? TRANSITIONS_MAX;
  assert(Number.isInteger(capacity) && capacity > 0, "capacity of a transition ring");

  const ring: Transition[] = [];
  let recordedCount = 0;
  let heldCount = 0;
  let lastTime = { atMs: Number.NaN, at: "" };
  const listeners = new Set<() => void>();
  // False while a call of `notify` is scheduled.
  let isNotified = true;

  const notify = (): void => {
    isNotified = true;
    for (const listener of listeners) listener();
  };

  const store = (transition: Transition): void => {
    // The sequence number determines the index, so the newest entry overwrites the oldest.
    ring[(transition.sequence - 1) % capacity] = transition;
    recordedCount = transition.sequence;
    heldCount = Math.min(capacity, heldCount + 1);
  };
  for (const transition of options.earlier ?? []) store(transition);

  return {
    record(input) {
      if (input.from === input.to) return null;

      // Reuse the formatted time, because a start with many zones has hundreds of transitions per
      // millisecond.
      if (input.atMs !== lastTime.atMs)
        lastTime = { atMs: input.atMs, at: new Date(input.atMs).toISOString() };
      const { at } = lastTime;

      const transition: Transition = { sequence: recordedCount + 1, at, ...input };
      store(transition);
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
      const matches: Transition[] = [];
      const limit = query.limit ?? capacity;
      // The sequence number just before the oldest entry that is wanted.
      const lastExcluded = Math.max(recordedCount - heldCount, query.after ?? 0);
      for (
        let sequence = recordedCount;
        sequence > lastExcluded && matches.length < limit;
        sequence -= 1
      ) {
        const transition = ring[(sequence - 1) % capacity]!;
        if (query.kinds?.includes(transition.kind) === false) continue;
        if (query.subject !== undefined && transition.subject !== query.subject) continue;
        matches.push(transition);
      }
      return matches.reverse();
    },

    counts: () => ({ recorded: recordedCount, dropped: recordedCount - heldCount }),
  };
}
