// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Epoch, Ref } from "../../../../src/base/common/units.ts";
import { SEGMENT_ALIGN } from "../../../../src/base/layout/limits.ts";
import {
  allocateExtent,
  arenaUse,
  createArena,
  POISON,
  reclaimExtents,
  releaseExtent,
  retireExtent,
} from "../../../../src/serving/table/arena.ts";

test("allocations are aligned, never at 0, and fail when the memory is full", () => {
  const arena = createArena(new Uint8Array(1024));
  const refs = new Set<number>();
  for (;;) {
    const ref = allocateExtent(arena, 100);
    if (ref === null) break;
    assert.ok(ref > 0 && ref % SEGMENT_ALIGN === 0 && ref + 100 <= 1024);
    assert.ok(!refs.has(ref));
    refs.add(ref);
  }
  // 1008 octets behind the null reference, 112 octets each.
  assert.equal(refs.size, 9);
  assert.deepEqual(arenaUse(arena), { total: 1008, free: 0, retired: 0 });
});

test("retired memory is poisoned and reused once its epoch was observed", () => {
  const arena = createArena(new Uint8Array(64), { poison: true });
  const ref = allocateExtent(arena, 48)!;
  arena.memory.fill(1, ref, ref + 48);
  retireExtent(arena, ref, 48, 3 as Epoch);
  assert.equal(reclaimExtents(arena, 2 as Epoch), 0);
  assert.equal(arena.memory[ref], 1);
  assert.deepEqual(arenaUse(arena), { total: 48, free: 0, retired: 48 });
  assert.equal(reclaimExtents(arena, 3 as Epoch), 48);
  assert.ok(arena.memory.subarray(ref, ref + 48).every((octet) => octet === POISON));
  assert.equal(allocateExtent(arena, 33), ref);
});

test("without poisoning, retired memory keeps its octets", () => {
  const arena = createArena(new Uint8Array(64));
  const ref = allocateExtent(arena, 48)!;
  arena.memory.fill(1, ref, ref + 48);
  releaseExtent(arena, ref, 48);
  assert.equal(arena.memory[ref], 1);
  assert.equal(arenaUse(arena).free, 48);
});

test("an arena over loaded segments allocates the gaps between them", () => {
  const live = [
    { ref: 64 as Ref, size: 64 },
    { ref: 512 as Ref, size: 20 },
  ];
  const arena = createArena(new Uint8Array(1024), { live });
  assert.equal(arenaUse(arena).free, 1008 - 32 - 64);
  assert.equal(allocateExtent(arena, 400), 544);
  assert.equal(allocateExtent(arena, 384), 128);
  assert.equal(allocateExtent(arena, 48), 16);
  const crooked = [{ ref: 24 as Ref, size: 16 }];
  assert.throws(() => createArena(new Uint8Array(64), { live: crooked }), /aligned/);
});
