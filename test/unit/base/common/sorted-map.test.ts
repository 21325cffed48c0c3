// SPDX-License-Identifier: Apache-2.0
/** Versions of a sorted map, compared with plain maps. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createPageSearch } from "../../../../src/base/common/sorted-list.ts";
import { type Entry, type MapChange, SortedMap } from "../../../../src/base/common/sorted-map.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

const sorted = <T>(entries: Iterable<Entry<T>>) =>
  [...entries].sort(([a], [b]) => (a < b ? -1 : 1));

test("each version has the entries of a plain map, and the changes since any other", () => {
  const random = createPrng(5);
  const below = (n: number): number => nextRandom(random) % n;
  const plain = new Map<string, number>();
  const versions = [new SortedMap<number>()];

  for (let step = 0; step < 60; step += 1) {
    const changes = Array.from(
      { length: below(4) === 0 ? 900 : 3 },
      (): MapChange<number> => [`k${below(2000)}`, below(3) === 0 ? undefined : below(3)],
    );
    for (const [key, value] of changes) {
      if (value === undefined) plain.delete(key);
      else plain.set(key, value);
    }
    const map = versions.at(-1)!.with(changes);
    assert.deepEqual([map.size, [...map]], [plain.size, sorted(plain)]);
    const below19 = sorted(plain).filter(([key]) => /^k19./.test(key));
    assert.deepEqual([...map.entriesBelow("k19")], below19);

    const other = versions[below(versions.length)]!;
    const keys = [...new Set([...other.keys(), ...plain.keys()])];
    const differing = keys.filter((key) => other.get(key) !== plain.get(key));
    assert.deepEqual(
      sorted(map.changesSince(other)),
      sorted(differing.map((key) => [key, plain.get(key)])),
    );
    versions.push(map);
  }
});

test("a change that changes nothing gives the same map", () => {
  const map = SortedMap.from([["a", 1]]);
  assert.equal(map.with(Object.entries({ a: 1, b: undefined })), map);
});

test("a search reads only the page that has changed", () => {
  let read = 0;
  const search = createPageSearch((rows: readonly Entry<number>[]) => {
    read += rows.length;
    return rows.filter(([, value]) => value < 0);
  });
  const map = SortedMap.from(Array.from({ length: 10_000 }, (_, i) => [`k${i}`, i]));
  assert.deepEqual(search(map.list), []);

  read = 0;
  assert.deepEqual(search(map.with([["k50", -1]]).list), [["k50", -1]]);
  assert.ok(read <= 512, `${read} rows`);
});
