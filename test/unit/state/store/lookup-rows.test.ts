// SPDX-License-Identifier: Apache-2.0
/** The rows of lookups. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createLookupBook,
  type LookupBook,
  planTargetWrites,
  putLookupHead,
} from "../../../../src/state/store/lookup-rows.ts";
import type { Row } from "../../../../src/state/store/transaction.ts";

const STATE = { isAnswered: true, facts: {} };

/** Returns the keys of the rows of targets that were written. */
function write(book: LookupBook, key: string, ids: readonly number[], atMs = 1): string[] {
  const stored = book.lookups.get(key);
  const targets = new Map(ids.map((id) => [`t${id}`, { id: `t${id}`, v4: "192.0.2.1" }]));
  const changed = new Set([...targets.keys(), ...(stored?.targets.keys() ?? [])]);
  const rows = planTargetWrites(key, stored, { targets, changed }, 100) as unknown as Row[];
  book.take([putLookupHead(key, STATE, { by: "a", atMs }) as unknown as Row, ...rows]);
  assert.deepEqual(book.lookups.get(key)!.targets, targets);
  return rows.map((row) => row.key.slice(key.length + 1));
}

test("only changes are written, and keys are used again", () => {
  const book = createLookupBook();
  assert.deepEqual(write(book, "source eu 1", [1, 2, 3]), ["0", "1", "2"]);
  assert.deepEqual(write(book, "source eu 1", [1, 2, 3]), []);
  assert.deepEqual(write(book, "source eu 1", [1, 3, 4]), ["1"]);
  assert.deepEqual(write(book, "source eu 1", [3, 4]), ["0"]);
  assert.deepEqual(write(book, "source eu 1", [3, 4, 5, 6]), ["0", "3"]);
});

test("an edited source has its latest list, and a later format is not read", () => {
  const book = createLookupBook();
  write(book, "source eu 1", [1], 9);
  write(book, "source eu 2", [2], 5);
  assert.deepEqual([...book.answered("source eu 3")!.targets.keys()], ["t1"]);
  assert.equal(book.answered("source us 1"), null);
  write(book, "host a.", [1]);
  assert.equal(book.answered("host b."), null);
  book.take([{ scope: "lookups", key: "host a.", value: Buffer.from('{"format":2}') }]);
  assert.deepEqual(
    [book.answered("host a."), book.lookups.get("host a.")!.isForeign],
    [null, true],
  );
});
