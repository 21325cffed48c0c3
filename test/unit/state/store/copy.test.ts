// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { copyStore, readCopyPage } from "../../../../src/state/store/copy.ts";
import { createStore, put } from "./support.ts";

type Store = ReturnType<typeof createStore>;

function copy(from: Store, to: Store, between = () => {}) {
  return copyStore(
    async (after) => {
      const page = readCopyPage(from.reader, after);
      if (page.next !== null) between();
      return page;
    },
    to.reader,
    to.writer,
  );
}

const many = (count: number) => Array.from({ length: count }, (_, i) => put(`k${i}`, "x"));

test("C1: changes arrive in one step, also those that are made during the copy", async (t) => {
  const [from, to] = [createStore(t), createStore(t)];
  from.commit(many(2500));
  let count = 0;
  await copy(from, to, () => {
    assert.deepEqual(to.texts(), []);
    count += 1;
    from.commit([put("k0", `${count}`), put("k1", null)]);
  });
  assert.equal(count, 2);
  assert.deepEqual(to.texts(), from.texts());
  assert.deepEqual(to.reader.head(), from.reader.head());
});

test("a store with another history is replaced, whether it is behind or ahead", async (t) => {
  const [from, to] = [createStore(t), createStore(t)];
  from.commit([put("a", "1")]);
  from.commit([put("b", "1")]);
  to.commit([put("c", "1")]);
  await copy(from, to);
  assert.deepEqual([to.texts(), to.reader.head().resets], [["a=1", "b=1"], 1]);
  to.commit([put("c", "1")]);
  await copy(from, to);
  assert.deepEqual([to.texts(), to.reader.head().resets], [["a=1", "b=1"], 2]);
  assert.equal(to.reader.head().version, 2);
});

test("a damaged copy changes nothing", async (t) => {
  const [from, to] = [createStore(t), createStore(t)];
  from.commit([put("a", "1"), put("b", "1")]);
  const lossy = async () => {
    const page = readCopyPage(from.reader, 0);
    return { ...page, rows: page.rows.slice(1) };
  };
  await assert.rejects(copyStore(lossy, to.reader, to.writer));
  assert.deepEqual([to.texts(), to.reader.head().version], [[], 0]);
});
