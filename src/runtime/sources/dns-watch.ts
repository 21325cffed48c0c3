// SPDX-License-Identifier: Apache-2.0
/**
 * The polling loop of the sources that discover endpoints through DNS (host.ts, srv.ts). It decides
 * when to query again, estimates the full TTL from a resolver's counted-down ones, delays belief in
 * NXDOMAIN, and limits how often changes are reported.
 */

import { computeBackoff } from "../../base/common/backoff.ts";
import { monotonicMs } from "../../base/system/clock.ts";
import type { LookupFacts, Sink, SourceContext, Target } from "../../steering/discovery/types.ts";
import type { Answered, Resolve } from "../net/resolver.ts";

const ASK_MIN_MS = 10_000;
const ASK_MAX_MS = 3_600_000;
/** After failures the wait doubles up to this. */
const RETRY_MAX_MS = 60_000;
/**
 * NXDOMAIN is accepted only after this time, because a name is often missing briefly while its
 * owner replaces it.
 */
const MISSING_MS = 300_000;
/**
 * The least time between two reported changes. Each one rebuilds the steering and signs new
 * variants.
 */
const CHANGE_MS = 30_000;
/** Each wait is randomly shortened by up to this fraction, so that names drift apart. */
const SPREAD_RATIO = 0.1;
const TTLS_KEPT = 8;

/** The clock and resolver of a source, which tests replace. */
export interface DnsWorld {
  now(): number;
  /** Calls `run` after `ms`. Returns a function that cancels the call. */
  after(ms: number, run: () => void): () => void;
  resolver(resolvers: readonly string[]): Promise<Resolve>;
}

export const realWorld: DnsWorld = {
  now: monotonicMs,
  after(ms, run) {
    const timer = setTimeout(run, ms);
    return () => clearTimeout(timer);
  },
  resolver: async (list) => (await import("../net/resolver.ts")).sharedResolver(list),
};

/** What is known of the records of one type. */
export interface Records {
  /** The estimated TTL at the authoritative server; 0 if unknown. */
  fullTtlSecs: number;
  /** The TTLs of the latest answers, newest last. */
  readonly ttls: number[];
  /** Since when the answers have been NXDOMAIN; null if they are not. */
  missingSince: number | null;
}

/**
 * Starts from the facts of an earlier lookup, if any. A name that was missing then counts as
 * missing for ever, so NXDOMAIN is accepted at once.
 */
export function recordsFrom(last: LookupFacts | null | undefined): Records {
  const missingSince = last?.missing === true ? Number.NEGATIVE_INFINITY : null;
  return { fullTtlSecs: last?.ttlSecs ?? 0, ttls: [], missingSince };
}

const RECENT_NXDOMAIN =
  "the name does not exist; if that lasts five minutes, it counts as an empty answer";

/**
 * Updates `records` with an answer. Returns the answer, or an error message if the query failed or
 * NXDOMAIN is too recent.
 */
export function acceptDnsAnswer(
  records: Records,
  answer: Answered | string,
  now: number,
): Answered | string {
  if (typeof answer === "string") return answer;
  records.missingSince = answer.isMissing ? (records.missingSince ?? now) : null;
  if (records.missingSince !== null && now - records.missingSince < MISSING_MS)
    return RECENT_NXDOMAIN;

  const { ttls } = records;
  if (ttls.push(answer.ttlSecs) > TTLS_KEPT) ttls.shift();

  // A resolver counts TTLs down, so the highest one seen is the full TTL. A higher one is taken at
  // once. A lower one needs TTLS_KEPT answers, whose highest TTL occurs three times or is at most
  // half the estimate.
  const highestTtl = Math.max(...ttls);
  const isRepeated = ttls.filter((ttl) => ttl === highestTtl).length >= 3;
  const isLower =
    ttls.length === TTLS_KEPT && (isRepeated || highestTtl <= records.fullTtlSecs / 2);
  if (highestTtl > records.fullTtlSecs || isLower) records.fullTtlSecs = highestTtl;
  return answer;
}

export interface Round {
  /** Sorted by id; null: nothing new is known. */
  readonly targets: readonly Target[] | null;
  readonly facts: LookupFacts;
  /** Null: all questions were answered. */
  readonly failure: string | null;
  /** The records whose TTLs determine when to query again. */
  readonly timing: readonly Records[];
}

/**
 * Calls `round` repeatedly until `signal` aborts, and reports differences to `sink`. Changes are at
 * least `changeMs` apart.
 */
export function watchDns(
  world: DnsWorld,
  { resolvers, last }: SourceContext,
  sink: Sink,
  signal: AbortSignal,
  round: (resolve: Resolve) => Promise<Round>,
  changeMs = CHANGE_MS,
): void {
  // The targets that the sink has, as text; null if it has none yet. `last` is the result of an
  // earlier lookup.
  let reported = last ? serializeTargets([...last.targets.values()]) : null;
  /** Null until the first report, which is made even if the targets are unchanged. */
  let reportedFacts: string | null = null;
  let changedAt = Number.NEGATIVE_INFINITY;
  let failures = 0;
  let cancel = (): void => {};
  signal.addEventListener("abort", () => cancel(), { once: true });

  /** Reports a round. Returns how long a change must be held back, or 0. */
  const report = ({ targets, facts, failure }: Round): number => {
    if (targets === null) return 0;
    const [text, factsText] = [serializeTargets(targets), JSON.stringify(facts)];
    if (reported !== null && text !== reported) {
      const leftMs = changedAt + changeMs - world.now();
      // A change from an empty list is not delayed, because clients get no address meanwhile.
      if (leftMs > 0 && reported !== serializeTargets([])) return leftMs;
      changedAt = world.now();
    }

    const hasRecovered = failure === null && failures > 0;
    if (text !== reported || factsText !== reportedFacts || hasRecovered)
      sink.replace(targets, facts);
    [reported, reportedFacts] = [text, factsText];
    return 0;
  };

  const run = async (): Promise<void> => {
    const result = await round(await world.resolver(resolvers));
    if (signal.aborted) return;

    const heldMs = report(result);
    if (result.failure !== null) sink.fail(result.failure);
    failures = result.failure === null ? 0 : failures + 1;

    const waitMs = computeWaitMs(result.timing, failures) * (1 - SPREAD_RATIO * Math.random());
    const dueMs = heldMs > 0 ? Math.min(waitMs, heldMs) : waitMs;
    cancel = world.after(Math.max(ASK_MIN_MS, dueMs), () => void run());
  };
  void run();
}

/**
 * Returns the wait until the next query: three quarters of the full TTL. A cached answer cannot
 * show a change, so the query comes earlier if the resolver's copy expires sooner.
 */
function computeWaitMs(timing: readonly Records[], failures: number): number {
  // 750 is three quarters, in ms per second. The second term is one second past the expiry of the
  // cached copy, enlarged so that the random shortening cannot bring it earlier.
  const waits = timing.map(({ fullTtlSecs, ttls }) =>
    Math.min(fullTtlSecs * 750, ((ttls.at(-1)! + 1) * 1000) / (1 - SPREAD_RATIO)),
  );
  if (failures > 0) waits.push(computeBackoff(failures, { min: ASK_MIN_MS, max: RETRY_MAX_MS }));
  return Math.min(ASK_MAX_MS, ...waits);
}

function serializeTargets(targets: readonly Target[]): string {
  return JSON.stringify(targets.map(({ id, port, labels }) => [id, port, labels]).sort());
}
