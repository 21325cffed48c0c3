// SPDX-License-Identifier: Apache-2.0
/**
 * Records durations in the buckets of a histogram (src/base/layout/counters.ts). Twin:
 * `add_durations` in native/src/udp/batch.hh.
 */
import { DURATION_BOUNDS_MICROS } from "../../base/layout/counters.ts";
import { HISTOGRAM_WORDS } from "../../base/layout/gen/counters.ts";

/**
 * Adds `count` equal durations to the histogram that begins at word `first`. Like every counter it
 * has a single writer, so it needs no atomics.
 */
export function addDurations(words: Float64Array, first: number, ms: number, count: number): void {
  const micros = ms * 1000;
  let bucketWord = first;
  for (const bound of DURATION_BOUNDS_MICROS) {
    if (micros <= bound) break;
    bucketWord += 1;
  }
  words[bucketWord] = words[bucketWord]! + count;

  const sumWord = first + HISTOGRAM_WORDS - 1;
  words[sumWord] = words[sumWord]! + micros * count;
}
