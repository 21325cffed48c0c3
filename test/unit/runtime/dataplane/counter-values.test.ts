// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  COUNTER_BLOCK_WORDS,
  COUNTER_DNSTAP_DROPPED,
  COUNTER_QUERIES_UDP,
  HISTOGRAM_ANSWER_TIME,
  HISTOGRAM_WORDS,
} from "../../../../src/base/layout/gen/counters.ts";
import { addCounters, readCounters } from "../../../../src/runtime/dataplane/counter-values.ts";

test("counters are carried over to another block by name", () => {
  const words = new Float64Array(COUNTER_BLOCK_WORDS);
  words[COUNTER_QUERIES_UDP] = 7;
  words[COUNTER_DNSTAP_DROPPED] = 1;
  words[HISTOGRAM_ANSWER_TIME] = 5;
  words[HISTOGRAM_ANSWER_TIME + HISTOGRAM_WORDS - 1] = 250;
  const before = readCounters(words);
  const last = HISTOGRAM_WORDS - 1;
  const named = { queriesUdp: 7, dnstapDropped: 1, "answerTime/0": 5, [`answerTime/${last}`]: 250 };
  assert.deepEqual(before, named);
  words[COUNTER_QUERIES_UDP] = 10;
  assert.deepEqual(readCounters(words, before), { queriesUdp: 3 });

  const next = new Float64Array(COUNTER_BLOCK_WORDS);
  next[COUNTER_QUERIES_UDP] = 2;
  addCounters(next, before);
  addCounters(next, { queriesUdp: 3, unknown: 4 });
  assert.deepEqual(readCounters(next), { ...named, queriesUdp: 12 });
});
