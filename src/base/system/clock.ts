// SPDX-License-Identifier: Apache-2.0
/**
 * The monotonic clock that all threads share, in milliseconds of CLOCK_MONOTONIC. The values never
 * wrap here; shared memory keeps their low 32 bits (src/base/common/wrapping.ts).
 *
 * All readers share the buckets of the rate limiter, in both languages, so all must use the same
 * clock. `performance.now()` counts from the start of each thread. A restarted thread would be
 * behind, find every bucket full for that long, and refuse its clients. The native pump reads the
 * same clock (native/src/udp/batch.cc).
 */

/** Whole milliseconds. */
export function monotonicMs(): number {
  const [secs, nanos] = process.hrtime();
  return secs * 1000 + Math.floor(nanos / 1e6);
}

/** The same clock with fractions: the time of events in all threads. */
export const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;
