// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { encode } from "@msgpack/msgpack";
import {
  decodeCommand,
  encodeBatchEntries,
  encodeBeginEntry,
  readEntries,
} from "../../../../src/cluster/store/raft-entries.ts";
import { NO_SNAPSHOT } from "../../../../src/state/raft/raft.ts";

const batch = (id: string, { seen = 0, term = 1, size = 1 } = {}) =>
  encodeBatchEntries({ id, term, seen, revision: 5 }, new Uint8Array(size));
const begin = (seen: number) =>
  encodeBeginEntry({ seen, head: { version: 0, digest: 0 }, version: 0 });
const LARGE = { size: 600_000 };

function read(datas: readonly Uint8Array[], last = datas.length, position = 0) {
  const entries = datas.map((data, i) => ({ kind: "data", index: i + 1, term: 1, data }) as const);
  const reading = readEntries({ entries, snapshot: NO_SNAPSHOT }, { position, fence: 0 }, last);
  return { ...reading, batches: reading.batches.map(({ id, revision }) => `${id} ${revision}`) };
}

test("the list of revisions ignores the entries of the store", () => {
  const commandOf = (data: Uint8Array) => decodeCommand({ kind: "data", index: 1, term: 1, data });
  assert.deepEqual([begin(0), ...batch("a")].map(commandOf), [null, null]);
  assert.deepEqual(commandOf(encode({ kind: "forced" })), { kind: "forced" });
});

test("N1: a batch that has missed a change of revisions has no revision", () => {
  const log = [...batch("a"), encode({ kind: "change" }), ...batch("b", { seen: 1 })];
  log.push(encode({ kind: "forced" }), ...batch("c", { seen: 2 }));
  assert.deepEqual(read(log).batches, ["a 5", "b null", "c 5"]);
});

test("N2: a batch counts only with all its pieces", () => {
  const log = [...batch("a", LARGE).slice(0, 2), ...batch("b", LARGE)];
  assert.deepEqual(read(log, 4), { position: 0, fence: 0, batches: [], begin: null });
  assert.deepEqual(read(log), { position: 5, fence: 0, batches: ["b 5"], begin: null });
});

test("N3: a batch that was sent for another term is void", () => {
  assert.deepEqual(read([...batch("a", { term: 0 }), ...batch("b")]).batches, ["b 5"]);
});

test("a begin entry counts only if its sender has seen the previous one", () => {
  const entries = [begin(0), begin(0)].map(
    (data, i) => ({ kind: "data", index: i + 1, term: 1, data }) as const,
  );
  const log = { entries, snapshot: NO_SNAPSHOT };
  const first = readEntries(log, { position: 0, fence: 0 }, 2);
  assert.deepEqual([first.position, first.begin?.seen], [1, 0]);
  assert.equal(readEntries(log, first, 2).begin, null);
});

test("a store file that is ahead of the committed entries gets no batches", () => {
  assert.deepEqual(read([...batch("a"), ...batch("b"), ...batch("c")], -1, 1).batches, []);
});
