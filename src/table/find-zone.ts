// SPDX-License-Identifier: Apache-2.0
/**
 * Finds a zone's header in the table of a given root, for threads that keep no index of the table.
 *
 * The transfer thread looks up the same zone in an old root and a new one. Building an index of
 * each (table-image.ts) for every publication would cost more than the publication itself if there
 * are thousands of zones. The kernel has a search of its own, for names in packets.
 */
import { mixHash, nameHash } from "../base/hash.ts";
import { sameOctets } from "../base/octets.ts";
import * as layout from "../layout/gen/table.ts";
import type { TableViews } from "./reader.ts";
import { indexShardOf } from "./table-image.ts";

/** The ref of the header of the zone `apex`, in lower case; 0 if the table of `root` has none. */
export function findZoneHeader(views: TableViews, root: number, apex: Uint8Array): number {
  if (root === 0) return 0;
  const { u32 } = views;
  const shards = indexShards(views, root);
  const hash = nameHash(apex, 0, apex.length);
  const head = shards[indexShardOf(hash, shards.length)]! + layout.SEGMENT_SIZE;
  const slotCount = u32[(head + layout.INDEX_SHARD_SLOT_COUNT) >> 2]!;
  const probeMax = u32[(head + layout.INDEX_SHARD_PROBE_MAX) >> 2]!;
  const slots = head + layout.INDEX_SHARD_SIZE;
  for (let i = 0; i < probeMax; i += 1) {
    const slot = slots + ((mixHash(hash) + i) & (slotCount - 1)) * layout.SLOT_SIZE;
    const zone = u32[(slot + layout.SLOT_TARGET) >> 2]!;
    if (zone === 0) return 0;
    if (u32[(slot + layout.SLOT_HASH) >> 2]! >>> 0 !== hash >>> 0) continue;
    if (sameOctets(apexAt(views, zone), apex)) return zone;
  }
  return 0;
}

/**
 * Apexes of the zones of root `now` that root `before` lacks, or has in another version. Parts of the
 * index that both roots share are not read. The apexes are views of the table.
 */
export function changedZones(views: TableViews, before: number, now: number): Uint8Array[] {
  const [old, present] = [indexShards(views, before), indexShards(views, now)];
  const headersOnlyIn = (own: Uint32Array, other: Uint32Array): number[] =>
    [...own].flatMap((shard, i) => (shard === other[i] ? [] : headersIn(views, shard)));
  const known = new Set(headersOnlyIn(old, present));
  const fresh = headersOnlyIn(present, old).filter((zone) => !known.has(zone));
  return fresh.map((zone) => apexAt(views, zone));
}

/** Their refs; none for root 0. */
function indexShards({ u32 }: TableViews, root: number): Uint32Array {
  if (root === 0) return u32.subarray(0, 0);
  const directory = root + layout.SEGMENT_SIZE;
  const bits = u32[(directory + layout.DIRECTORY_INDEX_BITS) >> 2]!;
  const list = (root + u32[(directory + layout.DIRECTORY_INDEX_SHARDS) >> 2]!) >> 2;
  return u32.subarray(list, list + 2 ** bits);
}

function headersIn({ u32 }: TableViews, shard: number): number[] {
  const head = shard + layout.SEGMENT_SIZE;
  const first = head + layout.INDEX_SHARD_SIZE + layout.SLOT_TARGET;
  const length = u32[(head + layout.INDEX_SHARD_SLOT_COUNT) >> 2]!;
  const headers: number[] = [];
  for (let i = 0; i < length; i += 1) {
    const zone = u32[(first + i * layout.SLOT_SIZE) >> 2]!;
    if (zone !== 0) headers.push(zone);
  }
  return headers;
}

function apexAt({ u8, u32 }: TableViews, zone: number): Uint8Array {
  const at = zone + u32[(zone + layout.SEGMENT_SIZE + layout.ZONE_APEX) >> 2]!;
  return u8.subarray(at, at + u8[zone + layout.SEGMENT_SIZE + layout.ZONE_APEX_SIZE]!);
}
