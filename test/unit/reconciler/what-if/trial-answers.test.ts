// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { changedPart, moveTexts } from "../../../../src/reconciler/what-if/trial-answers.ts";

const fra1 = { endpoint: "web/fra1", pop: "fra", data: "192.0.2.1" };
const fra2 = { endpoint: "web/fra2", pop: "fra", data: "192.0.2.2" };
const record = { endpoint: null, pop: null, data: "192.0.2.1" };

test("a part of an answer is kept if it has the same data, from the same endpoint or a record", () => {
  assert.equal(changedPart([fra1, fra2], [fra2, fra1]), 0);
  assert.equal(changedPart([fra1, fra2], [record]), 0.5);
  assert.equal(changedPart([fra1], [{ ...fra1, endpoint: "web/iad1", pop: "iad" }]), 1);
  assert.equal(changedPart([], []), 0);
});

test("a move is named by POPs, else by endpoints, else by data", () => {
  assert.deepEqual(moveTexts([fra1], []), ["fra", "nobody"]);
  assert.deepEqual(moveTexts([fra1], [fra2]), ["web/fra1", "web/fra2"]);
  assert.deepEqual(moveTexts([fra1], [{ ...fra1, data: "192.0.2.9" }]), ["192.0.2.1", "192.0.2.9"]);
});
