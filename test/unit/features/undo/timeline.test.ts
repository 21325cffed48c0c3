// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { isInEffect } from "../../../../src/features/undo/history.ts";
import { describeRevisions, interleave } from "../../../../src/features/undo/timeline.ts";

/** Each letter is the files of a revision. `-` marks one that was withdrawn, and `+` one that is being rolled out. */
function listInEffect(history: string): string[] {
  const revisions = history.split(" ").map(([tree, mark], i) => {
    const rollout = mark && { percent: mark === "-" ? 0 : 5 };
    return { number: i + 1, atMs: i, author: "", reason: "", tree, rollout };
  });
  return describeRevisions(revisions)
    .filter(isInEffect)
    .map(({ id, command }) => `${id} ${command.slice(-1)}`);
}

test("a rollback undoes the revisions that it passes, until it is undone itself", () => {
  assert.deepEqual(listInEffect("a b c a"), ["revision:1 0"]);
  assert.deepEqual(listInEffect("a b a b"), ["revision:2 1", "revision:1 0"]);
  assert.deepEqual(listInEffect("a b- c+"), ["revision:3 1", "revision:1 0"]);
});

test("two lists are merged by time, and each keeps its order", () => {
  const list = (...times) => times.map((at) => ({ at }));
  assert.deepEqual(
    interleave(list("5", "6", "2"), list("7", "3", "1")),
    list("7", "5", "6", "3", "2", "1"),
  );
});
