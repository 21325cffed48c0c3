// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates whether a change fits into the table, so that it can be refused before it is stored.
 *
 * The table is made of "segments", such as the shards (hash tables) of a zone. A publication writes
 * new segments beside those that they replace. So a change needs room briefly for its copies, and
 * permanently for its growth. Growth may not use the "reserve", a fixed share of the table: without
 * any room, no zone could change a record or an endpoint any more.
 */

import { ZONE_OWNER_COUNT } from "../../base/layout/gen/table.ts";
import { SHARD_OWNERS_MAX } from "../../base/layout/limits.ts";
import { nameToText, parentName } from "../../dns/protocol/names.ts";
import type { ZoneDiff } from "../../dns/zone/diff.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { Region } from "../../steering/geo/types.ts";
import { arenaUse } from "./arena.ts";
import { type BuiltMap, MAP_BUCKETS } from "./build/build-map.ts";
import { equalDigests } from "./digest.ts";
import { findZoneHeader, forEachChild, headerWord, sourceAt } from "./find-zone.ts";
import { readMapRegions } from "./map-regions.ts";
import { segmentLength, type TableViews } from "./reader.ts";
import type { MapEntry, TableImage } from "./table-image.ts";

/** The size of table memory, in octets. */
export interface Room {
  readonly total: number;
  /** Includes retired segments that only wait for their last reader. */
  readonly free: number;
}

/** The room that a change needs, in octets. */
export interface Need {
  /** What stays in use afterwards. Negative if the change frees room. */
  readonly growth: number;
  /** Segments that are rewritten, whose old versions are freed after the publication. */
  readonly copies: number;
  /** The part of the reserve that must stay free. Default: all. */
  readonly reserveShare?: number;
}

/**
 * The share of the table that growth may not use. With the default size of the table, it holds two
 * maps of the built-in database.
 */
const RESERVE_RATIO = 1 / 32;

/**
 * The size of a "bare" map, one without a database: a word for each bucket of both address
 * families, and a little for its networks.
 */
export const BARE_MAP_SIZE = 2 * 4 * MAP_BUCKETS + 16_384;

export function measureRoom({ arena }: Pick<TableImage, "arena">): Room {
  const { total, free, retired } = arenaUse(arena);
  return { total, free: free + retired };
}

/** Why the change does not fit; null if it does. */
export function describeShortage({ total, free }: Room, need: Need): string | null {
  const { growth, copies, reserveShare = 1 } = need;
  const reserve = growth > 0 ? total * RESERVE_RATIO * reserveShare : 0;
  // The copies are needed only briefly, so they may use the reserve.
  if (growth + Math.max(copies, reserve) <= free) return null;

  // The message counts the copies only if they, and not the reserve, are the limit.
  const [needed, available] = copies > reserve ? [growth + copies, free] : [growth, free - reserve];
  return `the change needs about ${sizeText(needed)} of the table, but only ${sizeText(available)} are free for it: remove something, or raise node.limits.tableMiB`;
}

function sizeText(octets: number): string {
  const kib = Math.ceil(Math.max(0, octets) / 1024);
  return kib < 1024 ? `${kib} KiB` : `${(kib / 1024).toFixed(1)} MiB`;
}

/**
 * Measured octets that the table needs for each owner, RRset and record, beside the name or the
 * data. An owner takes less while its shard has few free slots.
 */
const OVERHEAD = { owner: 28, rrset: 16, record: 12 };
/** An RRSIG with ECDSA, without the name of the signer: 18 octets of fields and 64 of signature. */
const SIGNATURE_SIZE = OVERHEAD.rrset + OVERHEAD.record + 18 + 64;
/** An NSEC record with its entry in the chain, without its signature. */
const DENIAL_SIZE = 80;
/** The header and the only shard of a zone without records. */
const EMPTY_ZONE_SIZE = 512;

function estimateRecords(sets: readonly RRset[], apex: Uint8Array, isSigned: boolean): number {
  const owners = new Set<string>();
  let size = 0;
  for (const { owner, rdatas } of sets) {
    size += rdatas.reduce((sum, { length }) => sum + OVERHEAD.record + length, OVERHEAD.rrset);

    // The names between an owner and the apex exist too.
    for (let name = owner; name.length > apex.length; name = parentName(name)!) {
      const text = nameToText(name);
      if (owners.has(text)) break;
      owners.add(text);
      size += OVERHEAD.owner + name.length - apex.length;
    }
  }
  return isSigned ? size + estimateSigned(size, sets.length, owners.size, apex) : size;
}

/** The signed version of a zone, which the table has beside the unsigned one. */
function estimateSigned(size: number, rrsets: number, owners: number, apex: Uint8Array): number {
  // A copy of the records, a signature for each RRset and each NSEC, and an NSEC for each owner.
  return size + (rrsets + owners) * (SIGNATURE_SIZE + apex.length) + owners * DENIAL_SIZE;
}

export function estimateNewZone(sets: readonly RRset[], apex: Uint8Array, isSigned: boolean): Need {
  return { growth: EMPTY_ZONE_SIZE + estimateRecords(sets, apex, isSigned), copies: 0 };
}

/** For the first signing of the zone whose header is at `zone`. */
export function estimateSigning(views: TableViews, zone: number, apex: Uint8Array): Need {
  const owners = headerWord(views, zone, ZONE_OWNER_COUNT);
  // It assumes one RRset for each owner.
  return { growth: estimateSigned(measureZone(views, zone), owners, owners, apex), copies: 0 };
}

/**
 * Returns a function that checks the diffs of one transaction, each against the room that the
 * earlier ones have left. It returns why a diff does not fit, or null. `isKept` means that the
 * caller will apply the diff if it fits; only then does it use up room. Without `room`, everything
 * fits.
 */
export function createRoomTaker(
  views: TableViews,
  root: number,
  apex: Uint8Array,
  room: Room | undefined,
): (diff: ZoneDiff, isKept: boolean) => string | null {
  let taken = 0;
  return (diff, isKept) => {
    if (room === undefined) return null;

    const need = estimateEdit(views, findZoneHeader(views, root, apex), apex, diff);
    const shortage = describeShortage({ ...room, free: room.free - taken }, need);
    if (shortage === null && isKept) taken += Math.max(0, need.growth);
    return shortage;
  };
}

function estimateEdit(
  views: TableViews,
  zone: number,
  apex: Uint8Array,
  { added, removed }: ZoneDiff,
): Need {
  // Only a zone that Azimuth signs has an unsigned source.
  const isSigned = sourceAt(views, zone) !== 0;
  const growth = estimateRecords(added, apex, isSigned) - estimateRecords(removed, apex, isSigned);
  // A change that adds nothing always passes, since it may be what makes room.
  if (growth <= 0) return { growth, copies: 0 };

  // Each changed owner has its shard written again. When the number of shards doubles, all of them are.
  const owners = headerWord(views, zone, ZONE_OWNER_COUNT);
  const shards = countShards(owners);
  const doShardsDouble = countShards(owners + added.length) > shards;
  const rewrittenShare = doShardsDouble ? 1 : Math.min(1, added.length / shards);
  return { growth, copies: rewrittenShare * measureZone(views, zone) };
}

const countShards = (owners: number): number =>
  2 ** Math.ceil(Math.log2(Math.max(1, owners / SHARD_OWNERS_MAX)));

/** The octets of all segments below the header at `zone`, with those of its unsigned source. */
function measureZone(views: TableViews, zone: number): number {
  let size = 0;
  forEachChild(views, zone, (word) => {
    size += segmentLength(views, views.u32[word]!);
  });
  return size;
}

/** A compiled map for which the table has no room. */
export interface UnfitMap {
  readonly id: string;
  readonly reason: string;
  /** The version that is in the table, without its octets; null if there is none. */
  readonly served: { readonly built: BuiltMap; readonly regions: readonly Region[] } | null;
}

/**
 * The new or changed maps that do not fit. The smallest get the room first, and enough is left to
 * serve the others as bare maps.
 */
export function listUnfitMaps(image: TableImage, maps: readonly BuiltMap[]): UnfitMap[] {
  const placed = new Map(image.maps.map((map) => [map.id, map]));
  const newOrChanged = maps.filter(({ id, digest }) => {
    const present = placed.get(id);
    return present === undefined || !equalDigests(present.digest, 0, digest, 0);
  });

  const { total, free } = measureRoom(image);
  // Every map first gets the room of a bare one. What it needs beyond that is its growth.
  let remaining = free - newOrChanged.length * BARE_MAP_SIZE;
  const unfit: UnfitMap[] = [];
  for (const { id, octets } of newOrChanged.toSorted((a, b) => a.octets.length - b.octets.length)) {
    const growth = Math.max(0, octets.length - BARE_MAP_SIZE);
    const reason = describeShortage({ total, free: remaining }, { growth, copies: 0 });
    if (reason === null) remaining -= growth;
    else unfit.push({ id, reason, served: readServedMap(image, placed.get(id)) });
  }
  return unfit;
}

function readServedMap({ views }: TableImage, entry: MapEntry | undefined): UnfitMap["served"] {
  const regions = entry && readMapRegions(views, entry.ref);
  if (!regions) return null;

  const { id, digest, regionCount } = entry;
  return { built: { id, digest, regionCount, octets: new Uint8Array(0) }, regions };
}
