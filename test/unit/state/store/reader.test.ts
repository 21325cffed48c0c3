// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { STORE_FILE } from "../../../../src/state/store/database.ts";
import { until } from "../../../support/daemon.ts";
import { createStore, put } from "./support.ts";

test("a store that was never written is empty, and reading creates no file", (t) => {
  const { reader, folder } = createStore(t);
  assert.deepEqual([reader.head().version, reader.list("s"), reader.scopes("")], [0, [], []]);
  assert.equal(existsSync(join(folder, STORE_FILE)), false);
});

test("rows are listed by prefix and in pages, scopes by prefix", (t) => {
  const { reader, commit } = createStore(t);
  commit([put("a1", "x"), put("a2", null), put("a3", "x"), put("a4", "x"), put("b", "x")]);
  commit([put("k", "x", "zone a"), put("k", "x", "zone b"), put("l", "x", "zone b")]);
  commit([put("k", "x", "zz")]);
  const keys = (after: string) => reader.list("s", "a", { after, limit: 2 }).map(({ key }) => key);
  assert.deepEqual([keys(""), keys("a3"), keys("a4")], [["a1", "a3"], ["a4"], []]);
  assert.deepEqual(reader.scopes("zone "), ["zone a", "zone b"]);
  assert.deepEqual(
    reader.changes(1, 10).map(({ scope, version }) => `${scope} ${version}`),
    ["zone a 2", "zone b 2", "zone b 2", "zz 3"],
  );
});

test("a consistent read does not see a change that is made meanwhile", (t) => {
  const { reader, commit, texts } = createStore(t);
  commit([put("a", "1")]);
  reader.consistently(() => {
    commit([put("a", "2")]);
    assert.deepEqual(texts(), ["a=1"]);
  });
  assert.deepEqual(texts(), ["a=2"]);
});

test("a removed file is read until another one with rows has taken its place", async (t) => {
  const { folder, reader, writer, commit, texts } = createStore(t);
  commit([put("old", "1")]);
  const { resets } = reader.head();
  writer.close();
  for (const name of readdirSync(folder)) rmSync(join(folder, name), { recursive: true });
  writer.apply([]);
  assert.deepEqual(texts(), ["old=1"]);
  commit([put("new", "1")], 0);
  await until("the new file is read", () => texts().join() === "new=1");
  assert.notEqual(reader.head().resets, resets);
});
