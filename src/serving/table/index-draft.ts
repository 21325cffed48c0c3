// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the changes to the index of zones while the next table is built (patch.ts): the published
 * index, plus the zone headers that were added or dropped. The index is a hash table of apexes,
 * split into "index shards", and this file finds those that must be rebuilt. A header is given by
 * its offset in table memory, often called `zone`.
 */
import { mixHash } from "../../base/common/hash.ts";
import { SEGMENT_SIZE, ZONE_APEX_LABELS } from "../../base/layout/gen/table.ts";
import { INDEX_ZONES_MAX } from "../../base/layout/limits.ts";
import type { IndexZones } from "./build/build-directory.ts";
import { bitsFor } from "./build/writer.ts";
import { forEachSlot, hasApex } from "./find-zone.ts";
import { shardOf } from "./slots.ts";
import { findHeaderRef, nameHashOf, type TableImage } from "./table-image.ts";

export interface IndexDraft {
  /** The control thread's record of the published table. */
  readonly image: TableImage;
  /** The added headers, and the hashes of their apexes. */
  readonly added: IndexZones;
  /** The headers of `added`, by the hash of their apex. A list only if several have that hash. */
  readonly byHash: Map<number, number | number[]>;
  /**
   * The headers, published or added, that were replaced or removed, each with the hash of its apex.
   */
  readonly dropped: Map<number, number>;
  /** The number of zones whose apex has n labels, by n. */
  readonly depths: Uint32Array;
  zoneCount: number;
}

export function createIndexDraft(image: TableImage): IndexDraft {
  const { depths, zoneCount } = image;
  const added = { hashes: [], headers: [] };
  return { image, added, byHash: new Map(), dropped: new Map(), depths: depths.slice(), zoneCount };
}

/** The ref of a zone's header as the draft has it so far; 0 for none. */
export function findDraftHeader(
  draft: IndexDraft,
  apex: Uint8Array,
  hash = nameHashOf(apex),
): number {
  const { image, byHash, dropped } = draft;
  const published = findHeaderRef(image, apex);
  if (published !== 0 && !dropped.has(published)) return published;

  const added = byHash.get(hash);
  if (added === undefined) return 0;
  const isMatch = (zone: number): boolean => !dropped.has(zone) && hasApex(image.views, zone, apex);
  return [added].flat().find(isMatch) ?? 0;
}

/** Adds the header at `zone`. The draft must not have a zone with that apex. */
export function addHeader(draft: IndexDraft, zone: number, hash: number): void {
  const others = draft.byHash.get(hash);
  draft.byHash.set(hash, others === undefined ? zone : [others, zone].flat());
  draft.added.hashes.push(hash);
  draft.added.headers.push(zone);
  countZone(draft, zone, 1);
}

export function dropHeader(draft: IndexDraft, zone: number, hash: number): void {
  draft.dropped.set(zone, hash);
  countZone(draft, zone, -1);
}

/**
 * Counts a zone that was added (+1) or dropped (−1), also under the number of labels of its apex.
 */
function countZone(draft: IndexDraft, zone: number, delta: number): void {
  draft.depths[draft.image.views.u8[zone + SEGMENT_SIZE + ZONE_APEX_LABELS]!]! += delta;
  draft.zoneCount += delta;
}

/** The zones of each shard of the new index; undefined for a shard that is unchanged. */
export function listChangedIndexShards(draft: IndexDraft): readonly (IndexZones | undefined)[] {
  const { image, added, dropped } = draft;
  const bits = bitsFor(draft.zoneCount, INDEX_ZONES_MAX);
  const shards = new Array<IndexZones | undefined>(2 ** bits).fill(undefined);
  const isResized = shards.length !== image.index.length;

  const markChanged = (shard: number): IndexZones =>
    (shards[shard] ??= { hashes: [], headers: [] });
  const addZone = (zone: number, hash: number): void => {
    const { hashes, headers } = markChanged(shardOf(mixHash(hash), bits));
    if (dropped.has(zone)) return;
    hashes.push(hash);
    headers.push(zone);
  };

  // If the number of shards changes, all are rebuilt. Otherwise only those are that lose or gain a
  // header.
  if (isResized) for (const shard of shards.keys()) markChanged(shard);
  for (const hash of dropped.values()) markChanged(shardOf(mixHash(hash), bits));
  for (let i = 0; i < added.headers.length; i += 1) addZone(added.headers[i]!, added.hashes[i]!);
  // A changed shard also needs the published zones that stay in it. `addZone` skips dropped ones.
  for (const [i, { ref }] of image.index.entries()) {
    if (isResized || shards[i] !== undefined) forEachSlot(image.views, ref, addZone);
  }
  return shards;
}

/** A set of 128 bits, in which bit n is set if some apex has n labels. */
export function depthBits({ depths }: IndexDraft): Uint32Array {
  const bits = new Uint32Array(4);
  depths.forEach((zones, depth) => {
    if (zones > 0) bits[depth >> 5]! |= 1 << (depth & 31);
  });
  return bits;
}
