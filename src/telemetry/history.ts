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
import {
  type HistoryPoint,
  type HistoryPoints,
  type HistorySpan,
  historySpans,
} from "../control/documents.ts";
import { DURATION_BOUNDS_MICROS } from "../layout/counters.ts";

/** Counters at a moment. */
export interface Sample {
  /** UNIX time. */
  readonly atMs: number;
  readonly queries: number;
  /** Answers by the time they took: a count for each bound, and one for what is above all. */
  readonly durations: ArrayLike<number>;
  /** Answers by POP. */
  readonly answers: ReadonlyMap<string, number>;
}

export interface History {
  note(sample: Sample): void;
  /** Oldest first. */
  list(span: HistorySpan): readonly HistoryPoint[];
  /** Answers per second of a POP between the last two samples; null before there are two. */
  answersPerSecond(pop: string): number | null;
}

export const POINTS_MAX = 360;

const SPAN_MS: Readonly<Record<HistorySpan, number>> = {
  hour: 3_600_000,
  day: 24 * 3_600_000,
  week: 7 * 24 * 3_600_000,
};

interface Ring {
  readonly stepMs: number;
  readonly points: HistoryPoint[];
  /** The first sample of the step that is not over. */
  first: Sample | null;
}

/** `earlier` are points of a run before this one, which begins at `nowMs`. */
export function createHistory(earlier: HistoryPoints | null = null, nowMs = 0): History {
  const ringOf = (span: HistorySpan): Ring => ({
    stepMs: SPAN_MS[span] / POINTS_MAX,
    points: (earlier?.[span] ?? [])
      .filter(({ at }) => Date.parse(at) > nowMs - SPAN_MS[span])
      .slice(-POINTS_MAX),
    first: null,
  });
  const rings = new Map(historySpans.map((span) => [span, ringOf(span)]));
  let last: Sample | null = null;
  let before: Sample | null = null;
  return {
    note(sample) {
      [before, last] = [last, sample];
      for (const ring of rings.values()) addTo(ring, sample);
    },
    list: (span) => rings.get(span)!.points,
    answersPerSecond(pop) {
      if (before === null || last === null) return null;
      const count = ({ answers }: Sample): number => answers.get(pop) ?? 0;
      return rate(before, last, count);
    },
  };
}

function addTo(ring: Ring, sample: Sample): void {
  ring.first ??= sample;
  const { first, points, stepMs } = ring;
  if (sample.atMs - first.atMs < stepMs) return;
  const at = new Date(sample.atMs).toISOString();
  const queriesPerSecond = rate(first, sample, ({ queries }) => queries);
  const counts = Array.from(sample.durations, (now, i) => grown(first.durations[i]!, now));
  const [p50Micros, p99Micros] = [quantile(counts, 0.5), quantile(counts, 0.99)];
  points.push({ at, queriesPerSecond, p50Micros, p99Micros });
  if (points.length > POINTS_MAX) points.shift();
  ring.first = sample;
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
