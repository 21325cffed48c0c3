// SPDX-License-Identifier: Apache-2.0
/**
 * Index arithmetic for dividing a list of `count` items into `runs` consecutive parts (runs), whose
 * lengths differ by at most one. For example, 10 items in 3 runs give 0-3, 4-6 and 7-9.
 */

/** The run that item `i` belongs to. */
export function runOf(i: number, count: number, runs: number): number {
  return Math.floor((i * runs) / count);
}

/** The index of the first item of `run`. The run ends where the next one starts. */
export function runStart(run: number, count: number, runs: number): number {
  return Math.ceil((run * count) / runs);
}
