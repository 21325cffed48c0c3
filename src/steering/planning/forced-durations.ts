// SPDX-License-Identifier: Apache-2.0
/**
 * Parses how long a forced state lasts, such as `1h30m`, and how fast a drain moves clients, such
 * as `5%/min`.
 */

/**
 * The longest duration, a year. Anything that is out of service for longer belongs in the
 * configuration.
 */
export const FORCED_MS_MAX = 366 * 86_400_000;

export const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000 } as const;

/** The message for a text that `parseDuration` refuses. */
export const DURATION_WORDS = `such as 90s, 15m, 2h, 1d or 1h30m, at most ${FORCED_MS_MAX / UNIT_MS.d} days`;

/** Milliseconds of `90s`, `15m`, `2h`, `1d`, `1h30m`; null for anything else, and for none or too many. */
export function parseDuration(text: string): number | null {
  const parts = /^(?:(\d{1,9})d)?(?:(\d{1,9})h)?(?:(\d{1,9})m)?(?:(\d{1,9})s)?$/.exec(text);
  if (parts === null) return null;
  const ms = Object.values(UNIT_MS).reduce(
    (sum, unit, i) => sum + unit * Number(parts[i + 1] ?? 0),
    0,
  );
  return ms > 0 && ms <= FORCED_MS_MAX ? ms : null;
}

/** The message for a text that `parseRate` refuses. */
export const RATE_WORDS = "such as 5%/min or 20%/h, at least 0.1%/min and at most 100%";
/** The time that the slowest rate, 0.1%/min, takes. */
const LEAVE_MS_MAX = 1000 * UNIT_MS.m;

/** Milliseconds in which all clients have left, at `5%/min` or `20%/h`; null for anything else. */
export function parseRate(text: string): number | null {
  const parts = /^(\d{1,3}(?:\.\d{1,3})?) ?% ?\/ ?(min|m|h)$/.exec(text.trim());
  if (parts === null) return null;
  const ms = (100 / Number(parts[1])) * (parts[2] === "h" ? UNIT_MS.h : UNIT_MS.m);
  return Number(parts[1]) <= 100 && ms <= LEAVE_MS_MAX ? Math.round(ms) : null;
}
