// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { longPageReply, pageReply } from "../../../../src/runtime/http/paging.ts";

const read = (rows: readonly string[], cursor: string, limit?: number) => {
  const { document, next = null } = pageReply(rows, (row) => row, { cursor, limit }, "/x");
  return { rows: document as string[], next };
};

test("the pages of a list skip and repeat nothing, even if it changes meanwhile", () => {
  const first = read(["d", "a", "c", "b"], "", 2);
  assert.deepEqual(first, { rows: ["a", "b"], next: "b" });
  // The last one that was sent is gone, one came before it and one after.
  assert.deepEqual(read(["d", "a", "c", "aa", "e"], "b", 2), { rows: ["c", "d"], next: "d" });
  assert.deepEqual(read(["e"], "d", 2), { rows: ["e"], next: null });
});

test("without a limit a list comes whole, in its own order", () => {
  assert.deepEqual(read(["d", "a"], ""), { rows: ["d", "a"], next: null });
});

test("a long list gives the same replies, and is read only as far as the page needs", async () => {
  const rows = [..."abcdef"].map((key) => ({ key, parts: [1, { two: 2 }] }));
  const keyOf = ({ key }: { key: string }): string => key;
  const isShown = ({ key }: { key: string }): boolean => key !== "b";
  for (const [limit, looked] of [
    [undefined, 6],
    [2, 4],
    [5, 6],
  ] as const) {
    const seen: unknown[] = [];
    const all = rows.values().filter((row) => seen.push(row));
    const reply = await longPageReply({ all, isShown, keyOf }, { cursor: "", limit }, "/x");
    assert.deepEqual(
      { ...reply },
      {
        ...pageReply(rows.filter(isShown), keyOf, { cursor: "", limit }, "/x"),
      },
    );
    assert.equal(seen.length, looked);
  }
});

const largeRows = (count: number, size: number) =>
  Array.from({ length: count }, (_, i) => ({ key: `k${1000 + i}`, text: "ü".repeat(size / 2) }));

test("a page ends at 4 MB, but has at least one entry", () => {
  const rows = [...largeRows(5, 1_500_000), { key: "l", text: "x".repeat(5_000_000) }];
  const pages = [];
  for (let cursor = ""; cursor !== undefined; ) {
    const reply = pageReply(rows, ({ key }) => key, { cursor, limit: 100 }, "/x");
    pages.push(reply.document.map(({ key }) => key).join());
    cursor = reply.next;
  }
  assert.deepEqual(pages, ["k1000,k1001", "k1002,k1003", "k1004", "l"]);
});

test("a long whole list is read while it is sent, and has the same text", async () => {
  const rows = largeRows(1000, 1000);
  const isShown = ({ key }) => !key.endsWith("7");
  let read = 0;
  const all = rows.values().filter(() => (read += 1));
  const reply = await longPageReply(
    { all, isShown, keyOf: ({ key }) => key },
    { cursor: "" },
    "/x",
  );

  assert.ok(read < 500, `${read} rows were read in advance`);
  assert.equal([...reply.pieces].join(""), `${JSON.stringify(rows.filter(isShown), null, 2)}\n`);
});
