// SPDX-License-Identifier: Apache-2.0
/**
 * The time that a slot carries: milliseconds of CLOCK_MONOTONIC, in 32 bits.
 *
 * All readers share the buckets of the rate limiter, in both languages, so all must use the same
 * clock. `performance.now()` counts from the start of each thread. A restarted thread would be
 * behind, find every bucket full for that long, and refuse its clients. The native pump reads the
 * same clock (native/src/batch.cc).
 */

/** Wraps every 49 days. */
export function monotonicMs(): number {
  const [secs, nanos] = process.hrtime();
  return (secs * 1000 + Math.floor(nanos / 1e6)) % 0x1_0000_0000;
}

/** The same clock with fractions, which does not wrap: the time of events in all threads. */
export const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;
