// SPDX-License-Identifier: Apache-2.0
/**
 * Adds up the traffic history of all servers of a cluster. A history is a series of steps (time
 * intervals) with their rates. Each server spreads its own steps over common steps that are aligned
 * with UNIX time. Nothing is saved, so the history of an unreachable server is missing from the
 * sum.
 *
 * A survey puts one question to all servers, and adds up their answers by key and step. Past steps
 * do not change, so only the last few are requested again while the same servers respond.
 */

import { LRUCache } from "lru-cache";
import {
  addRow,
  breakdownKey,
  createBreakdown,
  largestPops,
  OTHER_POPS,
} from "../../runtime/telemetry/breakdown.ts";
import { type History, POINTS_MAX, SPAN_MS, type Steps } from "../../runtime/telemetry/history.ts";
import {
  type HistoryPoint,
  type HistorySpan,
  historySpans,
} from "../../state/documents/documents.ts";
import {
  addSum,
  type Coverage,
  type HistoryQuestion,
  type Sums,
  type Survey,
  sumOf,
} from "../../state/documents/survey.ts";
import { LATE_MS } from "./columns.ts";
import { SAMPLE_MS } from "./overview.ts";

/** POPs that one server reports by name. The rest are summed under OTHER_POPS. */
const POPS_MAX = 32;
/** A cached history is dropped when it has not been requested for this long. */
const KEPT_MS = 300_000;
/** The most histories in the cache. Each pair of span and POP has one. */
const KEPT_MAX = 16;

/**
 * Keys of the sums, besides those of a breakdown (the rates by POP, response code and query type).
 * RUNNING counts the servers that ran in a step. P50 and P99 are weighted by TIMED, the rate of the
 * queries whose time was measured.
 */
const [RUNNING, QUERIES, TIMED, P50, P99] = ["running", "queries", "timed", "p50", "p99"];

const stepMsOf = (span: HistorySpan): number => SPAN_MS[span] / POINTS_MAX;

/**
 * Returns this server's rates in the common steps of the requested period. The index of a step is
 * its start ÷ its length. A point of this server adds to each step in proportion to their overlap:
 * with steps of 10 s, a point of 100 queries/s from second 7 to 17 adds 30 to step 0, and 70 to
 * step 1.
 */
export function historyToSums(history: Pick<History, "steps">, question: HistoryQuestion): Sums {
  const { span, toMs, pop } = question;
  const fromMs = Math.max(question.fromMs, toMs - SPAN_MS[span]);
  const { stepMs, points, breakdown, openSinceMs } = history.steps(span);
  const rowByTime = new Map(breakdown.times.map((atMs, row) => [atMs, row]));
  const columns = selectSharedColumns(breakdown, pop);

  const sums: Sums = new Map();
  let previousEndMs = Number.NEGATIVE_INFINITY;
  points.forEach(({ at, queriesPerSecond, p50Micros, p99Micros }, i) => {
    // The time of a point is its end.
    const atMs = Date.parse(at);
    const isLast = i === points.length - 1;
    // A point starts where the previous one ended. After a gap it starts one step before its end.
    // An unfinished last point starts at `openSinceMs`.
    const defaultStartMs = atMs - previousEndMs > stepMs + LATE_MS ? atMs - stepMs : previousEndMs;
    const startMs = Math.max(fromMs, isLast ? (openSinceMs ?? defaultStartMs) : defaultStartMs);
    // The last sample is some seconds old, and its rates count until now.
    const endMs = isLast && toMs < atMs + SAMPLE_MS + LATE_MS ? toMs : Math.min(atMs, toMs);
    previousEndMs = Math.max(previousEndMs, atMs);

    for (
      let step = Math.floor(startMs / stepMs);
      startMs < endMs && step * stepMs < endMs;
      step += 1
    ) {
      const [from, to] = [step * stepMs, Math.min((step + 1) * stepMs, toMs)];
      const overlap = (Math.min(to, endMs) - Math.max(from, startMs)) / (to - from);
      const add = (key: string, rate = 0): void => addSum(sums, key, overlap * rate, step);
      const timed = p50Micros === null ? 0 : queriesPerSecond;
      add(RUNNING, 1);
      add(QUERIES, queriesPerSecond);
      add(TIMED, timed);
      add(P50, timed * (p50Micros ?? 0));
      add(P99, timed * (p99Micros ?? 0));
      // A point without a row in the breakdown reads index -1, which gives undefined and adds
      // nothing.
      for (const [key, column] of columns) add(key, column[rowByTime.get(atMs) ?? -1]);
    }
  });

  return sums;
}

/**
 * Returns the columns that go into the survey: all response codes and query types, the largest POPs
 * and `wantedPop`, and the sum of the other POPs.
 */
function selectSharedColumns(
  breakdown: Steps["breakdown"],
  wantedPop: string,
): Map<string, Float32Array> {
  const { pops, others } = largestPops(breakdown, [...breakdown.times.keys()], POPS_MAX, wantedPop);
  const columns = new Map([...breakdown.columns].filter(([key]) => /^(code|type):/.test(key)));
  for (const { name, column } of pops) columns.set(breakdownKey("pop", name), column);
  return others === null ? columns : columns.set(OTHER_POPS, others);
}

export interface ClusterSteps extends Steps {
  readonly coverage: Coverage;
}

/** `counted` has the names of the servers whose rates are in `sums`. */
interface CachedHistory extends Pick<Survey, "sums" | "counted" | "coverage"> {
  /** UNIX time at which the history ends. */
  readonly toMs: number;
  /** UNIX time after which the servers are queried again. */
  readonly staleAtMs: number;
}

export function createClusterHistory(
  surveyServers: (question: HistoryQuestion) => Promise<Survey>,
) {
  const cache = new LRUCache<string, Promise<CachedHistory>>({
    max: KEPT_MAX,
    ttl: KEPT_MS,
    ttlAutopurge: true,
  });

  // Returns `cached` while it is fresh and the clock was not set back. Otherwise it fetches the
  // last steps, and keeps the older ones. With `cached` null, it fetches all steps.
  const refresh = async (
    span: HistorySpan,
    pop: string,
    cached: CachedHistory | null,
  ): Promise<CachedHistory> => {
    const [nowMs, stepMs] = [Date.now(), stepMsOf(span)];
    if (cached !== null && nowMs < cached.staleAtMs && nowMs >= cached.toMs) return cached;

    const toMs = nowMs - (nowMs % SAMPLE_MS);
    const firstStep = Math.ceil(toMs / stepMs) - POINTS_MAX;
    // The last steps are fetched again, because a server's unfinished step can reach back this far.
    const firstChangedStep =
      cached === null
        ? firstStep
        : Math.floor((Math.min(cached.toMs, toMs) - LATE_MS) / stepMs) - 2;
    const fromStep = Math.max(firstStep, firstChangedStep);

    const survey = await surveyServers({
      topic: "history",
      span,
      fromMs: fromStep * stepMs,
      toMs,
      pop,
    });
    const { counted, coverage, freshMs } = survey;
    // The cached steps are sums over other servers, so all steps are fetched again.
    if (cached !== null && !isSameSet(counted, cached.counted)) return refresh(span, pop, null);

    const sums: Sums = new Map();
    copySteps(sums, cached?.sums ?? new Map(), firstStep, fromStep);
    copySteps(sums, survey.sums, fromStep, firstStep + POINTS_MAX);
    return { sums, counted, coverage, toMs, staleAtMs: Date.now() + freshMs };
  };

  // Requests for the same span and POP run one after another.
  const readCached = (span: HistorySpan, pop: string): Promise<CachedHistory> => {
    const key = `${span} ${pop}`;
    const previous = cache.get(key)?.catch(() => null) ?? Promise.resolve(null);
    const known = previous.then((cached) => refresh(span, pop, cached));
    cache.set(key, known);
    return known;
  };

  return {
    /** The POP "" asks for none besides the largest. */
    steps: async (span: HistorySpan): Promise<ClusterSteps> =>
      buildClusterSteps(await readCached(span, ""), span),
    /**
     * Like `steps`, but uses the finer steps of a shorter span if that span covers all the data.
     */
    async finest(span: HistorySpan, pop: string): Promise<ClusterSteps> {
      const wanted = await readCached(span, pop);
      const oldestMs = Math.min(...(wanted.sums.get(RUNNING)?.keys() ?? [])) * stepMsOf(span);
      // The spans are listed from the shortest to the longest.
      const finer =
        historySpans.find((candidate) => oldestMs > wanted.toMs - SPAN_MS[candidate]) ?? span;
      return SPAN_MS[finer] < SPAN_MS[span]
        ? buildClusterSteps(await readCached(finer, pop), finer)
        : buildClusterSteps(wanted, span);
    },
  };
}

const isSameSet = (a: ReadonlySet<string>, b: ReadonlySet<string>): boolean =>
  a.size === b.size && a.values().every((name) => b.has(name));

function copySteps(into: Sums, sums: Sums, first: number, end: number): void {
  for (const [key, list] of sums) {
    for (const [step, rate] of list) if (step >= first && step < end) addSum(into, key, rate, step);
  }
}

function buildClusterSteps(
  { sums, toMs, coverage }: CachedHistory,
  span: HistorySpan,
): ClusterSteps {
  const stepMs = stepMsOf(span);
  const breakdown = createBreakdown(POINTS_MAX);
  const breakdownKeys = [...sums.keys()].filter((key) => key.includes(":") || key === OTHER_POPS);
  const steps = [...(sums.get(RUNNING)?.keys() ?? [])].sort((a, b) => a - b);

  const points = steps.map((step): HistoryPoint => {
    const atMs = Math.min((step + 1) * stepMs, toMs);
    const sumInStep = (key: string): number => sumOf(sums, key, step);
    const micros = (key: string) =>
      sumInStep(TIMED) === 0 ? null : Math.round(sumInStep(key) / sumInStep(TIMED));
    addRow(breakdown, atMs, new Map(breakdownKeys.map((key) => [key, sumInStep(key)])));
    return {
      at: new Date(atMs).toISOString(),
      queriesPerSecond: Math.round(100 * sumInStep(QUERIES)) / 100,
      p50Micros: micros(P50),
      p99Micros: micros(P99),
    };
  });

  return { stepMs, points, breakdown, coverage };
}
