// SPDX-License-Identifier: Apache-2.0
/**
 * A circuit breaker for each upstream resolver, and the choice among several.
 *
 *   closed     it is asked
 *   open       it has failed FAILURES_MAX times in a row and is left alone for RESET_MS
 *   half-open  one query tries it again, beside an upstream that works
 *
 * If no upstream works, each is tried ten times a second. Perhaps only some names got no answer,
 * because their authoritative servers are down; then the next query for another name closes the
 * breaker.
 *
 * Circuit breaker libraries call the upstream themselves. Here the state is needed before the call,
 * so that a query goes to a working upstream and no client waits for the trial of another.
 */

/** Failures in a row that open a breaker. */
export const FAILURES_MAX = 5;
export const RESET_MS = 30_000;
/** Replaces RESET_MS if no upstream works: then a trial delays no client. */
const RESET_ALONE_MS = 100;

export type BreakerState = "closed" | "open" | "half-open";

export interface Breaker {
  state: BreakerState;
  /** Consecutive failures. */
  failures: number;
  /** When it was opened or tried, on the clock of the callers. Milliseconds. */
  openedAt: number;
}

export function createBreaker(): Breaker {
  return { state: "closed", failures: 0, openedAt: 0 };
}

export function noteAnswer(breaker: Breaker): void {
  breaker.state = "closed";
  breaker.failures = 0;
}

export function noteFailure(breaker: Breaker, now: number): void {
  breaker.failures += 1;
  if (breaker.state === "closed" && breaker.failures < FAILURES_MAX) return;
  breaker.state = "open";
  breaker.openedAt = now;
}

/** The upstreams to ask: the first, and the next ones if it fails. */
export interface Choice<T> {
  readonly order: readonly T[];
  /**
   * Queried at the same time as the first, because its breaker has just become half-open; null for
   * none.
   */
  readonly trial: T | null;
}

/**
 * `upstreams` are in the operator's order. The caller must report the outcome of the trial with
 * `noteAnswer` or `noteFailure`.
 */
export function chooseUpstreams<T extends { readonly breaker: Breaker }>(
  upstreams: readonly T[],
  now: number,
): Choice<T> {
  const order = upstreams.filter(({ breaker }) => breaker.state === "closed");
  const isNoneClosed = order.length === 0;
  const resetMs = isNoneClosed ? RESET_ALONE_MS : RESET_MS;
  const trial = upstreams.find(({ breaker: { state, openedAt } }) => {
    return (
      (state === "open" || (isNoneClosed && state === "half-open")) && now - openedAt >= resetMs
    );
  });

  if (trial !== undefined) {
    trial.breaker.state = "half-open";
    trial.breaker.openedAt = now;
  }
  return { order, trial: trial ?? null };
}
