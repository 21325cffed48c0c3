// SPDX-License-Identifier: Apache-2.0
/**
 * The table of pending upstream queries, with the clients that wait for each. It uses callbacks,
 * because promises were a large part of the cost of a query. forwarder.ts has the invariants.
 */

import {
  COUNTER_FORWARD_ASKED,
  COUNTER_FORWARD_CACHED,
  COUNTER_FORWARD_FAILED,
  COUNTER_FORWARD_STALE,
} from "../../base/layout/gen/counters.ts";
import { monotonicMs } from "../../base/system/clock.ts";
import { clearDeadline, type Deadline, setDeadline } from "../../base/system/deadlines.ts";
import { Rcode } from "../../dns/protocol/iana.ts";
import type { Message } from "../../dns/protocol/message.ts";
import { askUpstreams, type Upstream } from "../../runtime/net/upstream.ts";
import type { AnswerCache, Cached, CacheKey } from "../../serving/forward/cache.ts";
import { type CachedAnswer, packAnswerForCache } from "../../serving/forward/reply.ts";

/**
 * The most clients that wait for upstreams. It is fewer than an answering thread may pass on, so
 * that there is always room for NOTIFY and UPDATE.
 */
const WAITING_MAX = 800;
/**
 * Slots beyond WAITING_MAX. A query may use them only while fewer than RESERVE_SHARE clients wait
 * for its upstreams (F3).
 */
const RESERVE_MAX = 128;
const RESERVE_SHARE = 64;
/** How long a client waits for the upstreams if there is a stale answer (RFC 8767 §5). */
const STALE_WAIT_MS = 1800;

/** Gets the answer for a client, or null if there is none, and the counter of its source. */
type OnResolved = (cached: Cached | null, counter: number) => void;

interface Waiter {
  readonly onResolved: OnResolved;
  /** The first upstream of its zone. */
  readonly upstream: Upstream;
  readonly stale: Cached | null;
  deadline: Deadline | null;
  isAnswered: boolean;
}

export class PendingQueries {
  readonly #cache: AnswerCache;
  readonly #byQuestion = new Map<string, Waiter[]>();
  #waiting = 0;
  readonly #waitingFor = new WeakMap<Upstream, number>();

  constructor(cache: AnswerCache) {
    this.#cache = cache;
  }

  /** The answers to the pending queries will reach their clients, but not the cache. */
  forget(): void {
    this.#byQuestion.clear();
  }

  /**
   * Resolves a query: from the cache if the entry is fresh, else from the first upstream that
   * answers, else from a stale entry. Identical questions have the same `key`.
   */
  resolve(query: CacheKey, key: string, upstreams: readonly Upstream[], onResolved: OnResolved) {
    const stale = this.#cache.find(query, monotonicMs());
    if (stale?.isFresh === true) return onResolved(stale, COUNTER_FORWARD_CACHED);

    const upstream = upstreams[0]!;
    const reserve = (this.#waitingFor.get(upstream) ?? 0) < RESERVE_SHARE ? RESERVE_MAX : 0;
    if (this.#waiting >= WAITING_MAX + reserve) return fallBack(stale, onResolved);

    const waiter: Waiter = { onResolved, upstream, stale, deadline: null, isAnswered: false };
    this.#countWaiter(waiter, 1);
    if (stale !== null)
      waiter.deadline = setDeadline(STALE_WAIT_MS, () => this.#answerWaiter(waiter, null));

    const others = this.#byQuestion.get(key);
    if (others !== undefined) return void others.push(waiter);

    const waiters = [waiter];
    this.#byQuestion.set(key, waiters);
    askUpstreams(upstreams, query, (message) => this.#finishQuery(query, key, waiters, message));
  }

  #finishQuery(query: CacheKey, key: string, waiters: Waiter[], message: Message | null): void {
    const answer = message === null ? null : packAnswerForCache(message, query);
    if (this.#byQuestion.get(key) === waiters) {
      this.#byQuestion.delete(key);
      if (answer !== null) storeAnswer(this.#cache, query, answer);
    }
    for (const waiter of waiters) this.#answerWaiter(waiter, answer);
  }

  #answerWaiter(waiter: Waiter, answer: CachedAnswer | null): void {
    if (waiter.isAnswered) return;
    waiter.isAnswered = true;
    clearDeadline(waiter.deadline);
    this.#countWaiter(waiter, -1);

    const { stale, onResolved } = waiter;
    // A stale entry is preferred to a SERVFAIL from upstream.
    if (answer === null || (stale !== null && isFailure(answer))) fallBack(stale, onResolved);
    else onResolved({ answer, ageSecs: 0, isFresh: true }, COUNTER_FORWARD_ASKED);
  }

  #countWaiter({ upstream }: Waiter, delta: number): void {
    this.#waiting += delta;
    this.#waitingFor.set(upstream, (this.#waitingFor.get(upstream) ?? 0) + delta);
  }
}

function fallBack(stale: Cached | null, onResolved: OnResolved): void {
  onResolved(stale, stale === null ? COUNTER_FORWARD_FAILED : COUNTER_FORWARD_STALE);
}

function storeAnswer(cache: AnswerCache, query: CacheKey, answer: CachedAnswer): void {
  const now = monotonicMs();
  // A SERVFAIL must not replace a cached answer that is no failure, even a stale one.
  const isWorse = isFailure(answer) && !isFailure(cache.find(query, now)?.answer ?? answer);
  // A new answer replaces the cached one, even if it cannot be cached itself (RFC 8767 §4).
  if (answer.ttlSecs === 0) cache.remove(query);
  else if (!isWorse) cache.put(query, answer, now);
}

function isFailure({ rcode }: CachedAnswer): boolean {
  return rcode === Rcode.SERVFAIL;
}
