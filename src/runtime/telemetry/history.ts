// SPDX-License-Identifier: Apache-2.0
/**
 * Rates and times of the last hour, day and week, for a server without a monitoring system.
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
  createBreakdown,
  keyOf,
  type SavedBreakdown,
  savedBreakdown,
  withRow,
} from "./breakdown.ts";

/** Counters at a moment. */
export interface Sample {
  /** UNIX time. */
  readonly atMs: number;
  readonly queries: number;
  /** Answers by the time they took: a count for each bound, and one for what is above all. */
  readonly durations: ArrayLike<number>;
  /** By POP, response code and type, with the keys of breakdown.ts. */
  readonly parts: ReadonlyMap<string, number>;
}

export type SavedBreakdowns = Readonly<Record<HistorySpan, SavedBreakdown>>;

/** A span up to the last sample: its last step may not be over. */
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
  steps(span: HistorySpan): Steps;
  breakdowns(popsMax: number): SavedBreakdowns;
  /** UNIX time at which the last step with queries ended, milliseconds; 0 if none has in this run. */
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
  /** The first sample of the step that is not over. */
  first: Sample | null;
}

/** `earlier` and `saved` are of a run before this one, which begins at `nowMs`. */
export function createHistory(
  earlier: HistoryPoints | null = null,
  nowMs = 0,
  saved: SavedBreakdowns | null = null,
): History {
  const ringOf = (span: HistorySpan): Ring => ({
    stepMs: SPAN_MS[span] / POINTS_MAX,
    points: (earlier?.[span] ?? [])
      .filter(({ at }) => Date.parse(at) > nowMs - SPAN_MS[span])
      .slice(-POINTS_MAX),
    breakdown: createBreakdown(POINTS_MAX, saved?.[span]),
    first: null,
  });
  const rings = new Map(historySpans.map((span) => [span, ringOf(span)]));
  let last: Sample | null = null;
  let before: Sample | null = null;
  let busyAtMs = 0;
  return {
    note(sample) {
      [before, last] = [last, sample];
      for (const ring of rings.values()) {
        if (addTo(ring, sample)?.queriesPerSecond) busyAtMs = sample.atMs;
      }
    },
    busyAtMs: () => busyAtMs,
    list: (span) => rings.get(span)!.points,
    steps(span) {
      const { stepMs, points, breakdown, first } = rings.get(span)!;
      if (first === null || last === null || last.atMs <= first.atMs)
        return { stepMs, points, breakdown };
      return {
        stepMs,
        points: [...points, pointOf(first, last)].slice(-POINTS_MAX),
        breakdown: withRow(breakdown, last.atMs, ratesOf(first, last)),
        openSinceMs: first.atMs,
      };
    },
    breakdowns(popsMax) {
      const of = (span: HistorySpan) => savedBreakdown(rings.get(span)!.breakdown, popsMax);
      return { hour: of("hour"), day: of("day"), week: of("week") };
    },
    answersPerSecond(pop) {
      if (before === null || last === null) return null;
      const count = ({ parts }: Sample): number => parts.get(keyOf("pop", pop)) ?? 0;
      return rate(before, last, count);
    },
  };
}

/** Gives the new point, if the sample ends a step. */
function addTo(ring: Ring, sample: Sample): HistoryPoint | null {
  ring.first ??= sample;
  const { first, points, stepMs } = ring;
  if (sample.atMs - first.atMs < stepMs) return null;
  points.push(pointOf(first, sample));
  if (points.length > POINTS_MAX) points.shift();
  addRow(ring.breakdown, sample.atMs, ratesOf(first, sample));
  ring.first = sample;
  return points.at(-1)!;
}

function ratesOf(first: Sample, sample: Sample): ReadonlyMap<string, number> {
  const secs = (sample.atMs - first.atMs) / 1000;
  return new Map(
    Array.from(sample.parts, ([key, now]) => [key, grown(first.parts.get(key) ?? 0, now) / secs]),
  );
}

function pointOf(first: Sample, sample: Sample): HistoryPoint {
  const at = new Date(sample.atMs).toISOString();
  const queriesPerSecond = rate(first, sample, ({ queries }) => queries);
  const counts = Array.from(sample.durations, (now, i) => grown(first.durations[i]!, now));
  const [p50Micros, p99Micros] = [quantile(counts, 0.5), quantile(counts, 0.99)];
  return { at, queriesPerSecond, p50Micros, p99Micros };
}

/** Y1 */
function grown(old: number, now: number): number {
  return now < old ? now : now - old;
}

/** Within a bucket the answers are taken to be spread evenly, as Prometheus does. */
function quantile(counts: readonly number[], part: number): number | null {
  const total = counts.reduce((sum, one) => sum + one, 0);
  if (total === 0) return null;
  let left = part * total;
  for (const [i, to] of DURATION_BOUNDS_MICROS.entries()) {
    const count = counts[i]!;
    const from = DURATION_BOUNDS_MICROS[i - 1] ?? 0;
    if (left <= count) return Math.round(from + ((to - from) * left) / count);
    left -= count;
  }
  return DURATION_BOUNDS_MICROS.at(-1)!;
}

function rate(from: Sample, to: Sample, count: (sample: Sample) => number): number {
  const [old, now] = [count(from), count(to)];
  const perSecond = (grown(old, now) * 1000) / Math.max(1, to.atMs - from.atMs);
  return Math.round(perSecond * 100) / 100;
}
