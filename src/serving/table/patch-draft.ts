// SPDX-License-Identifier: Apache-2.0
/**
 * A change of the table, and the draft of the next table while patch.ts applies that change. The
 * draft lists each segment that is placed in the arena or retired, so that a refusal can undo all.
 */
import { type Fault, type FaultKey, fault } from "../../base/common/faults.ts";
import type { Ref } from "../../base/common/units.ts";
import { allocateExtent, type Extent } from "./arena.ts";
import type { PlacedSegment } from "./build/build-directory.ts";
import type { BuiltMap } from "./build/build-map.ts";
import type { BuiltSteering } from "./build/build-steering.ts";
import type { BuiltSegment } from "./build/writer.ts";
import { type Digest, equalDigests } from "./digest.ts";
import type { IndexDraft } from "./index-draft.ts";
import type { ReadyZone } from "./packed-zone.ts";
import { segmentLength } from "./reader.ts";
import type { TableImage } from "./table-image.ts";

/** Assigns each zone a statistics counter (`Zone.tally`). */
export interface TallySource {
  /** Returns a counter for a zone that has none; 0 if none is left. */
  take(apex: Uint8Array): number;
  /** Frees the counter of a zone that is no longer served. */
  leave(tally: number): void;
}

/** The desired changes. A part that is left out stays as it is. */
export interface TableChange {
  readonly revision: number;
  /** Zones to be served, new or instead of the present one. */
  readonly put?: readonly ReadyZone[];
  /** Apexes of zones that get a placeholder without data, unless they are already in the table. */
  readonly hold?: readonly Uint8Array[];
  /** Apexes of zones to be dropped. */
  readonly remove?: readonly Uint8Array[];
  /**
   * By `apexKey`: the clients that may query a zone (`encodeAccess`). A zone of `put` or `hold`
   * without an entry is public. Other zones with an entry keep their records, and get that list.
   */
  readonly access?: ReadonlyMap<string, { readonly apex: Uint8Array; readonly list: Uint8Array }>;
  /** All maps. One that is already in the table may come without octets. */
  readonly maps?: readonly BuiltMap[];
  /** All steering; null for none. */
  readonly steering?: BuiltSteering | null;
  /** First plan row of each policy, in the order of their numbers. */
  readonly planRows?: readonly number[];
  /** Gives zones counters of their own. Without it, new zones get none. */
  readonly tallies?: TallySource;
  readonly digest: Digest;
}

/** The next table while it is being built. */
export interface Draft {
  readonly image: TableImage;
  readonly change: TableChange;
  readonly placed: Extent[];
  /** The segments of `placed` that still have to be verified. */
  readonly unverified: Extent[];
  readonly retired: Extent[];
  maps: TableImage["maps"];
  steering: TableImage["steering"];
  /** The changes of the index of zones. */
  readonly zones: IndexDraft;
  /** Published headers that the change has put again, unchanged. */
  readonly confirmed: Set<number>;
  /** Spare space for the following packed zones: allocated by `takeRoom`, and not used yet. */
  readonly room: { ref: number; size: number };
}

/** Aborts a change from any depth. `applyChange` catches it, so no caller sees it. */
export class Refused extends Error {
  readonly fault: Fault;
  constructor(key: FaultKey, detail: string) {
    super(detail);
    this.fault = fault(key, { file: "", line: 0, column: 0 }, detail);
  }
}

/** Copies a segment into the arena. `verified`: open.ts has already checked it. */
export function placeSegment(draft: Draft, segment: BuiltSegment, verified = false): PlacedSegment {
  const size = segment.octets.length;
  const ref = allocateOrRefuse(draft, size);
  draft.image.views.u8.set(segment.octets, ref);
  const placed = { ref, size, digest: segment.digest };
  draft.placed.push(placed);
  if (!verified) draft.unverified.push(placed);
  return placed;
}

export function allocateOrRefuse({ image }: Draft, size: number): Ref {
  const ref = allocateExtent(image.arena, size);
  if (ref === null)
    throw new Refused(
      "TABLE_FULL",
      `table memory has no free block of ${size} bytes (see node.limits.tableMiB)`,
    );
  return ref;
}

export function retireSegment(draft: Draft, ref: number): void {
  draft.retired.push(extentAt(draft, ref));
}

export function extentAt({ image }: Draft, ref: number): Extent {
  return { ref: ref as Ref, size: segmentLength(image.views, ref) };
}

export function sameDigest(a: PlacedSegment | null, b: Pick<BuiltSegment, "digest">): boolean {
  return a !== null && equalDigests(a.digest, 0, b.digest, 0);
}
