// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  appendEntries,
  compactLog,
  createLog,
  currentMembersOf,
  entriesFrom,
  lastIndex,
  lastTerm,
  resetLog,
  termAt,
} from "../../../../src/state/raft/log.ts";
import type { Entry } from "../../../../src/state/raft/types.ts";

const some = (...voters: readonly string[]) => ({ voters, learners: [] });
const entry = (index: number, term: number): Entry => ({ index, term, kind: "empty" });
const start = { index: 0, term: 0, members: some() };

test("L2: members count from the entry that names them until it is replaced", () => {
  const log = createLog(start, [{ index: 1, term: 1, kind: "members", members: some("a", "b") }]);
  appendEntries(log, [{ index: 2, term: 1, kind: "members", members: some("a") }, entry(3, 1)]);
  assert.deepEqual(currentMembersOf(log), some("a"));
  appendEntries(log, [entry(2, 2)]);
  assert.deepEqual(currentMembersOf(log), some("a", "b"));
  assert.deepEqual([lastIndex(log), lastTerm(log)], [2, 2]);
});

test("L3: replacement entries must be written again, and earlier entries need not", () => {
  const log = createLog(start, [entry(1, 1), entry(2, 1), entry(3, 1)]);
  assert.deepEqual([log.unwritten, log.stable], [4, 3]);
  appendEntries(log, [entry(3, 2)]);
  assert.deepEqual([log.unwritten, log.stable], [3, 2]);
});

test("L1: a gap is refused", () => {
  assert.throws(() => appendEntries(createLog(start, []), [entry(2, 1)]), /gap/);
});

test("a compacted log knows the term and the members before it", () => {
  const members = { index: 1, term: 1, kind: "members", members: some("a") } as const;
  const log = createLog(start, [members, entry(2, 2), entry(3, 3)]);
  compactLog(log, 2);
  assert.deepEqual(log.snapshot, { index: 2, term: 2, members: some("a") });
  assert.deepEqual(
    [termAt(log, 1), termAt(log, 2), termAt(log, 3), termAt(log, 4)],
    [null, 2, 3, null],
  );
  resetLog(log, { index: 9, term: 4, members: some("b") });
  assert.deepEqual([lastIndex(log), lastTerm(log), currentMembersOf(log)], [9, 4, some("b")]);
});

test("a message holds entries up to its size limit, and at least one of any size", () => {
  const data = (index: number, size: number): Entry => {
    return { index, term: 1, kind: "data", data: new Uint8Array(size) };
  };
  const log = createLog(start, [data(1, 5000), data(2, 10), data(3, 10)]);
  assert.equal(entriesFrom(log, 1, 100).length, 1);
  assert.equal(entriesFrom(log, 2, 100).length, 2);
  assert.equal(entriesFrom(log, 4, 100).length, 0);
});
