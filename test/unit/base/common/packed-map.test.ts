// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  createValueMapper,
  differences,
  entriesOf,
  groupKeys,
  lookUp,
  overlaps,
  packEntries,
  sizeOf,
  withEntries,
} from "../../../../src/base/common/packed-map.ts";
import { rounds } from "../../../support/long.ts";

const keyOf = (i: number): string => `k${(i * 7919) % 4000}${i % 3 === 0 ? ".x" : ""}`;
const MODEL = new Map(Array.from({ length: 3000 }, (_, i) => [keyOf(i), i % 3]));
const sorted = (map: ReadonlyMap<string, number>) => [...map].sort(([a], [b]) => (a < b ? -1 : 1));
const pack = (entries: Iterable<readonly [string, number]>) =>
  packEntries<number>(
    (add) => {
      for (const [key, value] of entries) add(key, value);
    },
    (earlier, later) => earlier * 10 + later,
  );
const MAP = pack(MODEL);

test("P1: entries come out sorted, and values of a repeated key are joined in order of arrival", () => {
  assert.ok(MAP.length > 2);
  assert.deepEqual([...entriesOf(MAP)], sorted(MODEL));
  const from = sorted(MODEL).filter(([key]) => key >= "k3");
  assert.deepEqual([...entriesOf(MAP, "k3")], from);
  const again = pack([
    ...MODEL,
    ...Array.from({ length: 40 }, (_, i) => ["k", i < 38 ? 0 : i - 37] as const),
  ]);
  assert.deepEqual([lookUp(again, "k"), lookUp(again, "j"), sizeOf(again)], [12, undefined, 3001]);
  assert.deepEqual(pack([]), []);
});

test("P2: applying changes gives the pages of the changed entries, and a diff gives the changes", () => {
  // The last keys of pages too, since they decide where pages end.
  const ends = MAP.map(({ keys }) => keys.split("\n").at(-2)!);
  const key = fc.oneof(fc.nat(4000).map(keyOf), fc.constantFrom("a", "z", ...ends));
  const change = fc.tuple(key, fc.option(fc.nat(3), { nil: undefined, freq: 2 }));
  fc.assert(
    fc.property(fc.array(change, { maxLength: 5 }), (list) => {
      const changes = new Map(list);
      const model = new Map(MODEL);
      for (const [one, value] of changes) {
        if (value === undefined) model.delete(one);
        else model.set(one, value);
      }
      const next = withEntries(MAP, changes);
      assert.deepEqual(next, pack(model));
      assert.ok(next.filter((page) => !MAP.includes(page)).length <= 2 * changes.size);
      const changed = [...changes.keys()].filter((one) => MODEL.get(one) !== model.get(one)).sort();
      const expected = changed.map((one) => [one, MODEL.get(one), model.get(one)]);
      assert.deepEqual([...differences(MAP, next)], expected);
      assert.deepEqual([...differences(next, withEntries(MAP, changes))], []);
    }),
    { numRuns: rounds(8, 200) },
  );
});

test("grouping by value gives the first keys and the size of each group", () => {
  const keys = sorted(MODEL).flatMap(([key, value]) => (value === 1 ? key : []));
  const group = groupKeys(MAP, 2, new Set([keys[0]!, "none"])).find(({ value }) => value === 1);
  assert.deepEqual(group, { value: 1, keys: keys.slice(1, 3), count: keys.length - 1 });
});

test("a page overlaps a map that has a key in its range", () => {
  const [first, last] = [MAP[1]!.keys.split("\n")[0]!, MAP[1]!.keys.split("\n").at(-2)!];
  const found = ["a", first, `${first}!`, last, `${last}!`].map((key) =>
    overlaps(pack([[key, 0]]), MAP[1]!),
  );
  assert.deepEqual(found, [false, true, true, true, false]);
});

test("converted values give the pages that their entries give, and untouched pages stay shared", () => {
  const convert = createValueMapper((value: number) => value % 2);
  const converted = convert(MAP);
  assert.deepEqual(converted, pack([...MODEL].map(([key, value]) => [key, value % 2])));

  const next = convert(withEntries(MAP, new Map([[keyOf(1), 2]])));
  assert.equal(next.filter((page) => !converted.includes(page)).length, 1);
});
