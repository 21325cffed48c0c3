// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the traffic history into columns for charts: one array for each series, with one value
 * for each step of time.
 */

import { largestPops, rankColumns, rounded } from "../../runtime/telemetry/breakdown.ts";
import { type History, SPAN_MS, type Steps } from "../../runtime/telemetry/history.ts";
import {
  type HistoryPoint,
  type HistorySpan,
  historySpans,
  type TrafficDocument,
} from "../../state/documents/documents.ts";

export interface TrafficQuery {
  readonly span: HistorySpan;
  /** The number of largest POPs that get a series of their own. */
  readonly pops: number;
  /** One more POP that gets a series, however small it is. */
  readonly pop?: string | undefined;
}

/** Marks an unknown value, because gRPC has no null in a list. */
const UNKNOWN = -1;
/**
 * How late a step may end. It ends with the first sample after its time, and a busy machine delays
 * that sample.
 */
export const LATE_MS = 8000;

/** A step whose `point` is null marks a gap in the history. */
interface Step {
  readonly atMs: number;
  readonly point: HistoryPoint | null;
}

export function historyToColumns(
  history: History,
  query: TrafficQuery,
  nowMs: number,
): TrafficDocument {
  return stepsToColumns(history.steps(chooseFinestSpan(history, query.span, nowMs)), query, nowMs);
}

export function stepsToColumns(
  history: Steps,
  query: TrafficQuery,
  nowMs: number,
): TrafficDocument {
  const fromMs = nowMs - SPAN_MS[query.span];
  const { stepMs, points, breakdown } = history;
  const steps = listStepsWithGaps(points, fromMs, stepMs);
  const rowByTime = new Map(breakdown.times.map((atMs, row) => [atMs, row]));
  const rows = steps.flatMap(({ atMs }) => rowByTime.get(atMs) ?? []);

  const listRates = (column: Float32Array): number[] =>
    steps.map(({ atMs, point }) => {
      // An idle server saves no breakdown.
      if (point?.queriesPerSecond === 0) return 0;
      const rate = point === null ? undefined : column[rowByTime.get(atMs) ?? -1];
      return rate === undefined || Number.isNaN(rate) ? UNKNOWN : rounded(rate);
    });
  const toSeries = ({ name, column }: { name: string; column: Float32Array }) => ({
    name,
    perSecond: listRates(column),
  });

  const { pops, others } = largestPops(breakdown, rows, query.pops, query.pop);
  return {
    fromSecs: Math.round(fromMs / 1000),
    toSecs: Math.round(nowMs / 1000),
    stepSecs: stepMs / 1000,
    timesSecs: steps.map(({ atMs }) => Math.round(atMs / 1000)),
    queriesPerSecond: steps.map(({ point }) => point?.queriesPerSecond ?? UNKNOWN),
    p50Micros: steps.map(({ point }) => point?.p50Micros ?? UNKNOWN),
    p99Micros: steps.map(({ point }) => point?.p99Micros ?? UNKNOWN),
    pops: pops.map(toSeries),
    otherPops: others === null ? [] : listRates(others),
    codes: rankColumns(breakdown, "code", rows).map(toSeries),
    types: rankColumns(breakdown, "type", rows).map(toSeries),
  };
}

/**
 * Returns the shortest span, up to `wanted`, that covers all the data, because a shorter span has
 * finer steps.
 */
function chooseFinestSpan(history: History, wanted: HistorySpan, nowMs: number): HistorySpan {
  const spans = historySpans.filter((span) => SPAN_MS[span] <= SPAN_MS[wanted]);
  const starts = spans.flatMap((span) => history.list(span).slice(0, 1));
  const oldestMs = Math.min(...starts.map(({ at }) => Date.parse(at)));
  return spans.find((span) => oldestMs > nowMs - SPAN_MS[span]) ?? wanted;
}

function listStepsWithGaps(
  points: readonly HistoryPoint[],
  fromMs: number,
  stepMs: number,
): readonly Step[] {
  const steps: Step[] = [];
  for (const point of points) {
    const atMs = Date.parse(point.at);
    // Drops the steps that overlap this one: the clock was set back between two runs.
    while ((steps.at(-1)?.atMs ?? 0) > atMs - 1000 && steps.length > 0) steps.pop();
    if (atMs <= fromMs) continue;

    const lastMs = steps.at(-1)?.atMs ?? atMs;
    if (atMs - lastMs > stepMs + LATE_MS) steps.push({ atMs: (lastMs + atMs) / 2, point: null });
    steps.push({ atMs, point });
  }
  return steps;
}
