// SPDX-License-Identifier: Apache-2.0
/**
 * The control thread's record of the published table, a `TableImage`: its top-level segments, their
 * positions ("refs") and their digests. The top-level segments are the directory, which is the
 * root, the maps, the steering segment, and the shards of the index of zones. The record is not the
 * saved file, which is in image.ts. This file also reads zone headers.
 *
 * It keeps nothing for a single zone: that is read from the table when it is needed. With a million
 * zones, an object for each would be larger than the table, and could differ from it.
 *
 * Invariants
 *   P1  The record is a function of the memory and the root: restoreImage gives the same record as
 *       the changes that led there. So a loaded table can be patched like one that was built.
 *   P2  Every segment is reached by one path only, so a replaced segment can be retired at once.
 */
import { createCache } from "../../base/common/cache.ts";
import { nameHash } from "../../base/common/hash.ts";
import type { Ref } from "../../base/common/units.ts";
import {
  ZONE_FLAG_HINTS,
  ZONE_FLAG_NSEC,
  ZONE_FLAG_NSEC3,
  ZONE_FLAG_SIGNED,
} from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import type { Arena } from "./arena.ts";
import type { Nsec3Form, PlacedSegment } from "./build/build-directory.ts";
import { DIGEST_SIZE, digestText } from "./digest.ts";
import {
  apexAt,
  findZoneHeader,
  headerWord,
  listHeadersInShard,
  SIGNING_AT,
  sourceAt,
} from "./find-zone.ts";
import { segmentDigestAt, segmentLength, type TableViews, viewsOf } from "./reader.ts";
import { decodeFacts, type SignedFacts } from "./signed-facts.ts";

/** A zone as it was found in the table. */
export interface ZoneEntry {
  readonly apex: Uint8Array;
  /** Ids of its policies in its own order. */
  readonly policies: readonly string[];
  readonly header: PlacedSegment;
}

export interface MapEntry extends PlacedSegment {
  readonly id: string;
  readonly regionCount: number;
}

export interface SteeringEntry extends PlacedSegment {
  /** Policy id → index into Steering.policies. */
  readonly policyIndex: ReadonlyMap<string, number>;
  readonly policyIds: readonly string[];
  /** The number of plan rows of each policy, by index. */
  readonly policyRows: readonly number[];
}

/** Changed by applyChange (patch.ts) alone. */
export interface TableImage {
  /** The allocator of table memory. */
  readonly arena: Arena;
  readonly views: TableViews;
  zoneCount: number;
  /** The index shards. */
  index: readonly PlacedSegment[];
  /** The number of zones whose apex has n labels, by n. */
  depths: Uint32Array;
  maps: readonly MapEntry[];
  steering: SteeringEntry | null;
  /**
   * Where the plans of each policy are in plan memory: its first row, or its index of shared rows.
   */
  planRows: readonly number[];
  /** The revision of the configuration that the table was built from. */
  revision: number;
  /** Null before the first change. */
  directory: PlacedSegment | null;
}

/** Label counts of names: 0..127. */
export const DEPTHS = 128;

/** The record of an empty table. */
export function createImage(arena: Arena): TableImage {
  return {
    arena,
    views: viewsOf(arena.memory),
    zoneCount: 0,
    index: [],
    depths: new Uint32Array(DEPTHS),
    maps: [],
    steering: null,
    planRows: [],
    revision: 0,
    directory: null,
  };
}

/**
 * A name as a string key for Maps: one character for each octet. It works for any name, not only an
 * apex.
 */
export function apexKey(apex: Uint8Array): string {
  let key = "";
  for (const octet of apex) key += String.fromCharCode(octet);
  return key;
}

/** Finds a zone in the table; null if it is not served. */
export function findZone(image: TableImage, apex: Uint8Array): ZoneEntry | null {
  const zone = findHeaderRef(image, apex);
  return zone === 0 ? null : zoneEntry(image, zone);
}

/** The ref of a zone's header; 0 if it is not served. */
export function findHeaderRef({ views, directory }: TableImage, apex: Uint8Array): number {
  return findZoneHeader(views, directory?.ref ?? 0, apex);
}

/** The refs of the headers of all zones. */
export function* allHeaders({ views, index }: TableImage): Generator<number> {
  for (const { ref } of index) yield* listHeadersInShard(views, ref);
}

export function zoneEntry(image: TableImage, zone: number): ZoneEntry {
  const { views } = image;
  const apex = apexAt(views, zone).slice();
  return { apex, policies: policiesAt(image, zone), header: placedAt(views, zone) };
}

/** Ids of the policies of the zone whose header is at `zone`. */
export function policiesAt({ views, steering }: TableImage, zone: number): string[] {
  const first = (zone + headerWord(views, zone, layout.ZONE_POLICIES)) >> 2;
  const numbers = views.u32.subarray(
    first,
    first + headerWord(views, zone, layout.ZONE_POLICY_COUNT),
  );
  return Array.from(numbers, (number) => steering!.policyIds[number]!);
}

export function nameHashOf(apex: Uint8Array): number {
  return nameHash(apex, 0, apex.length);
}

/** The place and digest of the segment at `ref`. */
export function placedAt(views: TableViews, ref: number): PlacedSegment {
  return {
    ref: ref as Ref,
    size: segmentLength(views, ref),
    digest: segmentDigestAt(views, ref),
  };
}

/** The fields of a zone header, read from the table. */
export interface ZoneHeader {
  readonly serial: number;
  readonly ownerCount: number;
  /** The zone has 2^shardBits shards. */
  readonly shardBits: number;
  /** The statistics counter of its answers. */
  readonly tally: number;
  readonly shardRefs: Uint32Array;
  /** DIGEST_SIZE octets per shard. */
  readonly shardDigests: Uint8Array;
  /** The SOA as negative answers have it, with its signatures. Empty if the zone has no data. */
  readonly negativeSoa: Uint8Array;
  readonly signed: boolean;
  /** Some SVCB or HTTPS record has address hints that follow steering. */
  readonly hinted: boolean;
  /** ZONE_FLAG_NSEC, ZONE_FLAG_NSEC3 or 0. */
  readonly denialFlag: number;
  /** The segments of the NSEC or NSEC3 chain, in order. */
  readonly denialRefs: Uint32Array;
  readonly denialDigests: Uint8Array;
  readonly nsec3: Nsec3Form;
  /** The numbers of its policies in the Steering segment. */
  readonly policies: Uint32Array;
  readonly apex: Uint8Array;
  /**
   * Only if Azimuth has signed it: the header of the unsigned zone, and what it was signed with.
   */
  readonly signing?: { readonly source: ZoneHeader; readonly facts: SignedFacts } | undefined;
}

/**
 * The header of the zone as its file, its primary or the store gives it, before Azimuth signs it.
 * Edits apply to this version.
 */
export const sourceOf = (header: ZoneHeader): ZoneHeader => header.signing?.source ?? header;

/**
 * What Azimuth has signed the zone with, whose header is at `zone`. Null if it has not signed it.
 */
export function factsAt(views: TableViews, zone: number): SignedFacts | null {
  if (sourceAt(views, zone) === 0) return null;
  const at = zone + SIGNING_AT + layout.SIGNING_SIZE;
  const size = views.u32[(zone + SIGNING_AT + layout.SIGNING_FACTS_SIZE) >> 2]!;
  return decodeFacts(views.u8.subarray(at, at + size));
}

/** Reads the header at `ref`. The result has only copies, so it outlives the segment. */
export function readZoneHeader(views: TableViews, ref: number): ZoneHeader {
  const head = ref + layout.SEGMENT_SIZE;
  const word = (field: number): number => views.u32[(head + field) >> 2]!;
  // A list of words at the offset `at` of the header; an offset of 0 means none.
  const list = (at: number, count: number): Uint32Array =>
    at === 0 ? new Uint32Array(0) : views.u32.slice((ref + at) >> 2, ((ref + at) >> 2) + count);
  const shardBits = views.u16[(head + layout.ZONE_SHARD_BITS) >> 1]!;
  const shardRefs = list(word(layout.ZONE_SHARDS), 2 ** shardBits);
  const denialRefs = list(word(layout.ZONE_DENIALS), word(layout.ZONE_DENIAL_COUNT));
  const flags = views.u16[(head + layout.ZONE_FLAGS) >> 1]!;
  const saltAt = ref + word(layout.ZONE_NSEC3_SALT);
  const apexAt = ref + word(layout.ZONE_APEX);
  const soaAt = word(layout.ZONE_NEGATIVE_SOA);
  const facts = factsAt(views, ref);
  return {
    ...(facts && { signing: { source: readZoneHeader(views, sourceAt(views, ref)), facts } }),
    serial: word(layout.ZONE_SERIAL),
    ownerCount: word(layout.ZONE_OWNER_COUNT),
    shardBits,
    tally: views.u16[(head + layout.ZONE_TALLY) >> 1]!,
    shardRefs,
    shardDigests: readChildDigests(views, ref, "shards", shardRefs),
    signed: (flags & ZONE_FLAG_SIGNED) !== 0,
    hinted: (flags & ZONE_FLAG_HINTS) !== 0,
    denialFlag: flags & (ZONE_FLAG_NSEC | ZONE_FLAG_NSEC3),
    denialRefs,
    denialDigests: readChildDigests(views, ref, "denials", denialRefs),
    nsec3: {
      iterations: views.u16[(head + layout.ZONE_NSEC3_ITERATIONS) >> 1]!,
      salt: views.u8.slice(saltAt, saltAt + views.u16[(head + layout.ZONE_NSEC3_SALT_SIZE) >> 1]!),
    },
    // The SOA is the last part of the segment.
    negativeSoa:
      soaAt === 0
        ? new Uint8Array(0)
        : views.u8.slice(ref + soaAt, ref + segmentLength(views, ref)),
    policies: list(word(layout.ZONE_POLICIES), word(layout.ZONE_POLICY_COUNT)),
    apex: views.u8.slice(apexAt, apexAt + views.u8[head + layout.ZONE_APEX_SIZE]!),
  };
}

/** The refs of a zone's segments below its header. */
export function segmentRefs(header: Pick<ZoneHeader, "shardRefs" | "denialRefs">): number[] {
  return [...header.shardRefs, ...header.denialRefs];
}

/**
 * A cache of the digests of large zones' segments, by the digest of their header, which covers
 * them.
 */
const recentDigests = createCache<Uint8Array>(8);
/** A zone with fewer segments is not cached. */
const RECENT_REFS_MIN = 512;

/**
 * The digests of the segments `refs` of the zone whose header is at `zone`. Each costs a read of
 * main memory, a large zone has thousands, and an edit needs them several times; so they are
 * cached. `list` names which of the zone's lists this is, for the key of the cache.
 */
function readChildDigests(
  views: TableViews,
  zone: number,
  list: string,
  refs: Uint32Array,
): Uint8Array {
  if (refs.length < RECENT_REFS_MIN) return digestsAt(views, refs);

  const key = `${list} ${digestText(segmentDigestAt(views, zone))}`;
  const digests = recentDigests.get(key) ?? digestsAt(views, refs);
  recentDigests.set(key, digests);
  return digests.slice();
}

function digestsAt(views: TableViews, refs: Uint32Array): Uint8Array {
  const words = new Uint32Array((refs.length * DIGEST_SIZE) / 4);
  for (let i = 0; i < refs.length; i += 1) {
    const from = (refs[i]! + layout.SEGMENT_DIGEST) >> 2;
    for (let k = 0; k < DIGEST_SIZE / 4; k += 1) {
      words[i * (DIGEST_SIZE / 4) + k] = views.u32[from + k]!;
    }
  }
  return new Uint8Array(words.buffer);
}
