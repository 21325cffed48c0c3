// SPDX-License-Identifier: Apache-2.0
/**
 * The cache of forwarded zones: answers of upstream resolvers, by question. The transfer thread
 * writes it into shared memory, and the kernels answer from it (src/serving/answer/cached.ts).
 *
 * Whole answers are kept and not RRsets, so a false record in an answer affects no other question. An
 * answer stays beyond its TTL for the time when no upstream works (RFC 8767).
 *
 * The access list of a zone is an entry too. Without it the kernels answer nothing of the zone.
 */

import { elapsedMs, readMs } from "../../base/common/wrapping.ts";
import {
  FORWARD_FLAG_CHECKING_DISABLED,
  FORWARD_FLAG_DNSSEC_OK,
  FORWARD_FLAG_RULES,
} from "../../base/layout/gen/enums.ts";
import * as at from "../../base/layout/gen/forward.ts";
import type { Question } from "../../dns/protocol/message.ts";
import { lowerName } from "../../dns/protocol/names.ts";
import type { Prefix } from "../../steering/geo/prefix.ts";
import {
  clearEntries,
  DATA_SIZE_MAX,
  dataAt,
  dataSizeOf,
  type EntryKey,
  entryAt,
  findEntry,
} from "../table/cache-entries.ts";
import type { TableViews } from "../table/reader.ts";
import { type CachedAnswer, cachedAnswerFromOctets } from "./reply.ts";
import { putEntry, type Ring, removeEntries, removeEntry } from "./ring.ts";

/** RFC 8767 §5 suggests one to three days. */
const STALE_MS_MAX = 86_400_000;
/**
 * The most access rules in one entry. Clients that match only later rules are answered by the
 * transfer thread.
 */
const RULES_MAX = Math.floor(DATA_SIZE_MAX / at.FORWARD_RULE_SIZE);

export interface CacheKey extends Question {
  /** The DO and CD bits of the query. */
  readonly dnssecOk: boolean;
  readonly cd: boolean;
  /**
   * The number of labels of the zone's apex. A kernel whose table has other zones may find another
   * apex for the name. It then misses the entry, and does not serve it under the wrong access list.
   */
  readonly apexLabels: number;
}

export interface ClientRule {
  /** Null: any address. */
  readonly prefix: Prefix | null;
  /** The rule matches only clients that use TLS. */
  readonly tls: boolean;
}

export interface Cached {
  readonly answer: CachedAnswer;
  readonly ageSecs: number;
  /** Its TTL has not passed. */
  readonly isFresh: boolean;
}

/** `now` is in milliseconds on the wrapping 32-bit clock that packet slots use. */
export interface AnswerCache {
  /** The total size of the live entries. */
  readonly octets: number;
  find(key: CacheKey, now: number): Cached | null;
  put(key: CacheKey, answer: CachedAnswer, now: number): void;
  remove(key: CacheKey): void;
  /** Lets the kernels answer these clients for a zone. */
  allow(apex: Uint8Array, rules: readonly ClientRule[], now: number): void;
  /** False after `forbid`, and if the rules were evicted. */
  hasRules(apex: Uint8Array): boolean;
  /** Removes the access list, so that the kernels answer nothing of the zone. */
  forbid(apex: Uint8Array): void;
  /**
   * Removes entries that are too old even for stale answers. Call it regularly: after 49 days the
   * clock wraps, and they would look new.
   */
  sweep(now: number): void;
  clear(): void;
}

/** Takes over `memory`, and empties it. `seed` is a random number. */
export function createAnswerCache(memory: TableViews, seed: number): AnswerCache {
  const ring: Ring = { memory, octets: 0 };
  const readField = (entry: number, offset: number): number => memory.u32[(entry + offset) >> 2]!;
  const ttlOf = (entry: number): number => readField(entry, at.FORWARD_ENTRY_TTL_SECS);
  const ageOf = (entry: number, now: number): number =>
    elapsedMs(readMs(memory.i32, entry + at.FORWARD_ENTRY_STORED_MS), now);
  const isTooOld = (entry: number, now: number): boolean =>
    ageOf(entry, now) >= ttlOf(entry) * 1000 + STALE_MS_MAX;

  clearEntries(memory);
  memory.i32[at.FORWARD_RING_SEED >> 2] = seed;

  return {
    get octets() {
      return ring.octets;
    },
    find(key, now) {
      // A place locates an entry in the ring; 0 means that there is none.
      const place = findEntry(memory, answerKey(key));
      const entry = entryAt(place);
      if (place === 0 || isTooOld(entry, now)) return null;

      const from = dataAt(memory, entry);
      const octets = memory.u8.slice(from, from + dataSizeOf(memory, entry));
      // The low four bits of header octet 3 are the RCODE.
      const answer = cachedAnswerFromOctets(octets, octets[3]! & 15, ttlOf(entry));
      const ageSecs = Math.floor(ageOf(entry, now) / 1000);
      return { answer, ageSecs, isFresh: ageSecs < answer.ttlSecs };
    },
    put: (key, { octets, ttlSecs }, now) => putEntry(ring, answerKey(key), octets, ttlSecs, now),
    remove: (key) => removeEntry(ring, answerKey(key)),
    /** Rules have a TTL of 0, so `sweep` removes them after STALE_MS_MAX. */
    allow: (apex, rules, now) => putEntry(ring, rulesKey(apex), packRules(rules), 0, now),
    hasRules: (apex) => findEntry(memory, rulesKey(apex)) !== 0,
    forbid: (apex) => removeEntry(ring, rulesKey(apex)),
    sweep: (now) => removeEntries(ring, (entry) => isTooOld(entry, now)),
    clear() {
      clearEntries(memory);
      ring.octets = 0;
    },
  };
}

/**
 * Packs the key into the name and two 32-bit words: `question` has type and class, `variant` the
 * apex labels and the flags.
 */
function answerKey({ name, type, class: cls, dnssecOk, cd, apexLabels }: CacheKey): EntryKey {
  const flags = (dnssecOk ? FORWARD_FLAG_DNSSEC_OK : 0) | (cd ? FORWARD_FLAG_CHECKING_DISABLED : 0);
  const question = (type << 16) | cls;
  const variant = (apexLabels << 8) | flags;
  return { name: lowerName(name), from: 0, to: name.length, question, variant };
}

function rulesKey(apex: Uint8Array): EntryKey {
  const name = lowerName(apex);
  return { name, from: 0, to: name.length, question: 0, variant: FORWARD_FLAG_RULES };
}

function packRules(allRules: readonly ClientRule[]): Uint8Array {
  const rules = allRules.slice(0, RULES_MAX);
  const out = new Uint8Array(rules.length * at.FORWARD_RULE_SIZE);
  for (const [i, { prefix, tls }] of rules.entries()) {
    const rule = i * at.FORWARD_RULE_SIZE;
    out[rule + at.FORWARD_RULE_TLS] = tls ? 1 : 0;
    if (prefix === null) continue;
    out.set(prefix.octets, rule + at.FORWARD_RULE_ADDRESS);
    out[rule + at.FORWARD_RULE_FAMILY] = prefix.octets.length === 4 ? 4 : 6;
    out[rule + at.FORWARD_RULE_BITS] = prefix.length;
  }
  return out;
}
