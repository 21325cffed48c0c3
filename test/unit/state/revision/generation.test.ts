// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  compareGenerations,
  type Generation,
  generationText,
  NO_GENERATION,
} from "../../../../src/state/revision/generation.ts";

const of = (revision: number, term: number, tick: number): Generation => ({ revision, term, tick });

test("generations are compared by revision, then election, then table", () => {
  const inOrder = [NO_GENERATION, of(1, 1, 9), of(1, 1, 10), of(1, 2, 1), of(2, 1, 1)];
  const shuffled = [inOrder[3]!, inOrder[0]!, inOrder[4]!, inOrder[2]!, inOrder[1]!];
  assert.deepEqual(shuffled.sort(compareGenerations), inOrder);
  assert.equal(compareGenerations(of(3, 2, 1), of(3, 2, 1)), 0);
  assert.equal(generationText(of(12, 3, 456)), "12.3.456");
});
