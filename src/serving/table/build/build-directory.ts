// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the inner segments of the table's tree: the directory (its root), the index shards (hash
 * tables of zones) and the zone headers. They refer to other segments by "absolute refs", which are
 * offsets in the table's memory (the arena). So the control thread builds them, after their
 * children have been placed. They are small enough for that.
 *
 * Invariants
 *   I1  A digest covers the children's digests and not their refs (layout/table.ts T1), so two
 *       processes that place segments differently agree.
 *   I2  A zone is in the index shard given by the top indexBits bits of its apex's mixed hash. The
 *       number of index shards depends only on the number of zones.
 */

import { mixHash } from "../../../base/common/hash.ts";
import { scratchOctets } from "../../../base/common/slab.ts";
import type { Ref } from "../../../base/common/units.ts";
import {
  SEGMENT_KIND_DIRECTORY,
  SEGMENT_KIND_INDEX_SHARD,
  SEGMENT_KIND_ZONE,
  TABLE_FINGERPRINT,
  ZONE_FLAG_EXPIRED,
  ZONE_FLAG_HINTS,
  ZONE_FLAG_PRIVATE,
  ZONE_FLAG_SIGNED,
  ZONE_FLAG_SOURCE,
} from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { labelCount } from "../../../dns/protocol/names.ts";
import {
  DIGEST_SIZE,
  type Digest,
  innerDigest,
  joinDigests,
  type WordRun,
  ZONE_TALLY_RUN,
} from "../digest.ts";
import { apexAt, forEachChild } from "../find-zone.ts";
import { segmentLength, type TableViews } from "../reader.ts";
import { encodeFacts, type SignedFacts } from "../signed-facts.ts";
import { placeEntries, sortByHash } from "../slots.ts";
import { PUBLIC_ACCESS } from "../zone-access.ts";
import {
  align,
  type BuiltSegment,
  beginSegment,
  createWriter,
  endSegment,
  put8,
  put16,
  put32,
  putOctets,
  putWords,
  skip,
  type Writer,
  writerOver,
} from "./writer.ts";

/** A segment that has been written into the arena. */
export interface PlacedSegment {
  readonly ref: Ref;
  readonly size: number;
  readonly digest: Uint8Array;
}

/** Parameters of the NSEC3 chain; 0 and empty for other zones. */
export interface Nsec3Form {
  readonly iterations: number;
  readonly salt: Uint8Array;
}

/** What a zone header is made of. */
export interface ZoneHeaderInput {
  readonly apex: Uint8Array;
  readonly serial: number;
  readonly ownerCount: number;
  /** The zone has 2^shardBits shards. */
  readonly shardBits: number;
  /** The statistics counter of its answers; 0 is shared by all zones without their own. */
  readonly tally: number;
  /** Absolute refs of the shards, in order, and their concatenated digests. */
  readonly shardRefs: ArrayLike<number>;
  readonly shardDigests: Uint8Array;
  /**
   * The SOA RRset for negative answers, followed by its signatures if `signed`; empty for a zone
   * without data.
   */
  readonly negativeSoa: Uint8Array;
  /** The SOA has signatures. */
  readonly signed: boolean;
  /**
   * Some SVCB or HTTPS RRset has address hints that are filled in for each answer (layout/table.ts
   * T6).
   */
  readonly hinted: boolean;
  /**
   * ZONE_FLAG_NSEC, ZONE_FLAG_NSEC3 or 0. The refs and digests of the denial segments follow, in
   * the order of their keys.
   */
  readonly denialFlag: number;
  readonly denialRefs: ArrayLike<number>;
  readonly denialDigests: Uint8Array;
  readonly nsec3: Nsec3Form;
  /** Indices into Steering.policies, in the zone's own order. */
  readonly policies: readonly number[];
  /**
   * Which clients may query a private zone, from `encodeAccess`; missing or empty for a public
   * zone.
   */
  readonly access?: Uint8Array;
  /**
   * Set if Azimuth has signed the zone: the header of the unsigned zone (its "source"), and what it
   * was signed with.
   */
  readonly signedFrom?: { readonly source: PlacedSegment; readonly facts: SignedFacts } | undefined;
}

/** Builds a Zone segment. */
export function buildZoneHeader(input: ZoneHeaderInput, digest: Digest): BuiltSegment {
  const { access = PUBLIC_ACCESS } = input;
  const estimatedSize = 512 + input.shardRefs.length * 4 + input.negativeSoa.length + access.length;
  const w = writerOver(scratchOctets(estimatedSize));
  const start = beginSegment(w, SEGMENT_KIND_ZONE, layout.ZONE_SIZE);
  const head = start + layout.SEGMENT_SIZE;
  put32(w, head + layout.ZONE_SERIAL, input.serial);
  put32(w, head + layout.ZONE_OWNER_COUNT, input.ownerCount);
  put16(w, head + layout.ZONE_SHARD_BITS, input.shardBits);
  put16(w, head + layout.ZONE_TALLY, input.tally);

  const { signedFrom } = input;
  // The position of the ref to the unsigned zone's header, if there is one.
  const sourceRefRuns = signedFrom === undefined ? [] : [putSigning(w, signedFrom)];
  const shards = putWords(w, input.shardRefs);
  put32(w, head + layout.ZONE_SHARDS, shards);
  put32(w, head + layout.ZONE_POLICY_COUNT, input.policies.length);
  if (input.policies.length > 0) {
    put32(w, head + layout.ZONE_POLICIES, putWords(w, input.policies));
  }

  put8(w, head + layout.ZONE_APEX_SIZE, input.apex.length);
  put8(w, head + layout.ZONE_APEX_LABELS, labelCount(input.apex));
  put32(w, head + layout.ZONE_APEX, putOctets(w, input.apex));
  align(w, 4);
  putOctets(w, access);
  const privateFlag = access.length === 0 ? 0 : ZONE_FLAG_PRIVATE;

  // The digest leaves out these words, which differ from process to process (I1). A run is `count`
  // words, the first at `at`, `step` octets apart.
  const masked: WordRun[] = [
    { at: shards, count: input.shardRefs.length, step: 4 },
    ZONE_TALLY_RUN,
    ...sourceRefRuns,
  ];
  if (input.denialRefs.length > 0) masked.push(putDenial(w, head, input));
  // A zone without a SOA has no data, and is marked as expired.
  if (input.negativeSoa.length > 0) {
    const signedFlag = input.signed ? ZONE_FLAG_SIGNED : 0;
    const hintsFlag = input.hinted ? ZONE_FLAG_HINTS : 0;
    const sourceFlag = signedFrom === undefined ? 0 : ZONE_FLAG_SOURCE;
    put16(
      w,
      head + layout.ZONE_FLAGS,
      signedFlag | hintsFlag | sourceFlag | privateFlag | input.denialFlag,
    );
    put32(w, head + layout.ZONE_NEGATIVE_SOA, putOctets(w, input.negativeSoa));
  } else {
    put16(w, head + layout.ZONE_FLAGS, ZONE_FLAG_EXPIRED | privateFlag);
  }
  endSegment(w, start);

  const children = [input.shardDigests, input.denialDigests];
  if (signedFrom !== undefined) children.push(signedFrom.source.digest);
  return sealInner(w, masked, joinDigests(children), digest);
}

/**
 * Recomputes the digest of a header that was changed in place, as `buildZoneHeader` would. `zone`
 * is the offset of the header in `views`.
 */
export function resealZoneHeader(views: TableViews, zone: number, digest: Digest): void {
  const { u8, u32 } = views;
  const size = segmentLength(views, zone);
  // The words of the header that hold refs of its children, as indices into `u32`.
  const refWords: number[] = [];
  forEachChild(views, zone, (word) => {
    // `forEachChild` also visits the children of the unsigned zone. Their refs are in that zone's
    // own header, outside this segment.
    if (word * 4 >= zone && word * 4 < zone + size) refWords.push(word);
  });

  // The input of the digest: the header with its own digest, its statistics counter (the "tally")
  // and its refs zeroed, followed by the digest of each child.
  const input = scratchOctets(size + refWords.length * DIGEST_SIZE);
  input.set(u8.subarray(zone, zone + size));
  input.fill(0, layout.SEGMENT_DIGEST, layout.SEGMENT_DIGEST + DIGEST_SIZE);
  input.fill(0, ZONE_TALLY_RUN.at, ZONE_TALLY_RUN.at + ZONE_TALLY_RUN.step);
  refWords.forEach((word, i) => {
    input.fill(0, word * 4 - zone, word * 4 - zone + 4);
    const from = u32[word]! + layout.SEGMENT_DIGEST;
    for (let k = 0; k < DIGEST_SIZE; k += 1) input[size + i * DIGEST_SIZE + k] = u8[from + k]!;
  });

  const value = digest(input);
  for (let k = 0; k < DIGEST_SIZE; k += 1) u8[zone + layout.SEGMENT_DIGEST + k] = value[k]!;
}

/**
 * Writes the Signing part of a header: the ref of the unsigned zone, and what it was signed with.
 * Returns the position of that ref, which the digest must leave out.
 */
function putSigning(w: Writer, signedFrom: NonNullable<ZoneHeaderInput["signedFrom"]>): WordRun {
  const facts = encodeFacts(signedFrom.facts);
  const signing = skip(w, layout.SIGNING_SIZE);
  put32(w, signing + layout.SIGNING_SOURCE, signedFrom.source.ref);
  put32(w, signing + layout.SIGNING_FACTS_SIZE, facts.length);
  putOctets(w, facts);
  align(w, 4);
  return { at: signing + layout.SIGNING_SOURCE, count: 1, step: 4 };
}

/** Writes the denial fields of a header. Returns the position of their absolute refs. */
function putDenial(w: Writer, head: number, input: ZoneHeaderInput): WordRun {
  const { denialRefs, nsec3 } = input;
  const list = putWords(w, denialRefs);
  put32(w, head + layout.ZONE_DENIAL_COUNT, denialRefs.length);
  put32(w, head + layout.ZONE_DENIALS, list);
  put16(w, head + layout.ZONE_NSEC3_ITERATIONS, nsec3.iterations);
  put16(w, head + layout.ZONE_NSEC3_SALT_SIZE, nsec3.salt.length);
  if (nsec3.salt.length > 0) put32(w, head + layout.ZONE_NSEC3_SALT, putOctets(w, nsec3.salt));
  align(w, 4);
  return { at: list, count: denialRefs.length, step: 4 };
}

/** The zones of one index shard: the hash of each apex, and the ref of each header. */
export interface IndexZones {
  readonly hashes: number[];
  readonly headers: number[];
}

/**
 * Builds an IndexShard of zones in `views`. Returns null if so many hashes collide that a search
 * would read more than PROBE_MAX slots.
 */
export function buildIndexShard(
  views: TableViews,
  { hashes, headers }: IndexZones,
  digest: Digest,
): BuiltSegment | null {
  const count = headers.length;
  // `mixHash` spreads the bits of a hash. The mixed hash chooses the slot, but the slot stores the
  // unmixed one. `order` lists the zones by mixed hash, and `sortedHashes` has their mixed hashes
  // in that order.
  const mixed = new Uint32Array(hashes.map(mixHash));
  const { order, mixed: sortedHashes } = sortByHash(mixed, count);
  // Equal hashes are ordered by apex, so that the result does not depend on the order of input.
  if (sortedHashes.some((hash, i) => hash === sortedHashes[i + 1])) {
    const apexOf = (i: number): Uint8Array => apexAt(views, headers[i]!);
    order.sort((a, b) => mixed[a]! - mixed[b]! || compareApexes(apexOf(a), apexOf(b)));
  }

  const placement = placeEntries(sortedHashes, 0, count);
  if (placement === null) return null;
  const { slotCount, probeMax, entries } = placement;

  const w = createWriter(64 + slotCount * layout.SLOT_SIZE);
  const start = beginSegment(w, SEGMENT_KIND_INDEX_SHARD, layout.INDEX_SHARD_SIZE);
  const head = start + layout.SEGMENT_SIZE;
  put32(w, head + layout.INDEX_SHARD_SLOT_COUNT, slotCount);
  put32(w, head + layout.INDEX_SHARD_PROBE_MAX, probeMax);
  const slots = skip(w, slotCount * layout.SLOT_SIZE);

  // The digests of the zone headers, in the order of their slots.
  const childDigests = new Uint32Array((count * DIGEST_SIZE) / 4);
  for (let slot = 0, word = 0; slot < slotCount; slot += 1) {
    // An entry is an index into `order`, or negative for a free slot.
    if (entries[slot]! < 0) continue;
    const zone = order[entries[slot]!]!;
    const slotAt = slots + slot * layout.SLOT_SIZE;
    put32(w, slotAt + layout.SLOT_HASH, hashes[zone]!);
    put32(w, slotAt + layout.SLOT_TARGET, headers[zone]!);
    const from = (headers[zone]! + layout.SEGMENT_DIGEST) >> 2;
    for (let i = 0; i < DIGEST_SIZE / 4; i += 1) childDigests[word++] = views.u32[from + i]!;
  }
  endSegment(w, start);

  const masked = [{ at: slots + layout.SLOT_TARGET, count: slotCount, step: layout.SLOT_SIZE }];
  return sealInner(w, masked, new Uint8Array(childDigests.buffer), digest);
}

/** Entries with an equal hash are ordered by their octets. */
function compareApexes(a: Uint8Array, b: Uint8Array): number {
  const size = Math.min(a.length, b.length);
  for (let i = 0; i < size; i += 1) if (a[i] !== b[i]) return a[i]! - b[i]!;
  return a.length - b.length;
}

/** What a directory is made of. */
export interface DirectoryInput {
  readonly revision: number;
  readonly zoneCount: number;
  /** Four words with one bit for each number of labels. Bit n is set if some apex has n labels. */
  readonly apexDepths: ArrayLike<number>;
  /** There are 2^indexBits index shards. */
  readonly indexBits: number;
  readonly indexShards: readonly PlacedSegment[];
  /** Sorted by id. */
  readonly maps: readonly PlacedSegment[];
  readonly steering: PlacedSegment | null;
  /**
   * For each policy, in the order of Steering.policies: where its plans are in plan memory
   * (`planRows` of layout/table.ts).
   */
  readonly planRows: ArrayLike<number>;
}

/** Builds the Directory. */
export function buildDirectory(input: DirectoryInput, digest: Digest): BuiltSegment {
  const { indexShards, maps, steering, planRows } = input;
  const w = createWriter(256 + 4 * (indexShards.length + maps.length + planRows.length));
  const start = beginSegment(w, SEGMENT_KIND_DIRECTORY, layout.DIRECTORY_SIZE);
  const head = start + layout.SEGMENT_SIZE;
  put32(w, head + layout.DIRECTORY_FINGERPRINT, TABLE_FINGERPRINT);
  put32(w, head + layout.DIRECTORY_REVISION_LOW, input.revision >>> 0);
  put32(w, head + layout.DIRECTORY_REVISION_HIGH, Math.floor(input.revision / 2 ** 32));
  put32(w, head + layout.DIRECTORY_ZONE_COUNT, input.zoneCount);
  for (let i = 0; i < 4; i += 1) {
    put32(w, head + layout.DIRECTORY_APEX_DEPTHS0 + i * 4, input.apexDepths[i]!);
  }
  put32(w, head + layout.DIRECTORY_INDEX_BITS, input.indexBits);

  const shardList = putWords(
    w,
    indexShards.map((shard) => shard.ref),
  );
  put32(w, head + layout.DIRECTORY_INDEX_SHARDS, shardList);
  // The digest leaves out the revision, all refs and the plan rows.
  const masked: WordRun[] = [
    { at: head + layout.DIRECTORY_REVISION_LOW, count: 2, step: 4 },
    { at: shardList, count: indexShards.length, step: 4 },
  ];

  put32(w, head + layout.DIRECTORY_MAP_COUNT, maps.length);
  if (maps.length > 0) {
    const list = putWords(
      w,
      Uint32Array.from(maps, (map) => map.ref),
    );
    put32(w, head + layout.DIRECTORY_MAPS, list);
    masked.push({ at: list, count: maps.length, step: 4 });
  }
  if (steering !== null) {
    put32(w, head + layout.DIRECTORY_STEERING, steering.ref);
    masked.push({ at: head + layout.DIRECTORY_STEERING, count: 1, step: 4 });
  }

  put32(w, head + layout.DIRECTORY_POLICY_COUNT, planRows.length);
  if (planRows.length > 0) {
    const list = putWords(w, planRows);
    put32(w, head + layout.DIRECTORY_PLAN_ROWS, list);
    masked.push({ at: list, count: planRows.length, step: 4 });
  }

  endSegment(w, start);
  const children = [...indexShards, ...maps, ...(steering === null ? [] : [steering])];
  return sealInner(w, masked, joinDigests(children.map((child) => child.digest)), digest);
}

/**
 * Finishes an inner segment: computes its digest, and stores it in the segment. The `masked` words
 * count as zeros, and `children`, the joined digests of its children, are appended.
 */
function sealInner(
  w: Writer,
  masked: readonly WordRun[],
  children: Uint8Array,
  digest: Digest,
): BuiltSegment {
  const octets = w.octets.slice(0, w.at);
  const value = innerDigest(octets, masked, children, digest);
  octets.set(value, layout.SEGMENT_DIGEST);
  return { octets, digest: value };
}
