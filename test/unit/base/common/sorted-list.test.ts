// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  arrayWithChanges,
  createFilter,
  createKindCounter,
  diffSortedLists,
  findRow,
  rowsAfter,
  withChanges,
} from "../../../../src/base/common/sorted-list.ts";

const keyOf = ({ key }: { key: string }) => key;
const KEYS = [..."abcdefgh"];
/** Two objects for each key. */
const ROWS = [0, 1].map((version) => KEYS.map((key) => ({ key, version })));
const list = fc
  .array(fc.constantFrom(0, 1, 2), { minLength: KEYS.length, maxLength: KEYS.length })
  .map((versions) => versions.flatMap((version, i) => ROWS[version]?.[i] ?? []));

test("the changes between two lists are only what differs, and lead from one to the other", () => {
  fc.assert(
    fc.property(list, list, (before, after) => {
      const changes = diffSortedLists(before, after, keyOf);
      assert.deepEqual(changes, {
        removed: before.map(keyOf).filter((key) => !after.map(keyOf).includes(key)),
        put: after.filter((row) => !before.includes(row)),
      });
      assert.deepEqual(withChanges(before, changes, keyOf), after);
      for (const key of KEYS) {
        const row = after.find((one) => one.key === key);
        assert.equal(findRow(after, key, keyOf), row);
      }
    }),
  );
});

test("a row that has only moved is not removed", () => {
  const rows = ROWS[0]!;
  assert.deepEqual(diffSortedLists(rows, rows.toReversed().slice(1), keyOf).removed, ["h"]);
});

test("without changes the list is the same one, and a missing key removes nothing", () => {
  const rows = ROWS[0]!;
  assert.equal(withChanges(rows, diffSortedLists(rows, rows, keyOf), keyOf), rows);
  assert.deepEqual(withChanges(rows, { removed: ["bb", "z"], put: [] }, keyOf), rows);
});

test("a filter gives the right rows for any list version, and does not retest unchanged rows", () => {
  const passes = ({ version }) => version === 1;
  const run = (lists): void => {
    const tested: unknown[] = [];
    const filter = createFilter(keyOf, (row) => tested.push(row) > 0 && passes(row));
    for (const [i, rows] of lists.entries()) {
      assert.deepEqual(new Set(filter(rows).values()), new Set(rows.filter(passes)));
      assert.deepEqual(
        tested.splice(0),
        rows.filter((row) => !lists[i - 1]?.includes(row)),
      );
    }
  };
  fc.assert(fc.property(fc.array(list, { maxLength: 5 }), run));
});

const numbered = (i: number) => ({ key: String(i).padStart(6, "0") });

test("a long list matches an array after any changes, and earlier versions stay unchanged", () => {
  const run = fc.record({ from: fc.nat(3000), count: fc.nat(900), step: fc.constantFrom(1, 7) });
  const rowsOf = ({ from, count, step }) =>
    Array.from({ length: count }, (_, i) => numbered(from + i * step));
  const check = (steps): void => {
    const versions = [{ paged: [], plain: [] }];
    for (const [gone, come] of steps) {
      const changes = { removed: rowsOf(gone).map(keyOf), put: rowsOf(come) };
      const last = versions.at(-1);
      const paged = withChanges(last.paged, changes, keyOf);
      const plain = arrayWithChanges(last.plain, changes, keyOf);
      versions.push({ paged, plain });
      for (const old of versions) {
        assert.deepEqual([[...old.paged], old.paged.length], [old.plain, old.plain.length]);
        assert.deepEqual(
          diffSortedLists(old.paged, paged, keyOf),
          diffSortedLists(old.plain, plain, keyOf),
        );
      }
      assert.ok(plain.every((row) => findRow(paged, row.key, keyOf) === row));
      const { key } = numbered(gone.from);
      assert.deepEqual(
        [...rowsAfter(paged, key, keyOf)],
        plain.filter((row) => row.key > key),
      );
    }
  };
  const steps = fc.array(fc.tuple(run, run), { minLength: 4, maxLength: 4 });
  fc.assert(fc.property(steps, check), { numRuns: 8 });
});

test("a change of a long list copies one page, and shares the others", () => {
  const put = Array.from({ length: 20_000 }, (_, i) => numbered(2 * i));
  const before = withChanges([], { removed: [], put }, keyOf);
  const changes = { removed: [], put: [numbered(10_001)] };
  const after = withChanges(before, changes, keyOf);
  const copied = after.pages.filter((page) => !before.pages.includes(page));
  assert.deepEqual([copied.length, copied[0].length <= 512], [1, true]);
  assert.deepEqual(diffSortedLists(before, after, keyOf), changes);
});

test("the rows after a key are found, whether or not the list has the key", () => {
  const after = (key: string): string => [...rowsAfter(ROWS[0]!, key, keyOf)].map(keyOf).join("");
  assert.deepEqual(["", "e", "ee", "h"].map(after), ["abcdefgh", "fgh", "fgh", ""]);
});

test("incremental counts by kind equal a fresh count of each list, sorted or not", () => {
  const describe = ({ version }: { version: number }) => `${version}`;
  const anyOrder = list.chain((rows) => fc.shuffledSubarray(rows));
  fc.assert(
    fc.property(fc.array(fc.oneof(list, anyOrder)), (lists) => {
      const countKinds = createKindCounter<{ key: string; version: number }>(keyOf, describe);
      for (const rows of lists) {
        const counted = countKinds(rows).map(({ sample, count }) => [describe(sample), count]);
        const fresh = [...Map.groupBy(rows, describe)].map(([text, { length }]) => [text, length]);
        assert.deepEqual(counted.sort(), fresh.sort());
      }
    }),
  );
});
