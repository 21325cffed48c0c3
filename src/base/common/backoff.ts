// SPDX-License-Identifier: Apache-2.0
/** The wait before a retry. Callers add their own random part, because pure code has no random numbers. */

export interface Backoff {
  readonly min: number;
  readonly max: number;
}

/** `min` after the first failure in a row, and twice as long after each further one, up to `max`. */
export function computeBackoff(failures: number, { min, max }: Backoff): number {
  return Math.min(min * 2 ** (failures - 1), max);
}
