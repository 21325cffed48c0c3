// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the query rates and answer times of the last hour, day and week, so that a server without a
 * monitoring system can show charts.
 *
 * Each span has a ring with the same number of points, and each point is the mean of its step. So a
 * week takes no more memory than an hour, and a chart has no more points than pixels.
 *
 * Invariants
 *   Y1  A counter that is smaller than before was reset: that step counts from 0.
 *   Y2  At most POINTS_MAX points of each span are kept, none older than the span; the oldest goes first.
 */

import { DURATION_BOUNDS_MICROS } from "../../base/layout/counters.ts";
import {
  type HistoryPoint,
  type HistoryPoints,
  type HistorySpan,
  historySpans,
} from "../../state/documents/documents.ts";
import {
  addRow,
  type Breakdown,
  breakdownKey,
  createBreakdown,
  type SavedBreakdown,
  savedBreakdown,
  withRow,
} from "./breakdown.ts";

/** Counters at a moment. */
export interface Sample {
  /** UNIX time. */
  readonly atMs: number;
  readonly queries: number;
  /** The histogram of answer times: a count for each bound, and one for longer times. */
  readonly durations: ArrayLike<number>;
  /** Counters by POP, response code and type, with the keys of breakdown.ts. */
  readonly parts: ReadonlyMap<string, number>;
}

export type SavedBreakdowns = Readonly<Record<HistorySpan, SavedBreakdown>>;

/** A span up to the last sample. Its last step may be incomplete. */
export interface Steps {
  readonly stepMs: number;
  readonly points: readonly HistoryPoint[];
  readonly breakdown: Breakdown;
  /** UNIX time at which the last step began, if it is not over. */
  readonly openSinceMs?: number;
}

export interface History {
  note(sample: Sample): void;
  /** Oldest first. */
  list(span: HistorySpan): readonly HistoryPoint[];
  /** Like `list`, with the breakdown and with the step that is not over yet. */
  steps(span: HistorySpan): Steps;
  breakdowns(popsMax: number): SavedBreakdowns;
  /**
   * Unix time at which the last step with queries ended; 0 if there was none since this process
   * started.
   */
  busyAtMs(): number;
  /** Answers per second of a POP between the last two samples; null before there are two. */
  answersPerSecond(pop: string): number | null;
}

export const POINTS_MAX = 360;

export const SPAN_MS: Readonly<Record<HistorySpan, number>> = {
  hour: 3_600_000,
  day: 24 * 3_600_000,
  week: 7 * 24 * 3_600_000,
};

interface Ring {
  readonly stepMs: number;
  readonly points: HistoryPoint[];
  readonly breakdown: Breakdown;
  /** The first sample of the current, incomplete step. */
  first: Sample | null;
}

/**
 * `earlier` and `saved` are the points and breakdowns that a previous process has saved. This one
 * begins at `nowMs`.
 */
export function createHistory(
  earlier: HistoryPoints | null = null,
  nowMs = 0,
  saved: SavedBreakdowns | null = null,
): History {
  const createRing = (span: HistorySpan): Ring => ({
    stepMs: SPAN_MS[span] / POINTS_MAX,
    points: (earlier?.[span] ?? [])
      .filter(({ at }) => Date.parse(at) > nowMs - SPAN_MS[span])
      .slice(-POINTS_MAX),
    breakdown: createBreakdown(POINTS_MAX, saved?.[span]),
    first: null,
  });
  const rings = new Map(historySpans.map((span) => [span, createRing(span)]));

  let lastSample: Sample | null = null;
  let previousSample: Sample | null = null;
  let busyAtMs = 0;

  return {
    note(sample) {
      [previousSample, lastSample] = [lastSample, sample];
      for (const ring of rings.values()) {
        if (addSample(ring, sample)?.queriesPerSecond) busyAtMs = sample.atMs;
      }
    },
    busyAtMs: () => busyAtMs,
    list: (span) => rings.get(span)!.points,
    steps(span) {
      const { stepMs, points, breakdown, first } = rings.get(span)!;
      if (first === null || lastSample === null || lastSample.atMs <= first.atMs)
        return { stepMs, points, breakdown };
      return {
        stepMs,
        points: [...points, computePoint(first, lastSample)].slice(-POINTS_MAX),
        breakdown: withRow(breakdown, lastSample.atMs, computePartRates(first, lastSample)),
        openSinceMs: first.atMs,
      };
    },
    breakdowns(popsMax) {
      const saveSpan = (span: HistorySpan) => savedBreakdown(rings.get(span)!.breakdown, popsMax);
      return { hour: saveSpan("hour"), day: saveSpan("day"), week: saveSpan("week") };
    },
    answersPerSecond(pop) {
      if (previousSample === null || lastSample === null) return null;
      const count = ({ parts }: Sample): number => parts.get(breakdownKey("pop", pop)) ?? 0;
      return computeRate(previousSample, lastSample, count);
    },
  };
}

/** Adds a sample to a ring, and returns the new point if that ends a step. */
function addSample(ring: Ring, sample: Sample): HistoryPoint | null {
  ring.first ??= sample;
  const { first, points, stepMs } = ring;
  if (sample.atMs - first.atMs < stepMs) return null;

  points.push(computePoint(first, sample));
  if (points.length > POINTS_MAX) points.shift();
  addRow(ring.breakdown, sample.atMs, computePartRates(first, sample));
  ring.first = sample;
  return points.at(-1)!;
}

function computePartRates(first: Sample, sample: Sample): ReadonlyMap<string, number> {
  const secs = (sample.atMs - first.atMs) / 1000;
  return new Map(
    Array.from(sample.parts, ([key, count]) => [
      key,
      counterIncrease(first.parts.get(key) ?? 0, count) / secs,
    ]),
  );
}

function computePoint(first: Sample, sample: Sample): HistoryPoint {
  const at = new Date(sample.atMs).toISOString();
  const queriesPerSecond = computeRate(first, sample, ({ queries }) => queries);
  const counts = Array.from(sample.durations, (count, i) =>
    counterIncrease(first.durations[i]!, count),
  );
  const [p50Micros, p99Micros] = [estimateQuantile(counts, 0.5), estimateQuantile(counts, 0.99)];
  return { at, queriesPerSecond, p50Micros, p99Micros };
}

function counterIncrease(previous: number, current: number): number {
  return current < previous ? current : current - previous;
}

/**
 * Estimates a quantile in microseconds; null without any answer. Like Prometheus, it assumes an
 * even spread within a bucket. In the last bucket, which has no bound, it returns the highest
 * bound.
 */
function estimateQuantile(counts: readonly number[], fraction: number): number | null {
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (total === 0) return null;

  let remaining = fraction * total;
  for (const [i, to] of DURATION_BOUNDS_MICROS.entries()) {
    const count = counts[i]!;
    const from = DURATION_BOUNDS_MICROS[i - 1] ?? 0;
    if (remaining <= count) return Math.round(from + ((to - from) * remaining) / count);
    remaining -= count;
  }
  return DURATION_BOUNDS_MICROS.at(-1)!;
}

function computeRate(from: Sample, to: Sample, count: (sample: Sample) => number): number {
  const [old, now] = [count(from), count(to)];
  const perSecond = (counterIncrease(old, now) * 1000) / Math.max(1, to.atMs - from.atMs);
  return Math.round(perSecond * 100) / 100;
}
