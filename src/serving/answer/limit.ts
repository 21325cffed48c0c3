// SPDX-License-Identifier: Apache-2.0
/**
 * Response rate limiting: limits the answers to each network.
 *
 * Each answer is counted for its subject (a name, the source of a synthesis, the apex of a negative
 * answer, a cut) and for the networks of its client, from the single address to the /18 or /32. So
 * a flood of random names below a wildcard, or of names that do not exist, fills one bucket. A
 * flood from a whole network fills the bucket of that network, even if each address sends little.
 *
 * A bucket is one number: the time at which it would be empty again (the theoretical arrival time
 * of GCRA, the generic cell rate algorithm). It is "ahead" by the distance of that time from now.
 * Each answer moves it on by an interval, the inverse of the rate, and an answer is refused while
 * it is ahead by more than the window. It needs one word, and integers are exact, so that the two
 * kernels agree. All threads share the buckets, because a client's datagrams reach every thread.
 * They form a set-associative hash table, in which a tag is a second hash of the bucket's key:
 *
 *   set = 8 ways: tag tag tag tag tag tag tag tag │ time time time time time time time time
 *
 * Invariants
 *   L1  Memory is fixed and each lookup reads one set. A client that sends from many networks takes
 *       no extra memory: its buckets replace others of their set, the idlest first.
 *   L2  Refused answers fill no bucket: exactly the rate gets through, however large the flood.
 *   L3  The hash is keyed (Settings.limitKeys), so an attacker cannot choose whose bucket to share.
 *   L4  Other threads may change words between two reads. Any mix of them is a valid state: at
 *       worst there is one answer too many or too few.
 *
 * Rates, prefixes and multipliers are those of Knot's rrl module. Twin: native/src/kernel/limit.cc.
 */

import {
  microsUntil,
  toMicros,
  type WrappedMicros,
  type WrappedMs,
  wordAfter,
} from "../../base/common/wrapping.ts";
import {
  COUNTER_LIMITED_ADDRESS,
  COUNTER_LIMITED_DENIAL,
  COUNTER_LIMITED_DRY,
  COUNTER_LIMITED_ERROR,
  COUNTER_LIMITED_LARGE,
  COUNTER_LIMITED_NETWORK,
  COUNTER_LIMITED_POSITIVE,
  COUNTER_LIMITED_REFERRAL,
  COUNTER_LIMITED_STREAM,
  COUNTER_LIMITED_WILDCARD,
} from "../../base/layout/gen/counters.ts";
import { LIMIT_MODE_DRY, LIMIT_MODE_OFF, LIMIT_MODE_ON } from "../../base/layout/gen/enums.ts";
import * as at from "../../base/layout/gen/settings.ts";
import {
  LARGE_BUCKET_BITS,
  LARGE_WINDOW_MICROS,
  LIMIT_ALLOW_MAX,
  LIMIT_SETS,
  LIMIT_WAYS,
  LIMIT_WINDOW_MICROS_MAX,
} from "../../base/layout/limits.ts";
import { get16, get32 } from "../../dns/protocol/sink.ts";
import { isLoopbackAddress } from "./private-address.ts";
import type { Settings } from "./settings.ts";

/** Kinds of answers, not DNS classes. Each has its own buckets, because it is part of their key. */
export const CLASS_POSITIVE = 1;
export const CLASS_WILDCARD = 2;
export const CLASS_DENIAL = 3;
export const CLASS_REFERRAL = 4;
export const CLASS_ERROR = 5;
/** The buckets of requests, which are checked before the lookup. */
const CLASS_ADDRESS = 6;
const CLASS_NETWORK = 7;
/** The time of stream threads (limit-time.ts). */
export const CLASS_STREAM = 8;
const CLASS_LARGE = 9;

export const PASS = 0;
export const OVER = 1;

/** The largest difference between the clocks of two threads that use one bucket. */
const SKEW_MICROS = 1_000_000;

/** 2^32 divided by the golden ratio. It spreads a small number over all bits of a hash. */
const LEVEL_SPREAD = 0x9e3779b9 | 0;

/** Words of a set. */
const SET_WORDS = 2 * LIMIT_WAYS;
const SET_MASK = LIMIT_SETS - 1;
/** The buckets of large answers follow the sets. */
const LARGE_BUCKETS_AT = LIMIT_SETS * SET_WORDS;
export const LIMIT_MEMORY_WORDS = LARGE_BUCKETS_AT + 2 ** LARGE_BUCKET_BITS;

/**
 * A level is one size of network that a client is counted in. _BITS has the prefix length of each
 * level, and _TIMES its rate as a multiple of the rate of one address.
 */
export const V4_BITS = Uint8Array.of(32, 24, 20, 18);
export const V4_TIMES = Uint16Array.of(1, 32, 256, 768);
export const V6_BITS = Uint8Array.of(128, 64, 56, 48, 32);
export const V6_TIMES = Uint16Array.of(1, 2, 3, 4, 64);
const LEVELS_MAX = 5;
/** Networks of the request buckets; for IPv6 the analogues of an address and a /24. */
const REQUEST_V4_BITS = Uint8Array.of(32, 24);
const REQUEST_V6_BITS = Uint8Array.of(64, 48);

/** The counter of each CLASS_ constant. No class has the number 0. */
const CLASS_COUNTERS = Int32Array.of(
  0,
  COUNTER_LIMITED_POSITIVE,
  COUNTER_LIMITED_WILDCARD,
  COUNTER_LIMITED_DENIAL,
  COUNTER_LIMITED_REFERRAL,
  COUNTER_LIMITED_ERROR,
  COUNTER_LIMITED_ADDRESS,
  COUNTER_LIMITED_NETWORK,
  COUNTER_LIMITED_STREAM,
  COUNTER_LIMITED_LARGE,
);

/** The shared buckets, and one kernel's scratch memory for them. */
export interface Limiter {
  /** Shared by all readers. */
  readonly words: Int32Array;
  /** The client's address as four words, in wire order. */
  readonly address: Int32Array;
  /**
   * For each level of the current check: the word index of its bucket, and the bucket's next value.
   */
  readonly places: Int32Array;
  readonly times: Int32Array;
}

export function createLimiter(words: Int32Array): Limiter {
  return {
    words,
    address: new Int32Array(4),
    places: new Int32Array(LEVELS_MAX),
    times: new Int32Array(LEVELS_MAX),
  };
}

/**
 * Checks a request, before it is answered, against the buckets of its address and its network.
 * `client` is the offset of the address in `packet`. Returns PASS or OVER.
 */
export function limitRequest(
  l: Limiter,
  s: Settings,
  counters: Float64Array,
  packet: Uint8Array,
  client: number,
  family: number,
  nowMs: WrappedMs,
): number {
  const mode = s.u8[at.SETTINGS_REQUEST_MODE]!;
  if (mode === LIMIT_MODE_OFF) return PASS;

  loadAddress(l, packet, client, family);
  const bits = family === 4 ? REQUEST_V4_BITS : REQUEST_V6_BITS;
  const now = toMicros(nowMs);
  const window = s.i32[at.SETTINGS_REQUEST_WINDOW_MICROS >> 2]!;
  const addressInterval = s.i32[at.SETTINGS_ADDRESS_INTERVAL_MICROS >> 2]!;
  const networkInterval = s.i32[at.SETTINGS_NETWORK_INTERVAL_MICROS >> 2]!;

  // Level 0 is the address and level 1 its network. A request has no subject, hence the 0.
  const addressSeed = seedOf(s, CLASS_ADDRESS, family, 0);
  const addressAhead = inspectBucket(
    l,
    s,
    0,
    addressSeed,
    bits[0]!,
    now,
    addressInterval,
    window + addressInterval,
  );
  const networkSeed = seedOf(s, CLASS_NETWORK, family, 0);
  const networkAhead = inspectBucket(
    l,
    s,
    1,
    networkSeed,
    bits[1]!,
    now,
    networkInterval,
    window + networkInterval,
  );

  // Within both limits: charge both buckets. Otherwise charge neither (L2).
  if (addressAhead <= window && networkAhead <= window) {
    fillBuckets(l, 2);
    return PASS;
  }

  if (isAllowed(l, s, family)) return PASS;
  return countOverLimit(counters, addressAhead <= window ? CLASS_NETWORK : CLASS_ADDRESS, mode);
}

/**
 * Checks an answer against its buckets. `kind` is a CLASS_ constant, and `subject` is the hash of a
 * name. Returns PASS or OVER. OVER is counted, and the caller decides what to send.
 */
export function limitAnswer(
  l: Limiter,
  s: Settings,
  counters: Float64Array,
  packet: Uint8Array,
  client: number,
  family: number,
  nowMs: WrappedMs,
  kind: number,
  subject: number,
): number {
  const mode = s.u8[at.SETTINGS_ANSWER_MODE]!;
  if (mode === LIMIT_MODE_OFF) return PASS;

  loadAddress(l, packet, client, family);
  const bits = family === 4 ? V4_BITS : V6_BITS;
  const multiples = family === 4 ? V4_TIMES : V6_TIMES;
  const now = toMicros(nowMs);
  const window = s.i32[at.SETTINGS_ANSWER_WINDOW_MICROS >> 2]!;
  const interval = s.i32[at.SETTINGS_ANSWER_INTERVAL_MICROS >> 2]!;
  const seed = seedOf(s, kind, family, subject);

  let conforms = true;
  for (let i = 0; i < bits.length; i += 1) {
    // The interval of this level. A network with 32 times the rate has 1/32 of the interval.
    const levelInterval = Math.max(1, (interval / multiples[i]!) | 0);
    if (inspectBucket(l, s, i, seed, bits[i]!, now, levelInterval, window + levelInterval) > window)
      conforms = false;
  }
  if (conforms) {
    fillBuckets(l, bits.length);
    return PASS;
  }

  if (isAllowed(l, s, family)) return PASS;
  return countOverLimit(counters, kind, mode);
}

/**
 * Checks a large answer against the bucket of the client's network. It has no subject, because an
 * attacker could choose among many large answers. Returns PASS or OVER.
 *
 * Every signed denial is large, so this must be cheap: these buckets have no tags, and networks with
 * the same hash share one. 0 marks an unused bucket.
 */
export function limitLarge(
  l: Limiter,
  s: Settings,
  counters: Float64Array,
  packet: Uint8Array,
  client: number,
  family: number,
  nowMs: WrappedMs,
): number {
  const first = get32(packet, client);
  const network =
    family === 4 ? first >>> 8 : Math.imul(first, LEVEL_SPREAD) + get16(packet, client + 4);
  const hash = Math.imul(network ^ s.i32[at.SETTINGS_LIMIT_KEY0 >> 2]!, LEVEL_SPREAD);
  const place = LARGE_BUCKETS_AT + (hash >>> (32 - LARGE_BUCKET_BITS));

  const now = toMicros(nowMs);
  const interval = s.i32[at.SETTINGS_LARGE_INTERVAL_MICROS >> 2]!;
  const word = l.words[place]!;
  const ahead = microsUntil(word, now);
  if (ahead <= LARGE_WINDOW_MICROS) {
    l.words[place] = wordAfter(now, Math.max(ahead, 0) + interval);
    return PASS;
  }

  const isIdle = word === 0 || ahead > LARGE_WINDOW_MICROS + interval + SKEW_MICROS;
  if (isIdle || interval === 0) {
    l.words[place] = wordAfter(now, interval);
    return PASS;
  }

  loadAddress(l, packet, client, family);
  if (isLoopbackAddress(packet, client, family) || isAllowed(l, s, family)) return PASS;
  return countOverLimit(counters, CLASS_LARGE, LIMIT_MODE_ON);
}

/** Counts an exceeded limit. Returns OVER, or PASS if the mode is to count only (a dry run). */
export function countOverLimit(counters: Float64Array, kind: number, mode: number): number {
  const counter = CLASS_COUNTERS[kind]!;
  counters[counter] = counters[counter]! + 1;
  if (mode !== LIMIT_MODE_DRY) return OVER;
  counters[COUNTER_LIMITED_DRY] = counters[COUNTER_LIMITED_DRY]! + 1;
  return PASS;
}

export function loadAddress(l: Limiter, packet: Uint8Array, client: number, family: number): void {
  const words = family === 4 ? 1 : 4;
  for (let i = 0; i < words; i += 1) {
    l.address[i] = get32(packet, client + i * 4);
  }
}

/** The hash seed that the buckets of all levels share. */
export function seedOf(s: Settings, kind: number, family: number, subject: number): number {
  return mix(mix(s.i32[at.SETTINGS_LIMIT_KEY0 >> 2]!, (kind << 8) | family), subject);
}

/**
 * Finds the bucket of one level, and notes in `l` its value after one more `interval`. Returns how
 * many microseconds it is ahead now. `aheadMax` is the most that it can have been filled.
 */
export function inspectBucket(
  l: Limiter,
  s: Settings,
  level: number,
  seed: number,
  bits: number,
  now: WrappedMicros,
  interval: number,
  aheadMax: number,
): number {
  let hash = seed ^ Math.imul(bits, LEVEL_SPREAD);
  for (let i = 0; i * 32 < bits; i += 1) {
    hash = mix(hash, keepPrefix(l.address[i]!, bits - i * 32));
  }
  // The low bit is set because tag 0 marks an unused bucket.
  const tag = mix(hash, s.i32[at.SETTINGS_LIMIT_KEY1 >> 2]!) | 1;
  const place = claimBucket(l.words, (hash & SET_MASK) * SET_WORDS, tag, now);

  let ahead = microsUntil(l.words[place]!, now);
  // A bucket that seems further ahead than possible was idle until the clock nearly wrapped around.
  if (ahead < 0 || ahead > aheadMax + SKEW_MICROS) ahead = 0;
  l.places[level] = place;
  l.times[level] = wordAfter(now, ahead + interval);
  return ahead;
}

/** Writes the values that `inspectBucket` has noted into their buckets. */
export function fillBuckets(l: Limiter, levels: number): void {
  for (let i = 0; i < levels; i += 1) l.words[l.places[i]!] = l.times[i]!;
}

/**
 * Returns the index of the time word of the bucket with `tag` in the set at `base`. If there is
 * none, it replaces the idlest bucket.
 */
function claimBucket(words: Int32Array, base: number, tag: number, now: WrappedMicros): number {
  for (let i = 0; i < LIMIT_WAYS; i += 1) {
    if (words[base + i] === tag) return base + LIMIT_WAYS + i;
  }

  const idlest = findIdlestBucket(words, base, now);
  words[idlest] = tag;
  words[idlest + LIMIT_WAYS] = wordAfter(now, 0);
  return idlest + LIMIT_WAYS;
}

/**
 * Returns the index of the tag word of the bucket to replace: one that is unused or wrapped around,
 * or else the idlest.
 */
function findIdlestBucket(words: Int32Array, base: number, now: WrappedMicros): number {
  let idlest = base;
  let least = 0x7fffffff;
  for (let i = 0; i < LIMIT_WAYS; i += 1) {
    let ahead = microsUntil(words[base + LIMIT_WAYS + i]!, now);
    // An unused or wrapped bucket gets the least possible value, so that it is replaced first.
    if (words[base + i] === 0 || ahead > 2 * LIMIT_WINDOW_MICROS_MAX) ahead = -0x80000000;
    if (ahead < least) {
      least = ahead;
      idlest = base + i;
    }
  }
  return idlest;
}

/**
 * Interval of `sweepBuckets`, in milliseconds. It is far below the 35 minutes after which a past
 * time looks like a future one.
 */
export const BUCKET_SWEEP_MS = 600_000;

/**
 * Frees the empty buckets. The 32-bit clock wraps around after 71.6 minutes. They would then look
 * full, and a client that returned just then would be refused.
 */
export function sweepBuckets(words: Int32Array, nowMs: WrappedMs): void {
  const now = toMicros(nowMs);
  for (let base = 0; base < LARGE_BUCKETS_AT; base += SET_WORDS) {
    for (let way = base; way < base + LIMIT_WAYS; way += 1) {
      // Unused buckets are not written, so that their pages stay untouched.
      if (words[way] !== 0 && microsUntil(words[way + LIMIT_WAYS]!, now) < 0) words[way] = 0;
    }
  }
  for (let place = LARGE_BUCKETS_AT; place < LIMIT_MEMORY_WORDS; place += 1) {
    if (words[place] !== 0 && microsUntil(words[place]!, now) < 0) words[place] = 0;
  }
}

/**
 * Whether the client is on the allow list. The rate limits check only clients that are over a
 * limit, so a linear scan is fast enough.
 */
export function isAllowed(l: Limiter, s: Settings, family: number): boolean {
  const count = s.u8[at.SETTINGS_ALLOW_COUNT]!;
  for (let i = 0; i < count && i < LIMIT_ALLOW_MAX; i += 1) {
    const row = at.SETTINGS_ALLOW + i * at.ALLOW_ROW_SIZE;
    if (s.u8[row + at.ALLOW_ROW_FAMILY] !== family) continue;
    const bits = s.u8[row + at.ALLOW_ROW_BITS]!;
    let isInPrefix = true;
    for (let w = 0; w * 32 < bits && w < 4; w += 1) {
      const word = get32(s.u8, row + at.ALLOW_ROW_ADDRESS + w * 4);
      if (keepPrefix(word ^ l.address[w]!, bits - w * 32) !== 0) isInPrefix = false;
    }
    if (isInPrefix) return true;
  }
  return false;
}

/** The first `bits` bits of a word, with the rest zero. `bits` is at least 1. */
function keepPrefix(word: number, bits: number): number {
  return bits >= 32 ? word : word & ~(0xffffffff >>> bits);
}

/** A step of a hash of 32 bits: two rounds of multiplication, each between shifts. */
function mix(h: number, word: number): number {
  let x = h ^ word;
  x = Math.imul(x ^ (x >>> 16), 0x7feb352d);
  x = Math.imul(x ^ (x >>> 15), 0x846ca68b);
  return x ^ (x >>> 16);
}
