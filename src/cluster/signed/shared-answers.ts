// SPDX-License-Identifier: Apache-2.0
/**
 * Followers that are equally far ask the same. So each answer is made once, passes the connection of a
 * relay once, and the control thread has one question for pieces at a time, however many followers wait.
 */
import { hash } from "node:crypto";
import { encode } from "@msgpack/msgpack";
import { createTurns } from "../thread/notifier.ts";

/** Of about 256 KiB each. */
const ANSWERS_MAX = 64;
/** Less than a sender keeps the pieces of an offer. Milliseconds. */
const KEPT_MS = 1000;

export function shareAnswers<Question extends { readonly kind: string }>(
  ask: (question: Question) => Promise<unknown>,
): typeof ask {
  const open = new Map<string, Promise<unknown>>();
  const kept = new Map<string, Promise<unknown>>();
  const inTurn = createTurns();
  const keep = (key: string, answer: Promise<unknown>): void => {
    kept.set(key, answer);
    if (kept.size > ANSWERS_MAX) kept.delete(kept.keys().next().value!);
    setTimeout(() => kept.get(key) === answer && kept.delete(key), KEPT_MS).unref();
  };
  return async (question) => {
    const key = hash("sha256", encode(question));
    const known = open.get(key) ?? kept.get(key);
    if (known !== undefined) return known;
    const answer = question.kind === "zone-pieces" ? inTurn(() => ask(question)) : ask(question);
    open.set(key, answer);
    await answer.finally(() => open.delete(key));
    keep(key, answer);
    return answer;
  };
}
