// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks which segments of the table and which plan rows have been written since the last save
 * began. They make up the next increment, the change that is appended to the saved table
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
  /** The next save must write the whole table. */
  isAll: boolean;
  /** Sizes of segments, by ref. */
  readonly segments: Map<number, number>;
  readonly rows: Set<number>;
}

/** With more segments and rows than this, a full save is faster than sorting and copying them. */
const PARTS_MAX = 16_384;

export function createUnsaved(isAll: boolean): Unsaved {
  return { isAll, segments: new Map(), rows: new Set() };
}

/** Records the segments that a publication has placed and retired. */
export function noteSegments(
  unsaved: Unsaved,
  placed: readonly Extent[],
  retired: readonly Extent[],
): void {
  if (!hasRoom(unsaved, placed.length)) return;
  for (const { ref, size } of placed) unsaved.segments.set(ref, size);
  for (const { ref } of retired) unsaved.segments.delete(ref);
}

/** Records that these rows of plan memory were written. */
export function noteRows(unsaved: Unsaved, first: number, count: number): void {
  if (!hasRoom(unsaved, count)) return;
  for (let row = first; row < first + count; row += 1) unsaved.rows.add(row);
}

/** Whether more parts can be tracked. If not, it switches to a full save. */
function hasRoom(unsaved: Unsaved, addedParts: number): boolean {
  unsaved.isAll ||= unsaved.segments.size + unsaved.rows.size + addedParts > PARTS_MAX;
  return !unsaved.isAll;
}

/** Describes the increment that follows the saved table `before`; null if a full save is needed. */
export function describeUnsavedChange(
  { isAll, segments, rows }: Unsaved,
  before: Omit<ImageOutline, "root">,
): Omit<Increment, "root" | "savedAtSecs"> | null {
  if (isAll) return null;

  // Memory 0 is the table. Memory 1 has the plan rows, and adjacent rows are merged into one range.
  const ranges = [...segments].map(([at, size]) => ({ memory: 0, at, size }));
  const used = ranges.reduce((end, { at, size }) => Math.max(end, at + size), before.used);

  const sortedRows = Uint32Array.from(rows).sort();
  for (const row of sortedRows) {
    const at = row * PLAN_ROW_SIZE;
    const last = ranges.at(-1);
    if (last?.memory === 1 && last.at + last.size === at) last.size += PLAN_ROW_SIZE;
    else ranges.push({ memory: 1, at, size: PLAN_ROW_SIZE });
  }

  const planRows = Math.max(before.planRows, (sortedRows.at(-1) ?? -1) + 1);
  return sizeOfIncrement(ranges) > INCREMENT_SIZE_MAX ? null : { used, planRows, ranges };
}
