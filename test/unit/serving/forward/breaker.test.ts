// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  chooseUpstreams,
  createBreaker,
  FAILURES_MAX,
  noteAnswer,
  noteFailure,
  RESET_MS,
} from "../../../../src/serving/forward/breaker.ts";

const named = (name: string) => ({ name, breaker: createBreaker() });
const fail = ({ breaker }: ReturnType<typeof named>, now: number, times = FAILURES_MAX) => {
  for (let i = 0; i < times; i += 1) noteFailure(breaker, now);
};
const namesOf = (all: readonly ReturnType<typeof named>[], now: number) => {
  const { order, trial } = chooseUpstreams(all, now);
  return [order.map(({ name }) => name).join(), trial?.name ?? null];
};

test("five failures in a row open the breaker, and an answer resets the count", () => {
  const [a, b] = [named("a"), named("b")];
  fail(a, 0, FAILURES_MAX - 1);
  assert.deepEqual(namesOf([a, b], 0), ["a,b", null]);
  noteAnswer(a.breaker);
  fail(a, 0, FAILURES_MAX - 1);
  assert.equal(a.breaker.state, "closed");
  fail(a, 0, 1);
  assert.equal(a.breaker.state, "open");
  assert.deepEqual(namesOf([a, b], RESET_MS - 1), ["b", null]);
});

test("after 30 seconds one query tries a failed upstream, beside a working one", () => {
  const [a, b] = [named("a"), named("b")];
  fail(a, 0);
  assert.deepEqual(namesOf([a, b], RESET_MS), ["b", "a"]);
  assert.equal(a.breaker.state, "half-open");
  assert.deepEqual(namesOf([a, b], RESET_MS), ["b", null]);
  fail(a, RESET_MS + 5, 1);
  assert.deepEqual(namesOf([a, b], 2 * RESET_MS), ["b", null]);
  assert.deepEqual(namesOf([a, b], 2 * RESET_MS + 5), ["b", "a"]);
  noteAnswer(a.breaker);
  assert.deepEqual(namesOf([a, b], 2 * RESET_MS + 5), ["a,b", null]);
});

test("while no upstream works, each is tried ten times a second, even if a trial takes long", () => {
  const [a, b] = [named("a"), named("b")];
  fail(a, 0);
  fail(b, 50);
  assert.deepEqual(namesOf([a, b], 99), ["", null]);
  assert.deepEqual(namesOf([a, b], 100), ["", "a"]);
  assert.deepEqual(namesOf([a, b], 150), ["", "b"]);
  assert.deepEqual(namesOf([a, b], 199), ["", null]);
  assert.deepEqual(namesOf([a, b], 200), ["", "a"]);
  noteAnswer(a.breaker);
  assert.deepEqual(namesOf([a, b], 999), ["a", null]);
});
