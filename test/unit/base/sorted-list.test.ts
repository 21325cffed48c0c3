// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  changesOf,
  createFilter,
  findRow,
  rowsAfter,
  withChanges,
} from "../../../src/base/sorted-list.ts";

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
      const changes = changesOf(before, after, keyOf);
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
  assert.deepEqual(changesOf(rows, rows.toReversed().slice(1), keyOf).removed, ["h"]);
});

test("without changes the list is the same one, and a missing key removes nothing", () => {
  const rows = ROWS[0]!;
  assert.equal(withChanges(rows, changesOf(rows, rows, keyOf), keyOf), rows);
  assert.deepEqual(withChanges(rows, { removed: ["bb", "z"], put: [] }, keyOf), rows);
});

test("a filter follows any versions of a list, and tests no row of the last one again", () => {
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

test("a list that was made by changes knows them, and no row is looked at to find them", () => {
  const run = (before, removed, put): void => {
    const after = withChanges(before, { removed, put }, keyOf);
    const known = changesOf(before, after, (): string => assert.fail("a row was compared"));
    assert.deepEqual(known, changesOf(before, [...after], keyOf));
    assert.deepEqual(changesOf([], after, keyOf).put, after);
  };
  fc.assert(fc.property(list, fc.subarray(KEYS), list, run));
});

test("the rows after a key, whether the list has it or not", () => {
  const after = (key: string): string => [...rowsAfter(ROWS[0]!, key, keyOf)].map(keyOf).join("");
  assert.deepEqual(["", "e", "ee", "h"].map(after), ["abcdefgh", "fgh", "fgh", ""]);
});
