// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { FORWARD_RING_NEXT, FORWARD_RING_OLDEST } from "../../../../src/base/layout/gen/forward.ts";
import { FORWARD_OCTETS, FORWARD_WAYS } from "../../../../src/base/layout/limits.ts";
import { putEntry, type Ring, removeEntry } from "../../../../src/serving/forward/ring.ts";
import {
  clearEntries,
  DATA_SIZE_MAX,
  dataAt,
  dataSizeOf,
  type EntryKey,
  entryAt,
  FORWARD_MEMORY_SIZE,
  findEntry,
  hashEntryKey,
  isIntact,
  setAt,
} from "../../../../src/serving/table/cache-entries.ts";
import { tableViews } from "../../../../src/serving/table/reader.ts";

const memory = tableViews(new ArrayBuffer(FORWARD_MEMORY_SIZE));
const ROOT = new Uint8Array(1);
/** Of the largest entries, a few more than the ring holds. */
const ROUND = FORWARD_OCTETS / 0x1_0000 + 8;
const data = new Uint8Array(DATA_SIZE_MAX + 1);

const keyOf = (n: number): EntryKey => ({ name: ROOT, from: 0, to: 1, question: n, variant: 0 });

/** Empty, shortly before the positions change their sign or wrap. */
function createRing(position: number): Ring {
  clearEntries(memory);
  memory.i32[FORWARD_RING_OLDEST >> 2] = position;
  memory.i32[FORWARD_RING_NEXT >> 2] = position;
  return { memory, octets: 0 };
}

function put(ring: Ring, n: number, size = DATA_SIZE_MAX): void {
  putEntry(ring, keyOf(n), data.subarray(0, size).fill(n), 1, 0);
}

function has(n: number): boolean {
  const place = findEntry(memory, keyOf(n));
  if (place === 0) return false;
  const from = dataAt(memory, entryAt(place));
  const last = from + dataSizeOf(memory, entryAt(place)) - 1;
  assert.ok(isIntact(memory, place));
  assert.deepEqual([memory.u8[from], memory.u8[last]], [n & 255, n & 255]);
  return true;
}

test("a flood of entries evicts the oldest, but not those in use", () => {
  const ring = createRing(-100_000);
  put(ring, 0);
  const first = findEntry(memory, keyOf(0));
  for (let n = 1; n < 2 * ROUND; n += 1) {
    put(ring, n);
    assert.ok(has(0));
  }
  assert.equal(isIntact(memory, first), false, "it was moved");
  const kept = Array.from({ length: 2 * ROUND }, (_, n) => n).filter(has);
  assert.ok(kept[1]! > ROUND && kept.length > ROUND - 16, `${kept.length} from ${kept[1]}`);
  assert.ok(ring.octets <= FORWARD_OCTETS);
  put(ring, 2 * ROUND);
  assert.ok(has(2 * ROUND), "there is room also if all are in use");
});

test("an entry that is replaced again and again evicts no other", () => {
  const ring = createRing(2 ** 31 - 100_000);
  put(ring, 1, 10);
  for (let i = 0; i < ROUND; i += 1) put(ring, 2);
  assert.ok(has(1) && has(2));
  removeEntry(ring, keyOf(1));
  put(ring, 2, DATA_SIZE_MAX + 1);
  assert.deepEqual([has(1), has(2), ring.octets], [false, false, 0]);
});

test("a full set loses the oldest entry that is not in use", () => {
  const ring = createRing(0);
  const setOf = (n: number) => setAt(hashEntryKey(memory, keyOf(n)));
  const [set, same] = [setOf(0), [0]];
  for (let n = 1; same.length <= FORWARD_WAYS; n += 1) if (setOf(n) === set) same.push(n);
  for (const n of same) {
    put(ring, n, 1);
    assert.ok(has(0));
  }
  assert.deepEqual(same.filter(has), same.toSpliced(1, 1));
});
