// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAnswerCache } from "../../../../src/serving/forward/cache.ts";
import { FORWARD_MEMORY_SIZE } from "../../../../src/serving/table/cache-entries.ts";
import { tableViews } from "../../../../src/serving/table/reader.ts";
import { ANYBODY, answerOf, CORP, keyOf, recordOf } from "../../../support/kernel/forwarding.ts";

const DAY_MS = 86_400_000;
const KEY = keyOf("www");
const ANSWER = answerOf(KEY, { answers: [recordOf(KEY.name, 10)] });
const memory = tableViews(new SharedArrayBuffer(FORWARD_MEMORY_SIZE));

test("an answer is fresh for its TTL, and stays a day longer, also when the clock wraps", () => {
  for (const start of [1000, 2 ** 32 - 1000]) {
    const cache = createAnswerCache(memory, 1);
    const after = (ms: number) => (start + ms) % 2 ** 32;
    cache.put(KEY, ANSWER, start);
    assert.deepEqual(cache.find(KEY, after(9999)), { answer: ANSWER, ageSecs: 9, isFresh: true });
    assert.equal(cache.find(keyOf("WWW"), after(10_000))?.isFresh, false);
    assert.equal(cache.find(keyOf("other"), start), null);
    cache.sweep(after(9999 + DAY_MS));
    assert.ok(cache.find(KEY, after(9999 + DAY_MS)));
    assert.equal(cache.find(KEY, after(10_000 + DAY_MS)), null);
    cache.sweep(after(10_000 + DAY_MS));
    assert.deepEqual([cache.find(KEY, start), cache.octets], [null, 0]);
  }
});

test("answers and rules are gone after `clear`, and for the next writer", () => {
  const cache = createAnswerCache(memory, 1);
  for (const empty of [cache.clear, () => createAnswerCache(memory, 1)]) {
    cache.put(KEY, ANSWER, 0);
    cache.allow(CORP, ANYBODY, 0);
    assert.ok(cache.hasRules(CORP));
    empty();
    assert.deepEqual([cache.find(KEY, 0), cache.hasRules(CORP)], [null, false]);
  }
});
