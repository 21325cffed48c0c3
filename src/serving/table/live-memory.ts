// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the memory that the published table occupies: its segments in table memory, and its rows in
 * plan memory.
 */
import type { Ref } from "../../base/common/units.ts";
import type { Extent } from "./arena.ts";
import type { PlacedSegment } from "./build/build-directory.ts";
import { forEachChild, forEachSlot } from "./find-zone.ts";
import { groupRuns, type RowRun } from "./plans.ts";
import { segmentLength, type TableViews } from "./reader.ts";
import { findRowsInUse, findSharedRows, isRowIndex } from "./shared-rows.ts";
import type { TableImage } from "./table-image.ts";

/** The extents of all segments that the root reaches, in ascending order. */
export function* liveExtents(image: TableImage): Generator<Extent> {
  const { views } = image;
  const refs: number[] = listTopLevelExtents(image).map(({ ref }) => ref);
  for (const { ref } of image.index) forEachSegment(views, ref, (segment) => refs.push(segment));
  for (const ref of new Uint32Array(refs).sort()) {
    yield { ref: ref as Ref, size: segmentLength(views, ref) };
  }
}

/**
 * For each index shard, the end of the last segment that it reaches. A change makes a new shard, so
 * an entry is never stale.
 */
const shardEnds = new WeakMap<PlacedSegment, number>();

/**
 * The offset at which the last of `liveExtents` ends. Only the zones of index shards that are new
 * since the last call are read.
 */
export function liveEnd(image: TableImage): number {
  const { views } = image;
  const computeEnd = (shard: PlacedSegment): number => {
    let last = 0;
    forEachSegment(views, shard.ref, (ref) => {
      last = Math.max(last, ref);
    });
    const end = last + segmentLength(views, last);
    shardEnds.set(shard, end);
    return end;
  };

  const ends = listTopLevelExtents(image).map(({ ref, size }) => ref + size);
  const topLevelEnd = Math.max(0, ...ends);
  return image.index.reduce(
    (end, shard) => Math.max(end, shardEnds.get(shard) ?? computeEnd(shard)),
    topLevelEnd,
  );
}

function listTopLevelExtents({ maps, directory, steering }: TableImage): Extent[] {
  return [...maps, directory, steering].filter((segment) => segment !== null);
}

/** Calls `visit` with the index shard at `shard`, and with all that it reaches. */
function forEachSegment(views: TableViews, shard: number, visit: (ref: number) => void): void {
  const visitChild = (word: number): void => visit(views.u32[word]!);
  visit(shard);
  forEachSlot(views, shard, (zone) => {
    visit(zone);
    forEachChild(views, zone, visitChild);
  });
}

/**
 * The rows of plan memory that are in use: the plans that the directory refers to, and the groups
 * of endpoints that these plans name.
 */
export function liveRows(image: TableImage, plans: Int32Array): RowRun[] {
  const counts = image.steering?.policyRows ?? [];
  const runs = image.planRows
    .map((row, i) => ({ row, count: counts[i] ?? 0 }))
    .filter((run) => run.count > 0);
  // A policy has either rows of its own, or an index into one run of rows that all such policies
  // share (shared-rows.ts).
  const unshared = runs.filter(({ row }) => !isRowIndex(row));
  const shared = findSharedRows(plans, runs);
  if (shared === null) return [...unshared, ...groupRuns(plans, unshared)];
  return [...unshared, shared, ...groupRuns(plans, [...unshared, findRowsInUse(plans, shared)])];
}
