// SPDX-License-Identifier: Apache-2.0
/** Divides `count` items into `runs` of neighbours, whose lengths differ by at most one. */

/** The run that item `i` belongs to. */
export function runOf(i: number, count: number, runs: number): number {
  return Math.floor((i * runs) / count);
}

/** The first item of `run`; that of the next run is where it ends. */
export function runStart(run: number, count: number, runs: number): number {
  return Math.ceil((run * count) / runs);
}
