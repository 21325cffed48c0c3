// SPDX-License-Identifier: Apache-2.0
/**
 * Limits how much time of the TCP and TLS threads (the stream threads) one client network may use.
 *
 * Over TCP the address of a client is certain, so answers cannot flood others, and their number
 * means little: one client may ask a thousand names at once, and another may need a signature for a
 * handshake. What they take from other clients is the time of the thread, so that is limited. A
 * turn is one run of a thread over the requests that are waiting.
 *
 * The buckets are those of limit.ts: a client has one for each of several sizes of network, and a
 * larger network has a multiple of the rate. A bucket holds the time at which it would be empty
 * again, and is "ahead" by the distance of that time from now. It is over its limit while it is
 * ahead by more than the window. At a rate of 5,000 µs of work per second, one microsecond of work
 * moves it on by 200.
 *
 * Invariants
 *   T1  A check fills no bucket. Work fills it even beyond the limit, because its length is known
 *       only afterwards. So a client exceeds its limit by at most one turn.
 *   T2  No client is refused for longer than DEBT_MICROS_MAX after its last work.
 *   T3  Clients on the allow list are neither limited nor charged, so their neighbours do not pay
 *       for them.
 *
 * As Knot's time-rate-limit, and with its rate. Twin: native/src/kernel/limit.cc.
 */

import { toMicros, type WrappedMs, wordAfter } from "../../base/common/wrapping.ts";
import { LIMIT_MODE_OFF } from "../../base/layout/gen/enums.ts";
import * as at from "../../base/layout/gen/settings.ts";
import {
  CLASS_STREAM,
  countOverLimit,
  fillBuckets,
  inspectBucket,
  isAllowed,
  type Limiter,
  loadAddress,
  PASS,
  seedOf,
  V4_BITS,
  V4_TIMES,
  V6_BITS,
  V6_TIMES,
} from "./limit.ts";
import type { Settings } from "./settings.ts";

/**
 * How far a bucket may be filled beyond the window. One slow turn, perhaps on a busy machine, must
 * not lock a network out for minutes. Even with the longest window, the sum stays below the
 * distance at which limit.ts regards the time of a bucket as wrapped around.
 */
const DEBT_MICROS_MAX = 30_000_000;

/** Whether time is counted at all. */
export function isTimeLimited(s: Settings): boolean {
  return s.u8[at.SETTINGS_STREAM_MODE] !== LIMIT_MODE_OFF;
}

/**
 * Returns PASS if work may begin for a client, or else OVER, which is counted. `client` is its
 * address, as in a slot.
 */
export function limitTime(
  l: Limiter,
  s: Settings,
  counters: Float64Array,
  client: Uint8Array,
  family: number,
  nowMs: WrappedMs,
): number {
  if (!isTimeLimited(s)) return PASS;
  loadAddress(l, client, 0, family);
  if (!isOverTimeLimit(l, s, family, nowMs, 0)) return PASS;
  if (isAllowed(l, s, family)) return PASS;
  return countOverLimit(counters, CLASS_STREAM, s.u8[at.SETTINGS_STREAM_MODE]!);
}

/**
 * Charges a client for `micros` of work. Returns false if there is no limit, or the client is
 * exempt.
 */
export function chargeTime(
  l: Limiter,
  s: Settings,
  client: Uint8Array,
  family: number,
  nowMs: WrappedMs,
  micros: number,
): boolean {
  if (!isTimeLimited(s)) return false;
  loadAddress(l, client, 0, family);
  if (isAllowed(l, s, family)) return false;

  // Called only for the new values that it notes.
  isOverTimeLimit(l, s, family, nowMs, micros);
  fillBuckets(l, family === 4 ? V4_BITS.length : V6_BITS.length);
  return true;
}

/**
 * Whether a bucket of the client is over its limit. It also stores in `l.times` the values after
 * `micros` of further work, which `fillBuckets` then writes.
 */
function isOverTimeLimit(
  l: Limiter,
  s: Settings,
  family: number,
  nowMs: WrappedMs,
  micros: number,
): boolean {
  const bits = family === 4 ? V4_BITS : V6_BITS;
  const multiples = family === 4 ? V4_TIMES : V6_TIMES;
  const now = toMicros(nowMs);
  const rate = s.i32[at.SETTINGS_STREAM_MICROS_PER_SECOND >> 2]!;
  const window = s.i32[at.SETTINGS_STREAM_WINDOW_MICROS >> 2]!;
  const aheadMax = window + DEBT_MICROS_MAX;
  const seed = seedOf(s, CLASS_STREAM, family, 0);

  let isOver = false;
  for (let i = 0; i < bits.length; i += 1) {
    // The time in which this network's allowance of work per second pays for `micros`.
    const cost = Math.min(Math.floor((micros * 1e6) / (rate * multiples[i]!)), aheadMax);
    const ahead = inspectBucket(l, s, i, seed, bits[i]!, now, cost, aheadMax);
    l.times[i] = wordAfter(now, Math.min(ahead + cost, aheadMax));
    if (ahead > window) isOver = true;
  }
  return isOver;
}
