// SPDX-License-Identifier: Apache-2.0
/**
 * The allocator of table memory. It allocates space for segments, the parts of a table that are
 * written once and replaced as a whole. The space of a replaced segment is "retired": it is marked
 * with the epoch (the number of the publication) that replaced it, and is reused once all readers
 * have passed that epoch.
 *
 * The memory has a fixed size and one address for the life of the process. The operating system
 * commits pages when they are first written, and views of a growable buffer are some 30 times
 * slower to read. If the arena is full, the publication is refused and the last good root stays in
 * use.
 *
 * Invariants
 *   R1  Offset 0 is never allocated: zero is the null reference.
 *   R2  Segments start at multiples of SEGMENT_ALIGN, and so do the gaps between them.
 *   R3  Space is not written again until every reader has left the roots that reach it (publish.ts
 *       P3).
 */
import { assert } from "../../base/common/assert.ts";
import type { Epoch, Ref } from "../../base/common/units.ts";
import { SEGMENT_ALIGN, TABLE_SIZE_MAX } from "../../base/layout/limits.ts";
import { createSpace, freeRun, reclaimRuns, retireRun, type Space, takeRun } from "./space.ts";

/**
 * Tests have reclaimed space filled with this octet. Read as a ref, it points outside any table.
 */
export const POISON = 0xdb;

export interface Arena {
  readonly memory: Uint8Array;
  /** The free and the retired runs, counted in units of SEGMENT_ALIGN octets. */
  readonly space: Space;
  /** Whether freed space is filled with POISON. */
  readonly poison: boolean;
}

/** The offset and size of one segment. */
export interface Extent {
  readonly ref: Ref;
  readonly size: number;
}

/** What an arena holds, in octets. */
export interface ArenaUse {
  readonly total: number;
  readonly free: number;
  readonly retired: number;
}

/**
 * Creates an arena over `memory`. `live` lists the segments that are already there, in ascending
 * order, as after loading the saved table. open.ts has verified that they are aligned and do not
 * overlap, so a violation fails an assertion. `poison` overwrites reclaimed space, so that a late
 * reader is noticed.
 */
export function createArena(
  memory: Uint8Array,
  options: { poison?: boolean; live?: Iterable<Extent> } = {},
): Arena {
  assert(memory.length <= TABLE_SIZE_MAX, "a ref is a small integer");
  const runs = Iterator.from(options.live ?? []).map(({ ref, size }) => {
    assert(ref % SEGMENT_ALIGN === 0, "segments are aligned");
    return { at: ref / SEGMENT_ALIGN, units: sizeToUnits(size) };
  });
  const units = Math.floor(memory.length / SEGMENT_ALIGN);
  // The space begins at unit 1, so offset 0 is never allocated (R1).
  return { memory, space: createSpace(1, units, runs), poison: options.poison ?? false };
}

/** Returns the ref of `size` free octets, or null if the arena has no such gap. */
export function allocateExtent(arena: Arena, size: number): Ref | null {
  const unit = takeRun(arena.space, sizeToUnits(size));
  return unit < 0 ? null : ((unit * SEGMENT_ALIGN) as Ref);
}

/** Frees at once space that was never published. */
export function releaseExtent(arena: Arena, ref: Ref, size: number): void {
  if (arena.poison) poisonRun(arena, ref / SEGMENT_ALIGN, sizeToUnits(size));
  freeRun(arena.space, ref / SEGMENT_ALIGN, sizeToUnits(size));
}

/** Retires space that the publication of `epoch` made unreachable. `reclaimExtents` frees it later. */
export function retireExtent(arena: Arena, ref: Ref, size: number, epoch: Epoch): void {
  retireRun(arena.space, ref / SEGMENT_ALIGN, sizeToUnits(size), epoch);
}

/**
 * Frees the space that was retired at or before `observed`, the epoch that the slowest reader has
 * reached (`minObserved` of publish.ts). Returns the number of octets freed.
 */
export function reclaimExtents(arena: Arena, observed: Epoch): number {
  const onFree = arena.poison
    ? (at: number, units: number) => poisonRun(arena, at, units)
    : undefined;
  return reclaimRuns(arena.space, observed, onFree) * SEGMENT_ALIGN;
}

/** How much of the arena is in use. */
export function arenaUse(arena: Arena): ArenaUse {
  return {
    total: (arena.space.end - arena.space.first) * SEGMENT_ALIGN,
    free: arena.space.freeUnits * SEGMENT_ALIGN,
    retired: arena.space.retiredUnits * SEGMENT_ALIGN,
  };
}

function sizeToUnits(size: number): number {
  return Math.ceil(size / SEGMENT_ALIGN);
}

function poisonRun(arena: Arena, at: number, units: number): void {
  arena.memory.fill(POISON, at * SEGMENT_ALIGN, (at + units) * SEGMENT_ALIGN);
}
