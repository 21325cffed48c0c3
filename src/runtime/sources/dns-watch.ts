// SPDX-License-Identifier: Apache-2.0
/**
 * What all sources that ask a resolver share: when to ask again, the full TTL, how long NXDOMAIN is
 * doubted, and how often a change is reported.
 */

import { monotonicMs } from "../../base/system/clock.ts";
import type { LookupFacts, Sink, SourceContext, Target } from "../../steering/discovery/types.ts";
import type { Answered, Resolve } from "../net/resolver.ts";

const ASK_MIN_MS = 10_000;
const ASK_MAX_MS = 3_600_000;
/** After failures the wait doubles up to this. */
const RETRY_MAX_MS = 60_000;
/** A name is often missing for a moment while its owner replaces it. */
const MISSING_MS = 300_000;
/** Each change rebuilds the steering, and signs new variants. */
const CHANGE_MS = 30_000;
/** Names that were asked together drift apart by up to this part of each wait. */
const SPREAD_RATIO = 0.1;
/** Answers from which the full TTL is estimated. */
const TTLS_KEPT = 8;

/** Time and resolver of a source; tests bring their own. */
export interface DnsWorld {
  now(): number;
  /** Calls `run` after `ms`; the result cancels that. */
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
  /** 0: not known. */
  fullTtlSecs: number;
  /** Of the last answers, the newest last. */
  readonly ttls: number[];
  /** Since when the answers are NXDOMAIN; null: they are not. */
  missingSince: number | null;
}

export function recordsFrom(last: LookupFacts | null | undefined): Records {
  const missingSince = last?.missing === true ? Number.NEGATIVE_INFINITY : null;
  return { fullTtlSecs: last?.ttlSecs ?? 0, ttls: [], missingSince };
}

const DOUBTED = "the name does not exist; if that lasts five minutes, it counts as an empty answer";

/** The answer if it is to be believed, else why not. */
export function believe(
  records: Records,
  answer: Answered | string,
  now: number,
): Answered | string {
  if (typeof answer === "string") return answer;
  records.missingSince = answer.isMissing ? (records.missingSince ?? now) : null;
  if (records.missingSince !== null && now - records.missingSince < MISSING_MS) return DOUBTED;
  const { ttls } = records;
  if (ttls.push(answer.ttlSecs) > TTLS_KEPT) ttls.shift();
  // A resolver counts down, so the highest TTL is the full one. A lower one takes more proof.
  const most = Math.max(...ttls);
  const isRepeated = ttls.filter((ttl) => ttl === most).length >= 3;
  const isLower = ttls.length === TTLS_KEPT && (isRepeated || most <= records.fullTtlSecs / 2);
  if (most > records.fullTtlSecs || isLower) records.fullTtlSecs = most;
  return answer;
}

/** The result of asking once. */
export interface Round {
  /** Sorted by id; null: nothing new is known. */
  readonly targets: readonly Target[] | null;
  readonly facts: LookupFacts;
  /** Null: all questions were answered. */
  readonly failure: string | null;
  /** Those whose TTL says when to ask again. */
  readonly timing: readonly Records[];
}

/** Asks by `round` until `signal` ends it, and reports what differs. Changes are `changeMs` apart. */
export function watchDns(
  world: DnsWorld,
  { resolvers, last }: SourceContext,
  sink: Sink,
  signal: AbortSignal,
  round: (resolve: Resolve) => Promise<Round>,
  changeMs = CHANGE_MS,
): void {
  let reported = last ? textOf([...last.targets.values()]) : null;
  /** Null: the sink has to be told, also of equal targets. */
  let reportedFacts: string | null = null;
  let changedAt = Number.NEGATIVE_INFINITY;
  let failures = 0;
  let cancel = (): void => {};
  signal.addEventListener("abort", () => cancel(), { once: true });

  /** Gives how long a change has to wait; 0 if none does. */
  const report = ({ targets, facts, failure }: Round): number => {
    if (targets === null) return 0;
    const [text, factsText] = [textOf(targets), JSON.stringify(facts)];
    if (reported !== null && text !== reported) {
      const leftMs = changedAt + changeMs - world.now();
      // Clients that get nothing do not wait.
      if (leftMs > 0 && reported !== textOf([])) return leftMs;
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
    const waitMs = waitOf(result.timing, failures) * (1 - SPREAD_RATIO * Math.random());
    const dueMs = heldMs > 0 ? Math.min(waitMs, heldMs) : waitMs;
    cancel = world.after(Math.max(ASK_MIN_MS, dueMs), () => void run());
  };
  void run();
}

/**
 * Three quarters of the full TTL. An answer from the resolver's cache shows no change, so the next
 * question comes earlier if that copy expires before.
 */
function waitOf(timing: readonly Records[], failures: number): number {
  const waits = timing.map(({ fullTtlSecs, ttls }) =>
    Math.min(fullTtlSecs * 750, ((ttls.at(-1)! + 1) * 1000) / (1 - SPREAD_RATIO)),
  );
  if (failures > 0) waits.push(Math.min(RETRY_MAX_MS, ASK_MIN_MS * 2 ** (failures - 1)));
  return Math.min(ASK_MAX_MS, ...waits);
}

function textOf(targets: readonly Target[]): string {
  return JSON.stringify(targets.map(({ id, port, labels }) => [id, port, labels]).sort());
}
