// SPDX-License-Identifier: Apache-2.0
/** The history as columns, for charts. */

import { largestPops, ranked, rounded } from "../../runtime/telemetry/breakdown.ts";
import { type History, SPAN_MS, type Steps } from "../../runtime/telemetry/history.ts";
import {
  type HistoryPoint,
  type HistorySpan,
  historySpans,
  type TrafficDocument,
} from "../../state/documents/documents.ts";

export interface TrafficQuery {
  readonly span: HistorySpan;
  /** How many have a series of their own, */
  readonly pops: number;
  /** and one more that has. */
  readonly pop?: string | undefined;
}

/** gRPC has no null in a list. */
const UNKNOWN = -1;
/** A step ends with the first sample after its time, and a busy machine delays that. Milliseconds. */
export const LATE_MS = 8000;

/** Without a point it is a gap. */
interface Step {
  readonly atMs: number;
  readonly point: HistoryPoint | null;
}

export function columnsOf(history: History, query: TrafficQuery, nowMs: number): TrafficDocument {
  return columnsOfSteps(history.steps(finestSpan(history, query.span, nowMs)), query, nowMs);
}

export function columnsOfSteps(all: Steps, query: TrafficQuery, nowMs: number): TrafficDocument {
  const fromMs = nowMs - SPAN_MS[query.span];
  const { stepMs, points, breakdown } = all;
  const steps = stepsOf(points, fromMs, stepMs);
  const rowAt = new Map(breakdown.times.map((atMs, row) => [atMs, row]));
  const rows = steps.flatMap(({ atMs }) => rowAt.get(atMs) ?? []);
  const ratesOf = (column: Float32Array): number[] =>
    steps.map(({ atMs, point }) => {
      // An idle server saves no breakdown.
      if (point?.queriesPerSecond === 0) return 0;
      const rate = point === null ? undefined : column[rowAt.get(atMs) ?? -1];
      return rate === undefined || Number.isNaN(rate) ? UNKNOWN : rounded(rate);
    });
  const seriesOf = ({ name, column }: { name: string; column: Float32Array }) => ({
    name,
    perSecond: ratesOf(column),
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
    pops: pops.map(seriesOf),
    otherPops: others === null ? [] : ratesOf(others),
    codes: ranked(breakdown, "code", rows).map(seriesOf),
    types: ranked(breakdown, "type", rows).map(seriesOf),
  };
}

/** A shorter span has smaller steps. It serves for a longer one while it holds all that is known. */
function finestSpan(history: History, wanted: HistorySpan, nowMs: number): HistorySpan {
  const spans = historySpans.filter((span) => SPAN_MS[span] <= SPAN_MS[wanted]);
  const starts = spans.flatMap((span) => history.list(span).slice(0, 1));
  const oldestMs = Math.min(...starts.map(({ at }) => Date.parse(at)));
  return spans.find((span) => oldestMs > nowMs - SPAN_MS[span]) ?? wanted;
}

function stepsOf(points: readonly HistoryPoint[], fromMs: number, stepMs: number): readonly Step[] {
  const steps: Step[] = [];
  for (const point of points) {
    const atMs = Date.parse(point.at);
    // The clock was set back between two runs.
    while ((steps.at(-1)?.atMs ?? 0) > atMs - 1000 && steps.length > 0) steps.pop();
    if (atMs <= fromMs) continue;
    const lastMs = steps.at(-1)?.atMs ?? atMs;
    if (atMs - lastMs > stepMs + LATE_MS) steps.push({ atMs: (lastMs + atMs) / 2, point: null });
    steps.push({ atMs, point });
  }
  return steps;
}
