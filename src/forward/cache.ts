// SPDX-License-Identifier: Apache-2.0
/**
 * Answers of upstream resolvers, by question.
 *
 * Whole answers are kept and not RRsets, so a false record in an answer affects no other question. An
 * answer stays beyond its TTL for the time when no upstream works (RFC 8767). If there is no room, the
 * one that was not used for the longest time goes: a Map keeps the order of insertion.
 */
import type { CachedAnswer } from "./reply.ts";

/** RFC 8767 §5 suggests one to three days. */
const STALE_MS_MAX = 86_400_000;
/** What an entry takes beside its octets, roughly. */
const ENTRY_OCTETS = 400;

export interface Cached {
  readonly answer: CachedAnswer;
  readonly ageSecs: number;
  /** Its TTL has not passed. */
  readonly isFresh: boolean;
}

export interface AnswerCache {
  readonly size: number;
  readonly octets: number;
  find(key: string, now: number): Cached | null;
  put(key: string, answer: CachedAnswer, now: number): void;
  remove(key: string): void;
  clear(): void;
}

interface Entry {
  readonly answer: CachedAnswer;
  readonly storedAt: number;
  readonly octets: number;
}

/** Times are milliseconds of any clock that does not go back. */
export function createAnswerCache(octetsMax: number): AnswerCache {
  const entries = new Map<string, Entry>();
  let octets = 0;
  const remove = (key: string): void => {
    octets -= entries.get(key)?.octets ?? 0;
    entries.delete(key);
  };
  return {
    get size() {
      return entries.size;
    },
    get octets() {
      return octets;
    },
    find(key, now) {
      const entry = entries.get(key);
      if (entry === undefined) return null;
      const { answer, storedAt } = entry;
      entries.delete(key);
      const ageMs = now - storedAt;
      if (ageMs >= answer.ttlSecs * 1000 + STALE_MS_MAX) {
        octets -= entry.octets;
        return null;
      }
      entries.set(key, entry);
      return {
        answer,
        ageSecs: Math.floor(ageMs / 1000),
        isFresh: ageMs < answer.ttlSecs * 1000,
      };
    },
    put(key, answer, now) {
      remove(key);
      const size = ENTRY_OCTETS + 2 * key.length + answer.octets.length + 2 * answer.ttlsAt.length;
      entries.set(key, { answer, storedAt: now, octets: size });
      octets += size;
      for (const oldest of entries.keys()) {
        if (octets <= octetsMax) break;
        remove(oldest);
      }
    },
    remove,
    clear() {
      entries.clear();
      octets = 0;
    },
  };
}
