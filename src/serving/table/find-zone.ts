// SPDX-License-Identifier: Apache-2.0
/**
 * Looks up zones in the table's index (a sharded hash table of apexes), and reads fields of their
 * headers in place. A "ref" is an offset in table memory. `root` is the ref of the directory, which
 * selects the version of the table, or 0 before the first. `zone` is the ref of a zone header. No
 * thread keeps a copy of the index.
 *
 * The kernel, which answers queries, has a search of its own for names in packets.
 */
import { mixHash, nameHash } from "../../base/common/hash.ts";
import { ZONE_FLAG_SIGNED, ZONE_FLAG_SOURCE } from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import type { TableViews } from "./reader.ts";
import { shardOf } from "./slots.ts";

/**
 * The ref of the header of the zone `apex`, which must be in lower case; 0 if the table has no such
 * zone.
 */
export function findZoneHeader(views: TableViews, root: number, apex: Uint8Array): number {
  if (root === 0) return 0;

  const { u32 } = views;
  const directory = root + layout.SEGMENT_SIZE;
  const hash = nameHash(apex, 0, apex.length);
  // The top bits of the mixed hash choose the index shard, and its low bits the first slot to try.
  const shardListWord = (root + u32[(directory + layout.DIRECTORY_INDEX_SHARDS) >> 2]!) >> 2;
  const shard = shardOf(mixHash(hash), u32[(directory + layout.DIRECTORY_INDEX_BITS) >> 2]!);

  const head = u32[shardListWord + shard]! + layout.SEGMENT_SIZE;
  const slotCount = u32[(head + layout.INDEX_SHARD_SLOT_COUNT) >> 2]!;
  const probeMax = u32[(head + layout.INDEX_SHARD_PROBE_MAX) >> 2]!;
  const slots = head + layout.INDEX_SHARD_SIZE;

  // No zone is more than `probeMax` slots from its first one. An empty slot ends the search.
  for (let i = 0; i < probeMax; i += 1) {
    const slot = slots + ((mixHash(hash) + i) & (slotCount - 1)) * layout.SLOT_SIZE;
    const zone = u32[(slot + layout.SLOT_TARGET) >> 2]!;
    if (zone === 0) return 0;
    if (u32[(slot + layout.SLOT_HASH) >> 2]! >>> 0 !== hash >>> 0) continue;
    if (hasApex(views, zone, apex)) return zone;
  }
  return 0;
}

/**
 * Apexes of the zones of root `now` that root `before` lacks, or has in another version. Parts of the
 * index that both roots share are not read. The apexes are views of the table.
 */
export function listChangedZones(views: TableViews, before: number, now: number): Uint8Array[] {
  const [old, present] = [indexShards(views, before), indexShards(views, now)];
  // A changed header has a new ref, and so has its index shard. So only shards whose refs differ
  // are read.
  const headersOfDifferingShards = (shards: Uint32Array, otherShards: Uint32Array): number[] =>
    [...shards].flatMap((shard, i) =>
      shard === otherShards[i] ? [] : listHeadersInShard(views, shard),
    );
  const oldHeaders = new Set(headersOfDifferingShards(old, present));
  const fresh = headersOfDifferingShards(present, old).filter((zone) => !oldHeaders.has(zone));
  return fresh.map((zone) => apexAt(views, zone));
}

const flagsAt = ({ u16 }: TableViews, zone: number): number =>
  u16[(zone + layout.SEGMENT_SIZE + layout.ZONE_FLAGS) >> 1]!;

/** Whether the zone has signatures, of any signer. */
export const isSignedAt = (views: TableViews, zone: number): boolean =>
  (flagsAt(views, zone) & ZONE_FLAG_SIGNED) !== 0;

/** Whether it is signed, but lacks the unsigned source that Azimuth keeps of a zone that it signs. */
export const isSignedElsewhere = (views: TableViews, zone: number): boolean =>
  (flagsAt(views, zone) & (ZONE_FLAG_SIGNED | ZONE_FLAG_SOURCE)) === ZONE_FLAG_SIGNED;

/** The refs of the headers of the zones that have signatures of another signer. */
export function listZonesSignedElsewhere(views: TableViews, root: number): number[] {
  return [...indexShards(views, root)].flatMap((shard) =>
    listHeadersInShard(views, shard).filter((zone) => isSignedElsewhere(views, zone)),
  );
}

/** The first 53 bits of the digest of the segment at `ref`, which a number holds exactly. */
export function readShortDigest({ u32 }: TableViews, ref: number): number {
  const word = (ref + layout.SEGMENT_DIGEST) >> 2;
  return u32[word]! * 2 ** 21 + (u32[word + 1]! >>> 11);
}

/** The refs of the index shards; none for root 0. */
export function indexShards({ u32 }: TableViews, root: number): Uint32Array {
  if (root === 0) return u32.subarray(0, 0);
  const directory = root + layout.SEGMENT_SIZE;
  const bits = u32[(directory + layout.DIRECTORY_INDEX_BITS) >> 2]!;
  const list = (root + u32[(directory + layout.DIRECTORY_INDEX_SHARDS) >> 2]!) >> 2;
  return u32.subarray(list, list + 2 ** bits);
}

/** The refs of the headers of all zones in the index shard at `shard`. */
export function listHeadersInShard(views: TableViews, shard: number): number[] {
  const headers: number[] = [];
  forEachSlot(views, shard, (zone) => headers.push(zone));
  return headers;
}

/** Calls `visit` with the header and the hash of the apex of each zone in the index shard at `shard`. */
export function forEachSlot(
  { u32, i32 }: TableViews,
  shard: number,
  visit: (zone: number, hash: number) => void,
): void {
  const head = shard + layout.SEGMENT_SIZE;
  const first = head + layout.INDEX_SHARD_SIZE;
  const end = first + u32[(head + layout.INDEX_SHARD_SLOT_COUNT) >> 2]! * layout.SLOT_SIZE;
  for (let slot = first; slot < end; slot += layout.SLOT_SIZE) {
    const zone = u32[(slot + layout.SLOT_TARGET) >> 2]!;
    if (zone !== 0) visit(zone, i32[(slot + layout.SLOT_HASH) >> 2]!);
  }
}

/** A word in the header at `zone`, such as ZONE_SERIAL. */
export function headerWord({ u32 }: TableViews, zone: number, field: number): number {
  return u32[(zone + layout.SEGMENT_SIZE + field) >> 2]!;
}

/** Whether the zone has a SOA. A placeholder has none. */
export function hasData(views: TableViews, zone: number): boolean {
  return headerWord(views, zone, layout.ZONE_NEGATIVE_SOA) !== 0;
}

/** The apex of a zone, as a view into the table. */
export function apexAt(views: TableViews, zone: number): Uint8Array {
  const offset = zone + headerWord(views, zone, layout.ZONE_APEX);
  return views.u8.subarray(
    offset,
    offset + views.u8[zone + layout.SEGMENT_SIZE + layout.ZONE_APEX_SIZE]!,
  );
}

export function hasApex(views: TableViews, zone: number, apex: Uint8Array): boolean {
  const { u8 } = views;
  if (u8[zone + layout.SEGMENT_SIZE + layout.ZONE_APEX_SIZE] !== apex.length) return false;
  const offset = zone + headerWord(views, zone, layout.ZONE_APEX);
  for (let i = 0; i < apex.length; i += 1) if (u8[offset + i] !== apex[i]) return false;
  return true;
}

/**
 * The offset in a zone header of the Signing struct, which refers to the unsigned source. Only a
 * header with ZONE_FLAG_SOURCE has one.
 */
export const SIGNING_AT = layout.SEGMENT_SIZE + layout.ZONE_SIZE;

/**
 * The header of the unsigned zone (the "source") from which Azimuth has signed the zone at `zone`;
 * 0 if it has not.
 */
export function sourceAt({ u16, u32 }: TableViews, zone: number): number {
  const flags = u16[(zone + layout.SEGMENT_SIZE + layout.ZONE_FLAGS) >> 1]!;
  return flags & ZONE_FLAG_SOURCE ? u32[(zone + SIGNING_AT + layout.SIGNING_SOURCE) >> 2]! : 0;
}

/** Calls `visit` with the index in `u32` of each number of a policy in the header at `zone`. */
export function forEachPolicy(
  views: TableViews,
  zone: number,
  visit: (word: number) => void,
): void {
  const first = (zone + headerWord(views, zone, layout.ZONE_POLICIES)) >> 2;
  const count = headerWord(views, zone, layout.ZONE_POLICY_COUNT);
  for (let i = 0; i < count; i += 1) visit(first + i);
}

/**
 * Calls `visit` with the index in `u32` of each word of the header at `zone` that refers to another
 * segment: its shards, its denial segments and its source. Then it does the same for the source's
 * header.
 */
export function forEachChild(views: TableViews, zone: number, visit: (word: number) => void): void {
  const shards = (zone + headerWord(views, zone, layout.ZONE_SHARDS)) >> 2;
  const count = 1 << views.u16[(zone + layout.SEGMENT_SIZE + layout.ZONE_SHARD_BITS) >> 1]!;
  for (let i = 0; i < count; i += 1) visit(shards + i);

  const denials = (zone + headerWord(views, zone, layout.ZONE_DENIALS)) >> 2;
  const denialCount = headerWord(views, zone, layout.ZONE_DENIAL_COUNT);
  for (let i = 0; i < denialCount; i += 1) visit(denials + i);

  const source = sourceAt(views, zone);
  if (source === 0) return;
  visit((zone + SIGNING_AT + layout.SIGNING_SOURCE) >> 2);
  forEachChild(views, source, visit);
}
