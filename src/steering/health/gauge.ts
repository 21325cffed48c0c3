// SPDX-License-Identifier: Apache-2.0
/**
 * A "gauge" is the accepted and smoothed value of one reported number: a load or a capacity. It
 * refuses figures that cannot be a load, and jumps that have not been confirmed. load.ts has the
 * invariants L1 to L5, and the formula of the smoothing.
 */

import type { Figure } from "./types.ts";

/** Kinds of reasons why there is no number, for metrics. */
const loadCauses = ["waiting", "unanswered", "missing", "invalid", "outdated", "jump"] as const;

/**
 * `waiting`: no report yet, or no second value of a counter. `unanswered`: no usable answer.
 * `missing`: the answer lacks the number. `invalid`: the value cannot be a load. `outdated`: the
 * report's time is too far off. `jump`: the value has grown implausibly (L2).
 */
export type LoadCause = (typeof loadCauses)[number];

/** Why a number was not accepted. */
export interface LoadRefusal {
  readonly cause: LoadCause;
  readonly reason: string;
}

/** The state of one reported number: a load or a capacity. */
export interface Gauge {
  /** Null: unknown. */
  readonly value: number | null;
  /** When a number was last accepted. */
  readonly seenAt: number | null;
  /** Why the last report was refused. Null if it was accepted. */
  readonly refusal: LoadRefusal | null;
  /** A jump that is not accepted yet, and how often it was seen (L2). */
  readonly jump: { readonly value: number; readonly count: number } | null;
  /** For a load: the reports that span HELD_MS, the oldest first. */
  readonly recent?: readonly { readonly value: number; readonly at: number }[];
  /** For a load: since when it has been the same number, and in how many reports. */
  readonly same?: { readonly since: number; readonly count: number };
}

/** λ of the smoothing for each SMOOTHING_MS: a time constant of 31 s. */
const LOAD_LAMBDA = 0.85;
const SMOOTHING_MS = 5000;
/**
 * The span of `LoadTrend.held`. It covers two reports at the usual interval, even if the second is
 * a little early.
 */
export const HELD_MS = 4000;
/** Bound of `Gauge.recent`. */
const RECENT_MAX = 64;

const JUMP_RATIO = 1000;
const JUMP_COUNT = 3;

/** A petabit per second; whatever is counted, more is a mistake. */
const LOAD_MAX = 1e15;
/** Characters of a text that is quoted in a reason. */
const QUOTED_MAX = 40;

/** Adds a report to `recent` and `same`. */
function withReport({ recent = [], same }: Gauge, value: number, at: number) {
  // The newest report that is at least HELD_MS old stays, so that the list spans that time.
  const first = recent.findLastIndex((report) => at - report.at >= HELD_MS);
  const isSame = same !== undefined && recent.at(-1)!.value === value;
  return {
    // RECENT_MAX bounds the list, because reports may be pushed at any rate.
    recent: [...recent.slice(Math.max(0, first, recent.length - RECENT_MAX)), { value, at }],
    same: isSame ? { since: same.since, count: same.count + 1 } : { since: at, count: 1 },
  };
}

export function forget(gauge: Gauge): Gauge {
  const refusal = gauge.refusal ?? { cause: "unanswered", reason: "no recent report" };
  return { value: null, seenAt: null, refusal, jump: null };
}

export function readFigure(figure: Figure, name: string): number | LoadRefusal {
  const invalid = (reason: string): LoadRefusal => ({ cause: "invalid", reason });
  if (figure === null) return { cause: "missing", reason: `the report has no ${name}` };
  if (typeof figure === "string") {
    const isPlain = /^[ -~]*$/.test(figure) && figure.length <= QUOTED_MAX;
    return invalid(`${name} is ${isPlain ? JSON.stringify(figure) : "a text"} and not a number`);
  }
  if (Number.isNaN(figure)) return invalid(`${name} is not a number`);
  if (figure < 0) return invalid(`${name} is negative`);
  // LOAD_MAX is checked later, because a counter may be larger: only its growth counts.
  return Number.isFinite(figure) ? figure : invalid(`${name} is infinite`);
}

/**
 * Accepts a value into the gauge, unless it is too large or a jump that has not been confirmed
 * (L2). A load (`isLoad`) is smoothed, and a capacity is taken as it is.
 */
export function acceptIntoGauge(gauge: Gauge, value: number, at: number, isLoad: boolean): Gauge {
  if (value > LOAD_MAX) {
    return { ...gauge, refusal: { cause: "invalid", reason: `${value} is implausibly large` } };
  }

  const { value: last, seenAt, jump } = gauge;
  const accepted = (next: number): Gauge => ({
    value: next,
    seenAt: at,
    refusal: null,
    jump: null,
    ...(isLoad && withReport(gauge, value, at)),
  });
  if (last === null || seenAt === null) return accepted(value);

  if (value >= JUMP_RATIO * Math.max(1, last)) {
    // It is the same jump again if it is within JUMP_RATIO of the last one. A confirmed jump is not
    // smoothed.
    const isAgain =
      jump !== null && value < jump.value * JUMP_RATIO && value > jump.value / JUMP_RATIO;
    const count = isAgain ? jump.count + 1 : 1;
    if (count === JUMP_COUNT) return accepted(value);
    const times = Math.round(value / Math.max(1, last));
    const reason = `${value} is ${times} times the last value, and is accepted once it is seen ${JUMP_COUNT} times`;
    return { ...gauge, refusal: { cause: "jump", reason }, jump: { value, count } };
  }

  if (!isLoad) return accepted(value);
  const keep = LOAD_LAMBDA ** ((at - seenAt) / SMOOTHING_MS);
  return accepted(last * keep + value * (1 - keep));
}
