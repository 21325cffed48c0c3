// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CANDIDATES_MAX,
  createRegulars,
  learnRegulars,
  type Regulars,
  trimRegulars,
} from "../../../../src/features/overload/regulars.ts";

const LIMITS = { learnSecs: 40, forgetSecs: 200, networksMax: 3 };

/** Passes `count` periods in each of which these networks ask. */
function pass(regulars: Regulars, count: number, networks: readonly number[], isNoerror = true) {
  const samples = networks.map((network) => ({ network, isNoerror }));
  for (let i = 0; i < count; i += 1) learnRegulars(regulars, samples, 10, LIMITS);
  return [...regulars.members.keys()];
}

test("a network becomes regular after four periods in a row, however much it asks", () => {
  const regulars = createRegulars();
  assert.equal(
    learnRegulars(regulars, Array(1000).fill({ network: 2, isNoerror: true }), 9, LIMITS),
    false,
  );
  assert.deepEqual(pass(regulars, 3, [1, 2]), []);
  assert.deepEqual(pass(regulars, 1, [1]), [1]);
  assert.deepEqual(pass(regulars, 3, [1, 2]), [1]);
  assert.deepEqual(pass(regulars, 1, [2]), [1, 2]);
});

test("R1: a silent network is forgotten, but not while the server gets no queries at all", () => {
  const regulars = createRegulars();
  pass(regulars, 4, [1, 2]);
  assert.deepEqual(pass(regulars, 100, []), [1, 2]);
  assert.deepEqual(pass(regulars, 19, [2]), [1, 2]);
  assert.deepEqual(pass(regulars, 1, [2]), [2]);
});

test("R2: queries for random names add no networks, and do not age the list", () => {
  const regulars = createRegulars();
  pass(regulars, 4, [1]);
  assert.deepEqual(pass(regulars, 100, [2, 3], false), [1]);
});

test("R3: a full list evicts only networks that were silent for longer than they were active", () => {
  const regulars = createRegulars();
  pass(regulars, 4, [1, 2, 3]);
  pass(regulars, 10, [1, 2]);
  assert.deepEqual(pass(regulars, 4, [1, 7, 8, 9]), [1, 2, 7]);
  trimRegulars(regulars, 1);
  assert.deepEqual([...regulars.members.keys()], [1]);
});

test("R3: many senders fill only the table of candidates, and only for a period", () => {
  const regulars = createRegulars();
  pass(regulars, 4, [1]);
  const many = Array.from({ length: CANDIDATES_MAX + 10 }, (_, i) => 100 + i);
  pass(regulars, 1, [2]);
  assert.deepEqual(pass(regulars, 1, [...many, 1, 2]), [1]);
  assert.equal(regulars.candidates.size, CANDIDATES_MAX);
  assert.deepEqual(pass(regulars, 2, [2]), [1, 2]);
  assert.equal(regulars.candidates.size, 0);
});
