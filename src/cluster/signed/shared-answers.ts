// SPDX-License-Identifier: Apache-2.0
/**
 * Merges identical requests for signed zones, since followers at the same position request the same
 * data. Each reply is built once and crosses the connection of a relay once. The control thread
 * gets one request for pieces at a time, however many followers wait.
 */

import { hash } from "node:crypto";
import { encode } from "@msgpack/msgpack";
import { LRUCache } from "lru-cache";
import { createTurns } from "../thread/notifier.ts";

/** The most cached replies, of about 256 KiB each. */
const ANSWERS_MAX = 64;
/**
 * How long a reply is cached. It is less than the time for which a sender keeps the pieces of an
 * offer.
 */
const KEPT_MS = 1000;

export function shareAnswers<Question extends { readonly kind: string }>(
  ask: (question: Question) => Promise<unknown>,
): typeof ask {
  const inFlight = new Map<string, Promise<unknown>>();
  const cache = new LRUCache<string, Promise<unknown>>({
    max: ANSWERS_MAX,
    ttl: KEPT_MS,
    ttlAutopurge: true,
  });
  const inTurn = createTurns();

  return async (question) => {
    const key = hash("sha256", encode(question));
    const shared = inFlight.get(key) ?? cache.get(key);
    if (shared !== undefined) return shared;

    const answer = question.kind === "zone-pieces" ? inTurn(() => ask(question)) : ask(question);
    inFlight.set(key, answer);
    await answer.finally(() => inFlight.delete(key));
    cache.set(key, answer);
    return answer;
  };
}
