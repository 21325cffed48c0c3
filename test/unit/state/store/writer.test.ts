// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCounter } from "../../../../src/state/store/transaction.ts";
import { createStore, put } from "./support.ts";

test("a transaction conflicts with later writes to the rows that it reads or writes", (t) => {
  const { commit, texts } = createStore(t);
  commit([put("a 1", "x"), put("b 1", "")]);
  commit([put("a 2", "y")]);
  assert.equal(commit([put("a 2", "z")], 1).kind, "conflict");
  assert.equal(commit([put("c", "z")], 1, [{ scope: "s", prefix: "a " }]).kind, "conflict");
  assert.equal(commit([put("c", "z")], 1, [{ scope: "s", key: "a 1" }]).kind, "done");
  commit([put("a 1", null)]);
  assert.equal(commit([put("d", "z")], 3, [{ scope: "s", key: "a 1" }]).kind, "conflict");
  assert.equal(commit([put("d", "z")], 9).kind, "conflict");
  assert.deepEqual(texts(), ["a 2=y", "b 1=", "c=z"]);
});

test("increments do not conflict with each other, and skip zero", (t) => {
  const { commit } = createStore(t);
  const counter = { scope: "s", key: "serial" };
  const increment = { kind: "increment", ...counter } as const;
  assert.equal(commit([increment]).kind, "conflict");
  commit([{ kind: "put", ...counter, value: encodeCounter(2 ** 32 - 2) }]);
  assert.deepEqual(commit([increment], 1), { kind: "done", version: 2, counters: [2 ** 32 - 1] });
  assert.deepEqual(commit([increment], 1), { kind: "done", version: 3, counters: [1] });
});

test("the digest depends on the rows and not on their history", (t) => {
  const [one, other] = [createStore(t), createStore(t)];
  one.commit([put("a", "1"), put("b", "2"), put("c", "3", "gone")]);
  one.commit([put("b", "4"), { kind: "clear", scope: "gone" }]);
  other.commit([put("b", "4"), put("a", "1")]);
  assert.equal(one.reader.head().digest, other.reader.head().digest);
  other.commit([put("a", "2")]);
  assert.notEqual(one.reader.head().digest, other.reader.head().digest);
});

test("deleted rows are forgotten behind the horizon, where every base conflicts", (t) => {
  const { commit, reader, writer } = createStore(t);
  commit([put("a", null), put("b", "1")]);
  const version = 101_000;
  assert.ok(writer.merge([], { version, digest: reader.head().digest }));
  assert.equal(reader.get({ scope: "s", key: "a" }), null);
  assert.equal(reader.get({ scope: "s", key: "b" })?.version, 1);
  assert.equal(commit([put("c", "1")], 999).kind, "conflict");
  assert.equal(commit([put("c", "1")], 1000).kind, "done");
});
