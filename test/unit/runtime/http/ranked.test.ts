// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { rankedReply } from "../../../../src/runtime/http/ranked.ts";

test("pages sorted by trouble build documents only for their own entries, and the next", () => {
  let made = 0;
  const all = Object.entries({ a1: 3, a2: 0, b: 0, a3: 3, a4: 1 }).map(([id, rank]) => ({
    ...{ id, rank, words: () => id },
    document() {
      made += 1;
      return id;
    },
  }));
  const query = { find: "A", order: "trouble", limit: 3, cursor: "" } as const;
  const first = rankedReply(all, query, "/list");
  assert.deepEqual([first.document, made], [["a2", "a4", "a1"], 4]);
  assert.deepEqual(first.headers, {
    link: '</list?find=A&order=trouble&limit=3&cursor=3+a1>; rel="next"',
    "x-total-count": "4",
  });
  const second = rankedReply(all, { ...query, cursor: first.next! }, "/list");
  assert.deepEqual([second.document, second.next], [["a3"], undefined]);
  assert.deepEqual(rankedReply(all, { cursor: "" }, "/list").document, [
    "a1",
    "a2",
    "a3",
    "a4",
    "b",
  ]);
});
