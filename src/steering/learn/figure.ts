// SPDX-License-Identifier: Apache-2.0
/**
 * A "figure" is the latency of one POP for one region, as steering compares it.
 *
 * The region's "usual POP" is the one that is measured most, and its plain latency is the "level".
 * The figure of another POP is the level plus a measured difference. All figures move with the
 * level, so its noise stays out of comparisons.
 *
 * But a clear change of the level may concern the usual POP alone. Say ams is the usual POP at 12
 * ms, and fra is 38 ms slower: 50 ms. If ams goes to 150 ms, `latestMs` of fra becomes 188, of
 * which 138 are a guess. `findMeasuredMs` gives 50 until fra is compared again.
 */
import { DAY_MS } from "./samples.ts";

/** A region leaves the POP that the map gives it only for a gain of at least this much. */
export const CLEAR_GAIN_MS = 3;

export const FIGURE_AGE_MAX_MS = 7 * DAY_MS;
/** A smaller change of a figure may only mean that other networks were measured. */
const CLEAR_CHANGE = { ms: 5, ratio: 0.1 } as const;

export interface Figure {
  /** The smoothed figure. It follows `latestMs`, so that one bad minute changes little. */
  ms: number;
  /** The level plus the difference, not smoothed. */
  latestMs: number;
  /** `latestMs` when measurements last confirmed it, and when that was. */
  confirmedMs: number;
  confirmedAt: number;
  /** How far the level of the usual POP moves by chance. */
  noiseMs: number;
  comparedAt: number;
  win: Win | undefined;
  /**
   * Whether it is a former winner that is being measured again. `retriedAt` is when that last
   * ended.
   */
  isRetrying: boolean;
  retriedAt: number;
}

/** The time in which a POP was the fastest of its region. */
export interface Win {
  /** Its lowest figure in that time. */
  readonly ms: number;
  /** The end of that time. */
  readonly at: number;
}

export function createFigure(exactMs: number, comparedAt: number, win?: Win): Figure {
  const ms = Math.round(10 * exactMs) / 10;
  return {
    ms,
    latestMs: ms,
    confirmedMs: ms,
    confirmedAt: comparedAt,
    noiseMs: 0,
    comparedAt,
    win,
    isRetrying: false,
    retriedAt: comparedAt,
  };
}

export function confirmFigure(figure: Figure, now: number): void {
  figure.confirmedMs = figure.latestMs;
  figure.confirmedAt = now;
}

/** The part of a figure that only the level of another POP has added; 0 while that may be noise. */
export function findGuessedMs({ latestMs, confirmedMs, noiseMs }: Figure): number {
  return isClearChange(confirmedMs, latestMs, noiseMs) ? latestMs - confirmedMs : 0;
}

/** `latestMs` without its guessed part. */
export function findMeasuredMs(figure: Figure): number {
  return figure.latestMs - findGuessedMs(figure);
}

export function noteWin(figure: Figure, ms: number, now: number): void {
  const { win } = figure;
  const earlierMs = win !== undefined && win.at > now - DAY_MS ? win.ms : Number.POSITIVE_INFINITY;
  figure.win = { ms: Math.min(earlierMs, ms), at: now };
}

/** Whether a POP has lost its clients by becoming slower, and would win again if it recovered. */
export function isFormerWinner(figure: Figure, winner: Figure, now: number): boolean {
  const { win } = figure;
  if (figure === winner || win === undefined || win.at < now - FIGURE_AGE_MAX_MS) return false;

  if (win.ms + CLEAR_GAIN_MS >= findMeasuredMs(winner)) return false;
  return isClearChange(win.ms, findMeasuredMs(figure), figure.noiseMs);
}

export function isClearChange(fromMs: number, toMs: number, noiseMs: number): boolean {
  const leastMs = Math.max(CLEAR_CHANGE.ms, CLEAR_CHANGE.ratio * Math.min(fromMs, toMs), noiseMs);
  return Math.abs(toMs - fromMs) > leastMs;
}
