// SPDX-License-Identifier: Apache-2.0
/**
 * Arithmetic on the times in shared memory. They have 32 bits, so milliseconds wrap after 49.7
 * days, and microseconds after 71.6 minutes. The compiler refuses `+`, `-` and `<` on their types,
 * so all calculations use these functions.
 *
 * A time that stays stored until the clock has wrapped would look recent. So the code that owns it
 * must clear it before that (docs/internals/wraps.md). Twin: native/src/wrapping.hh.
 */

declare const milliseconds: unique symbol;
declare const microseconds: unique symbol;

/**
 * At run time these are always numbers; the symbol only forbids arithmetic. A time of
 * src/base/system/clock.ts may be used as one.
 */
export type WrappedMs = number | typeof milliseconds;
export type WrappedMicros = number | typeof microseconds;

/** `offset` is in octets. */
export function readMs(words: Int32Array, offset: number): WrappedMs {
  return words[offset >> 2]!;
}

/** Never negative: a `since` in the future counts as very old. */
export function elapsedMs(since: WrappedMs, now: WrappedMs): number {
  return ((now as number) - (since as number)) >>> 0;
}

/** Returns the number of the interval of 2^bits milliseconds that contains the time. */
export function toStep(time: WrappedMs, bits: number): number {
  return (time as number) >>> bits;
}

export function toMicros(time: WrappedMs): WrappedMicros {
  return Math.imul(time as number, 1000);
}

/** Negative if `time` has passed. */
export function microsUntil(time: WrappedMicros, now: WrappedMicros): number {
  return ((time as number) - (now as number)) | 0;
}

/** The word to store for the time `micros` after `now`. */
export function wordAfter(now: WrappedMicros, micros: number): number {
  return ((now as number) + micros) | 0;
}
