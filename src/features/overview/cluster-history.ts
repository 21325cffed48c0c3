// SPDX-License-Identifier: Apache-2.0
/**
 * The history of all servers together. Each server has steps of its own, and divides them among common
 * steps that are aligned with UNIX time. Nothing is saved: a server that is missing takes its past with it.
 *
 * Past steps do not change, so only the last few are asked for again while the same servers answer.
 */

import {
  addRow,
  createBreakdown,
  keyOf,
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

/** POPs that one server names; the rest is added to the others. */
const POPS_MAX = 32;
/** A history that nobody has asked for so long is forgotten. Milliseconds. */
const KEPT_MS = 300_000;
const KEPT_MAX = 16;

/** Keys beside those of a breakdown. Times are multiplied by `TIMED`, the queries that have one. */
const [RUNNING, QUERIES, TIMED, P50, P99] = ["running", "queries", "timed", "p50", "p99"];

const stepMsOf = (span: HistorySpan): number => SPAN_MS[span] / POINTS_MAX;

/** The rates of this server in the steps of the question. A step's place is its start ÷ its length. */
export function sumsOfHistory(history: Pick<History, "steps">, question: HistoryQuestion): Sums {
  const { span, toMs, pop } = question;
  const fromMs = Math.max(question.fromMs, toMs - SPAN_MS[span]);
  const { stepMs, points, breakdown, openSinceMs } = history.steps(span);
  const rowAt = new Map(breakdown.times.map((atMs, row) => [atMs, row]));
  const columns = sharedColumns(breakdown, pop);
  const sums: Sums = new Map();
  let lastMs = Number.NEGATIVE_INFINITY;
  points.forEach(({ at, queriesPerSecond, p50Micros, p99Micros }, i) => {
    const atMs = Date.parse(at);
    const isLast = i === points.length - 1;
    const usualMs = atMs - lastMs > stepMs + LATE_MS ? atMs - stepMs : lastMs;
    const startMs = Math.max(fromMs, isLast ? (openSinceMs ?? usualMs) : usualMs);
    // The last sample is some seconds old, and its rates count until now.
    const endMs = isLast && toMs < atMs + SAMPLE_MS + LATE_MS ? toMs : Math.min(atMs, toMs);
    lastMs = Math.max(lastMs, atMs);
    for (
      let step = Math.floor(startMs / stepMs);
      startMs < endMs && step * stepMs < endMs;
      step += 1
    ) {
      const [from, to] = [step * stepMs, Math.min((step + 1) * stepMs, toMs)];
      const part = (Math.min(to, endMs) - Math.max(from, startMs)) / (to - from);
      const add = (key: string, rate = 0): void => addSum(sums, key, part * rate, step);
      const timed = p50Micros === null ? 0 : queriesPerSecond;
      add(RUNNING, 1);
      add(QUERIES, queriesPerSecond);
      add(TIMED, timed);
      add(P50, timed * (p50Micros ?? 0));
      add(P99, timed * (p99Micros ?? 0));
      for (const [key, column] of columns) add(key, column[rowAt.get(atMs) ?? -1]);
    }
  });
  return sums;
}

function sharedColumns(breakdown: Steps["breakdown"], wanted: string): Map<string, Float32Array> {
  const { pops, others } = largestPops(breakdown, [...breakdown.times.keys()], POPS_MAX, wanted);
  const columns = new Map([...breakdown.columns].filter(([key]) => /^(code|type):/.test(key)));
  for (const { name, column } of pops) columns.set(keyOf("pop", name), column);
  return others === null ? columns : columns.set(OTHER_POPS, others);
}

export interface ClusterSteps extends Steps {
  readonly coverage: Coverage;
}

interface Known extends Pick<Survey, "sums" | "counted" | "coverage"> {
  readonly toMs: number;
  /** UNIX time from which it is asked for again. */
  readonly staleAtMs: number;
}

export function createClusterHistory(ask: (question: HistoryQuestion) => Promise<Survey>) {
  const kept = new Map<string, { known: Promise<Known>; timer: NodeJS.Timeout }>();
  const renew = async (span: HistorySpan, pop: string, old: Known | null): Promise<Known> => {
    const [nowMs, stepMs] = [Date.now(), stepMsOf(span)];
    if (old !== null && nowMs < old.staleAtMs && nowMs >= old.toMs) return old;
    const toMs = nowMs - (nowMs % SAMPLE_MS);
    const first = Math.ceil(toMs / stepMs) - POINTS_MAX;
    // The step that a server had not ended reaches back so far.
    const changed =
      old === null ? first : Math.floor((Math.min(old.toMs, toMs) - LATE_MS) / stepMs) - 2;
    const from = Math.max(first, changed);
    const survey = await ask({ topic: "history", span, fromMs: from * stepMs, toMs, pop });
    const { counted, coverage, freshMs } = survey;
    if (old !== null && !isSame(counted, old.counted)) return renew(span, pop, null);
    const sums: Sums = new Map();
    copySteps(sums, old?.sums ?? new Map(), first, from);
    copySteps(sums, survey.sums, from, first + POINTS_MAX);
    return { sums, counted, coverage, toMs, staleAtMs: Date.now() + freshMs };
  };
  const read = (span: HistorySpan, pop: string): Promise<Known> => {
    const key = `${span} ${pop}`;
    const last = kept.get(key);
    const known = (last?.known.catch(() => null) ?? Promise.resolve(null)).then((old) =>
      renew(span, pop, old),
    );
    clearTimeout(last?.timer);
    kept.delete(key);
    kept.set(key, { known, timer: setTimeout(() => kept.delete(key), KEPT_MS).unref() });
    if (kept.size > KEPT_MAX) kept.delete(kept.keys().next().value!);
    return known;
  };
  return {
    steps: async (span: HistorySpan): Promise<ClusterSteps> => stepsOf(await read(span, ""), span),
    /** With the smaller steps of a shorter span, while that holds all that is known. */
    async finest(span: HistorySpan, pop: string): Promise<ClusterSteps> {
      const wanted = await read(span, pop);
      const oldestMs = Math.min(...(wanted.sums.get(RUNNING)?.keys() ?? [])) * stepMsOf(span);
      const finer = historySpans.find((one) => oldestMs > wanted.toMs - SPAN_MS[one]) ?? span;
      return SPAN_MS[finer] < SPAN_MS[span]
        ? stepsOf(await read(finer, pop), finer)
        : stepsOf(wanted, span);
    },
  };
}

const isSame = (a: ReadonlySet<string>, b: ReadonlySet<string>): boolean =>
  a.size === b.size && a.values().every((name) => b.has(name));

function copySteps(into: Sums, sums: Sums, first: number, end: number): void {
  for (const [key, list] of sums) {
    for (const [step, rate] of list) if (step >= first && step < end) addSum(into, key, rate, step);
  }
}

function stepsOf({ sums, toMs, coverage }: Known, span: HistorySpan): ClusterSteps {
  const stepMs = stepMsOf(span);
  const breakdown = createBreakdown(POINTS_MAX);
  const keys = [...sums.keys()].filter((key) => key.includes(":") || key === OTHER_POPS);
  const steps = [...(sums.get(RUNNING)?.keys() ?? [])].sort((a, b) => a - b);
  const points = steps.map((step): HistoryPoint => {
    const atMs = Math.min((step + 1) * stepMs, toMs);
    const of = (key: string): number => sumOf(sums, key, step);
    const micros = (key: string) => (of(TIMED) === 0 ? null : Math.round(of(key) / of(TIMED)));
    addRow(breakdown, atMs, new Map(keys.map((key) => [key, of(key)])));
    return {
      at: new Date(atMs).toISOString(),
      queriesPerSecond: Math.round(100 * of(QUERIES)) / 100,
      p50Micros: micros(P50),
      p99Micros: micros(P99),
    };
  });
  return { stepMs, points, breakdown, coverage };
}
