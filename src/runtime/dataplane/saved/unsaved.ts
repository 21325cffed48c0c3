// SPDX-License-Identifier: Apache-2.0
/**
 * What the publisher has written since the last save began: the content of the next increment
 * (src/serving/table/increment.ts).
 *
 * Nothing is recorded before the first save, or when a change has grown too large for an increment.
 */
import type { Extent } from "../../../serving/table/arena.ts";
import type { ImageOutline } from "../../../serving/table/image.ts";
import {
  INCREMENT_SIZE_MAX,
  type Increment,
  sizeOfIncrement,
} from "../../../serving/table/increment.ts";
import { PLAN_ROW_SIZE } from "../../../serving/table/plans.ts";

export interface Unsaved {
  /** Too much is unsaved to list it. */
  isAll: boolean;
  /** Sizes of segments, by ref. */
  readonly segments: Map<number, number>;
  readonly rows: Set<number>;
}

/** A whole save is quicker than to sort and copy more of them. */
const PARTS_MAX = 16_384;

export function createUnsaved(isAll: boolean): Unsaved {
  return { isAll, segments: new Map(), rows: new Set() };
}

/** A publication has placed and retired these segments. */
export function noteSegments(
  unsaved: Unsaved,
  placed: readonly Extent[],
  retired: readonly Extent[],
): void {
  if (!hasRoom(unsaved, placed.length)) return;
  for (const { ref, size } of placed) unsaved.segments.set(ref, size);
  for (const { ref } of retired) unsaved.segments.delete(ref);
}

/** Words of these rows of plan memory were written. */
export function noteRows(unsaved: Unsaved, first: number, count: number): void {
  if (!hasRoom(unsaved, count)) return;
  for (let row = first; row < first + count; row += 1) unsaved.rows.add(row);
}

function hasRoom(unsaved: Unsaved, more: number): boolean {
  unsaved.isAll ||= unsaved.segments.size + unsaved.rows.size + more > PARTS_MAX;
  return !unsaved.isAll;
}

/** What follows a table of the outline `before`; null if that is too much. */
export function unsavedChange(
  { isAll, segments, rows }: Unsaved,
  before: Omit<ImageOutline, "root">,
): Omit<Increment, "root" | "savedAtSecs"> | null {
  if (isAll) return null;
  const ranges = [...segments].map(([at, size]) => ({ memory: 0, at, size }));
  const used = ranges.reduce((most, { at, size }) => Math.max(most, at + size), before.used);
  const sorted = Uint32Array.from(rows).sort();
  for (const row of sorted) {
    const at = row * PLAN_ROW_SIZE;
    const last = ranges.at(-1);
    if (last?.memory === 1 && last.at + last.size === at) last.size += PLAN_ROW_SIZE;
    else ranges.push({ memory: 1, at, size: PLAN_ROW_SIZE });
  }
  const planRows = Math.max(before.planRows, (sorted.at(-1) ?? -1) + 1);
  return sizeOfIncrement(ranges) > INCREMENT_SIZE_MAX ? null : { used, planRows, ranges };
}
