// SPDX-License-Identifier: Apache-2.0
/** When to warn of the end of a certificate. */

const HOUR_MS = 3_600_000;
/** The warning comes in the last quarter of the lifetime, so short-lived certificates do not always warn. */
const WARN_SHARE = 1 / 4;
const WARN_MS = { min: HOUR_MS, max: 30 * 24 * HOUR_MS } as const;

/** All three are UNIX time in milliseconds. */
export function warnAtMs(fromMs: number, toMs: number): number {
  return toMs - Math.min(WARN_MS.max, Math.max(WARN_MS.min, (toMs - fromMs) * WARN_SHARE));
}
