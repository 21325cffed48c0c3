// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  describeAnswerMove,
  measureAnswerChange,
} from "../../../../src/reconciler/what-if/trial-answers.ts";

const fra1 = { endpoint: "web/fra1", pop: "fra", data: "192.0.2.1" };
const fra2 = { endpoint: "web/fra2", pop: "fra", data: "192.0.2.2" };
const record = { endpoint: null, pop: null, data: "192.0.2.1" };

test("a part of an answer is kept if it has the same data, from the same endpoint or a record", () => {
  assert.equal(measureAnswerChange([fra1, fra2], [fra2, fra1]), 0);
  assert.equal(measureAnswerChange([fra1, fra2], [record]), 0.5);
  assert.equal(measureAnswerChange([fra1], [{ ...fra1, endpoint: "web/iad1", pop: "iad" }]), 1);
  assert.equal(measureAnswerChange([], []), 0);
});

test("a move is named by POPs, else by endpoints, else by data", () => {
  assert.deepEqual(describeAnswerMove([fra1], []), ["fra", "nobody"]);
  assert.deepEqual(describeAnswerMove([fra1], [fra2]), ["web/fra1", "web/fra2"]);
  assert.deepEqual(describeAnswerMove([fra1], [{ ...fra1, data: "192.0.2.9" }]), [
    "192.0.2.1",
    "192.0.2.9",
  ]);
});
