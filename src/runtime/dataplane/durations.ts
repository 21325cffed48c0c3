// SPDX-License-Identifier: Apache-2.0
/**
 * Durations in the buckets of a histogram (src/base/layout/counters.ts). Twin: `add_durations` in
 * native/src/udp/batch.hh.
 */
import { DURATION_BOUNDS_MICROS } from "../../base/layout/counters.ts";
import { HISTOGRAM_WORDS } from "../../base/layout/gen/counters.ts";

/**
 * Puts `count` equal durations into the histogram that begins at word `first`. One writer, plain
 * stores, as with every counter.
 */
export function addDurations(words: Float64Array, first: number, ms: number, count: number): void {
  const micros = ms * 1000;
  let at = first;
  for (const bound of DURATION_BOUNDS_MICROS) {
    if (micros <= bound) break;
    at += 1;
  }
  words[at] = words[at]! + count;
  const sum = first + HISTOGRAM_WORDS - 1;
  words[sum] = words[sum]! + micros * count;
}
