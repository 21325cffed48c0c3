// SPDX-License-Identifier: Apache-2.0
/**
 * Merges identical requests for signed zones, since followers at the same position request the same
 * data. Each reply is built once and crosses the connection of a relay once. The control thread
 * gets one request for pieces at a time, however many followers wait.
 */
import { hash } from "node:crypto";
import { encode } from "@msgpack/msgpack";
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
  const cache = new Map<string, Promise<unknown>>();
  const inTurn = createTurns();

  const addToCache = (key: string, answer: Promise<unknown>): void => {
    cache.set(key, answer);
    if (cache.size > ANSWERS_MAX) cache.delete(cache.keys().next().value!);
    setTimeout(() => cache.get(key) === answer && cache.delete(key), KEPT_MS).unref();
  };

  return async (question) => {
    const key = hash("sha256", encode(question));
    const shared = inFlight.get(key) ?? cache.get(key);
    if (shared !== undefined) return shared;

    const answer = question.kind === "zone-pieces" ? inTurn(() => ask(question)) : ask(question);
    inFlight.set(key, answer);
    await answer.finally(() => inFlight.delete(key));
    addToCache(key, answer);
    return answer;
  };
}
