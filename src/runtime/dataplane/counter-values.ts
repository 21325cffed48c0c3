// SPDX-License-Identifier: Apache-2.0
/**
 * The counters of a thread by name, for the handover from one server process to the next. Names are
 * needed because the position of a counter in its block may differ between versions.
 */
import { counters, histograms } from "../../base/layout/counters.ts";
import { HISTOGRAM_WORDS } from "../../base/layout/gen/counters.ts";

export type CounterValues = Readonly<Record<string, number>>;

/** The name of each word of a counter block, in order. */
const NAMES: readonly string[] = [
  ...Object.keys(counters),
  ...Object.keys(histograms).flatMap((name) =>
    Array.from({ length: HISTOGRAM_WORDS }, (_, i) => `${name}/${i}`),
  ),
];

/** Returns each counter minus its value in `before`. Results of zero are left out. */
export function readCounters(words: Float64Array, before: CounterValues = {}): CounterValues {
  const values: Record<string, number> = {};
  for (const [i, name] of NAMES.entries()) {
    const value = words[i]! - (before[name] ?? 0);
    if (value !== 0) values[name] = value;
  }
  return values;
}

/**
 * Adds the values to a counter block, and ignores unknown names. Only the thread that owns the
 * block may call this, or any thread before the block has an owner.
 */
export function addCounters(words: Float64Array, values: CounterValues): void {
  for (const [i, name] of NAMES.entries()) {
    const value = values[name] ?? 0;
    if (value !== 0) words[i] = words[i]! + value;
  }
}
