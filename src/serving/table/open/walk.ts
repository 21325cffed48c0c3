// SPDX-License-Identifier: Apache-2.0
/**
 * The state of a walk over the tree of segments (open.ts), and its step into one segment. The walk
 * collects faults, and enters no segment twice (O3).
 */
import { type Fault, fault } from "../../../base/common/faults.ts";
import * as enums from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { SEGMENT_ALIGN } from "../../../base/layout/limits.ts";
import type { Digest } from "../digest.ts";
import type { TableViews } from "../reader.ts";
import { makeSegmentFault, type Part } from "./part.ts";

/** The most faults that one run reports; more would only be repetitions. */
const FAULTS_MAX = 100;

export interface OpenOptions {
  /** If given, every digest is compared. */
  readonly digest?: Digest;
  /** The number of rows in plan memory. If given, all plan rows must be below it. */
  readonly planRowCount?: number;
}

/** The state of a walk over the tree of segments. */
export interface Walk {
  readonly views: TableViews;
  readonly options: OpenOptions;
  readonly faults: Fault[];
  /** The refs of the segments in `parts`. */
  readonly seen: Set<number>;
  /** All segments reached so far. */
  readonly parts: Part[];
  /** Keys of the apexes met so far. */
  readonly apexes: Set<string>;
  /** The number of policies in the table, from the directory. */
  policyCount: number;
}

/** Records a fault, if there is one, and returns whether there was. */
export function recordFault(walk: Walk, problem: Fault | null): boolean {
  if (problem === null) return false;
  if (walk.faults.length < FAULTS_MAX) walk.faults.push(problem);
  return true;
}

/**
 * Visits the segment at `ref`. Returns null after a fault: it must be of `kind`, and not have been
 * reached before.
 */
export function enterSegment(walk: Walk, ref: number, kind: number): Part | null {
  if (walk.faults.length >= FAULTS_MAX) return null;
  const part = readSegmentHead(walk.views, ref, kind);
  if ("key" in part) {
    recordFault(walk, part);
    return null;
  }

  if (walk.seen.has(ref)) {
    recordFault(walk, makeSegmentFault("TABLE_DIRECTORY", part, 0, "two refs lead to one segment"));
    return null;
  }

  walk.seen.add(ref);
  walk.parts.push(part);
  return part;
}

/** The size of the struct that follows the common head in each kind of segment. */
const STRUCT_SIZES: ReadonlyMap<number, number> = new Map<number, number>([
  [enums.SEGMENT_KIND_DIRECTORY, layout.DIRECTORY_SIZE],
  [enums.SEGMENT_KIND_INDEX_SHARD, layout.INDEX_SHARD_SIZE],
  [enums.SEGMENT_KIND_ZONE, layout.ZONE_SIZE],
  [enums.SEGMENT_KIND_ZONE_SHARD, layout.ZONE_SHARD_SIZE],
  [enums.SEGMENT_KIND_MAP, layout.MAP_SIZE],
  [enums.SEGMENT_KIND_STEERING, layout.STEERING_SIZE],
  [enums.SEGMENT_KIND_DENIAL, layout.DENIAL_SIZE],
]);

export const ANY_KIND = 0;

/** The segment at `ref`, or a fault if its head is invalid. */
export function readSegmentHead(views: TableViews, ref: number, kind: number): Part | Fault {
  const bad = (detail: string): Fault =>
    fault("TABLE_SEGMENT", { file: "", line: 0, column: 0 }, `${detail} (segment ${ref})`);
  const end = views.u8.length;
  if (ref === 0 || ref % SEGMENT_ALIGN !== 0) return bad("it does not lie at a multiple of 16");
  if (ref + layout.SEGMENT_SIZE > end) return bad("it lies outside of the memory");

  const storedKind = views.u32[(ref + layout.SEGMENT_KIND) >> 2]!;
  const length = views.u32[(ref + layout.SEGMENT_LENGTH) >> 2]!;
  const structSize = STRUCT_SIZES.get(storedKind);
  if (structSize === undefined || (kind !== ANY_KIND && storedKind !== kind))
    return bad(`its kind is ${storedKind}`);
  if (length % 4 !== 0 || length < layout.SEGMENT_SIZE + structSize || ref + length > end) {
    return bad(`its length is ${length}`);
  }
  return { views, ref, length };
}
