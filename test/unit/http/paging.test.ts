// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { pageReply } from "../../../src/http/paging.ts";

const read = (rows: readonly string[], cursor: string, limit?: number) => {
  const { document, next = null } = pageReply(rows, (row) => row, { cursor, limit }, "/x");
  return { rows: document as string[], next };
};

test("parts of a list miss nothing and repeat nothing, though it changes meanwhile", () => {
  const first = read(["d", "a", "c", "b"], "", 2);
  assert.deepEqual(first, { rows: ["a", "b"], next: "b" });
  // The last one that was sent is gone, one came before it and one after.
  assert.deepEqual(read(["d", "a", "c", "aa", "e"], "b", 2), { rows: ["c", "d"], next: "d" });
  assert.deepEqual(read(["e"], "d", 2), { rows: ["e"], next: null });
});

test("without a limit a list comes whole, in its own order", () => {
  assert.deepEqual(read(["d", "a"], ""), { rows: ["d", "a"], next: null });
});
