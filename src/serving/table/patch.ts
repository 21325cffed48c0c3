// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the next table from the current one and a change. Only the segments that differ are placed
 * in the arena, in this order:
 *
 *   1 maps, steering        by digest: an equal one keeps its place
 *   2 shards of the zones   by digest, shard by shard; denial segments by digest
 *   3 zone headers          of changed zones, and of those with another access list or other policy numbers
 *   4 index shards          that hold a changed header; all if their number changes
 *   5 directory             always, unless nothing changed at all: then the revision stays, too
 *
 * A changed segment is written anew, and so is each segment above it, up to the directory (the
 * root). So readers of the old root see the old table unchanged until they report that they have
 * left it.
 *
 * Words of this file:
 *   place   To copy a segment into the arena, the allocator of table memory. Its offset is its "ref".
 *   retire  To mark a replaced segment, which is freed once all readers have left it.
 *   image   The control thread's record of the published table.
 *   pack    A buffer with several small "packed" zones, each ready to be copied as a whole.
 *   source  The unsigned form of a zone that Azimuth signs. It has a header and shards of its own.
 *   tally   The number of a zone's statistics counter; 0 for none.
 *
 * Invariants
 *   C1  All or nothing: after a fault, the arena and `image` are as before.
 *   C2  The new root's digest is a function of the state alone: the same as if the table
 *       had been built from nothing.
 *   C3  `retired` lists the segments that the old root reaches and the new one does not.
 */

import { type Fault, type FaultKey, fault } from "../../base/common/faults.ts";
import { bad, good, type Result } from "../../base/common/result.ts";
import type { Epoch, Ref } from "../../base/common/units.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { allocateExtent, type Extent, releaseExtent, retireExtent } from "./arena.ts";
import {
  buildDirectory,
  buildIndexShard,
  buildZoneHeader,
  type PlacedSegment,
  resealZoneHeader,
  type ZoneHeaderInput,
} from "./build/build-directory.ts";
import type { BuiltMap } from "./build/build-map.ts";
import type { BuiltSteering } from "./build/build-steering.ts";
import { type BuiltZone, buildEmptyZone, shardOctets } from "./build/build-zone.ts";
import type { BuiltSegment } from "./build/writer.ts";
import { DIGEST_SIZE, type Digest, equalDigests, joinDigests } from "./digest.ts";
import {
  apexAt,
  forEachChild,
  forEachPolicy,
  forEachSlot,
  SIGNING_AT,
  sourceAt,
} from "./find-zone.ts";
import {
  addHeader,
  createIndexDraft,
  depthBits,
  dropHeader,
  findDraftHeader,
  type IndexDraft,
  listChangedIndexShards,
} from "./index-draft.ts";
import { builtZoneFromTable } from "./kept-zone.ts";
import { verifySegment } from "./open/open.ts";
import { PackedZone, type ReadyZone, unpackZone } from "./packed-zone.ts";
import { segmentLength } from "./reader.ts";
import {
  apexKey,
  factsAt,
  nameHashOf,
  placedAt,
  policiesAt,
  readZoneHeader,
  segmentRefs,
  sourceOf,
  type TableImage,
  type ZoneHeader,
} from "./table-image.ts";
import { hasAccess, PUBLIC_ACCESS } from "./zone-access.ts";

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

/** A table that waits for publication. */
export interface TablePatch {
  readonly root: Ref;
  /** Digest of the root, DIGEST_SIZE octets. */
  readonly digest: Uint8Array;
  /** What was placed; empty if nothing changed. */
  readonly placed: readonly Extent[];
  /** The replaced segments. The caller passes them to `retireAll` after `publishRoot`. */
  readonly retired: readonly Extent[];
}

/** The next table while it is being built. */
interface Draft {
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

/** Aborts a change from any depth. `applyChange` catches it, so it never leaves this file. */
class Refused extends Error {
  readonly fault: Fault;
  constructor(key: FaultKey, detail: string) {
    super(detail);
    this.fault = fault(key, { file: "", line: 0, column: 0 }, detail);
  }
}

/**
 * Places the changed segments in the arena, and updates `image`. The caller publishes `root` and
 * then calls `retireAll`; until then no reader sees a change. Faults: TABLE_FULL, TABLE_REFERENCE,
 * TABLE_HASH_FLOOD, and those of open.ts, which verifies every new segment: here, or, for the
 * shards of a large zone, in the thread that built them (build-shard.ts).
 */
export function applyChange(image: TableImage, change: TableChange): Result<TablePatch> {
  const draft: Draft = {
    image,
    change,
    placed: [],
    unverified: [],
    retired: [],
    maps: image.maps,
    steering: image.steering,
    zones: createIndexDraft(image),
    confirmed: new Set(),
    room: { ref: 0, size: 0 },
  };
  try {
    return good(buildPatch(draft));
  } catch (error) {
    // All refusals end here, so one place undoes the allocations (C1).
    if (!(error instanceof Refused)) throw error;
    releaseRoom(draft);
    for (const extent of draft.placed) releaseExtent(image.arena, extent.ref, extent.size);
    return bad([error.fault]);
  }
}

/** Retires what a publication replaced, at its epoch. */
export function retireAll(image: TableImage, retired: readonly Extent[], epoch: Epoch): void {
  for (const extent of retired) retireExtent(image.arena, extent.ref, extent.size, epoch);
}

function buildPatch(draft: Draft): TablePatch {
  const { image, change } = draft;
  placeMaps(draft);
  placeSteering(draft);
  const planRows = change.planRows ?? image.planRows;
  // Each policy needs its first plan row.
  if (planRows.length !== (draft.steering?.policyRows.length ?? 0)) {
    throw new Refused("TABLE_REFERENCE", `${planRows.length} runs of plan rows`);
  }

  placeZones(draft);
  const index = placeIndex(draft);
  if (isUnchanged(draft, planRows)) {
    const { ref, digest } = image.directory!;
    return { root: ref, digest, placed: [], retired: [] };
  }

  const built = buildDirectory(
    {
      revision: change.revision,
      zoneCount: draft.zones.zoneCount,
      apexDepths: depthBits(draft.zones),
      indexBits: Math.log2(index.length),
      indexShards: index,
      maps: draft.maps,
      steering: draft.steering,
      planRows,
    },
    change.digest,
  );
  const directory = placeSegment(draft, built);
  if (image.directory !== null) draft.retired.push(image.directory);
  verifyNewSegments(draft);

  // Nothing can fail from here on, so `image` may change (C1).
  image.maps = draft.maps;
  image.steering = draft.steering;
  image.index = index;
  image.depths = draft.zones.depths;
  image.zoneCount = draft.zones.zoneCount;
  image.planRows = planRows;
  image.revision = change.revision;
  image.directory = directory;
  return {
    root: directory.ref,
    digest: directory.digest,
    placed: draft.placed,
    retired: draft.retired,
  };
}

/** Removes, adds and replaces zones, and rebuilds the headers whose access list or policy numbers change. */
function placeZones(draft: Draft): void {
  const { image, change } = draft;
  for (const apex of change.remove ?? []) removeZone(draft, apex);

  // A packed zone is copied as it is, unless it is private: its header has no room for a list of
  // clients. Then it is unpacked and placed like any other.
  const isCopied = (zone: ReadyZone): zone is PackedZone =>
    zone instanceof PackedZone && wantedAccess(draft, apexAt(zone.pack, zone.at)).length === 0;
  const others: ReadyZone[] = [];
  for (const zone of change.put ?? []) {
    if (isCopied(zone)) putPacked(draft, zone);
    else others.push(zone);
  }
  releaseRoom(draft);
  for (const zone of others) putZone(draft, unpackZone(zone));

  for (const apex of change.hold ?? []) {
    if (findDraftHeader(draft.zones, apex) === 0)
      putZone(draft, buildEmptyZone(apex, change.digest));
  }
  for (const { apex, list } of change.access?.values() ?? []) changeAccess(draft, apex, list);
  // The lists are compared by identity: `placeSteering` keeps the old one if it is equal.
  if (draft.steering?.policyIds !== image.steering?.policyIds) renumberPolicies(draft);
}

/** Whether the new table equals the published one in everything but the revision. */
function isUnchanged(draft: Draft, planRows: readonly number[]): boolean {
  const { image, placed, retired } = draft;
  if (image.directory === null || placed.length > 0 || retired.length > 0) return false;
  return sameElements(planRows, image.planRows);
}

/** Copies a segment into the arena. `verified`: open.ts has already checked it. */
function placeSegment(draft: Draft, segment: BuiltSegment, verified = false): PlacedSegment {
  const size = segment.octets.length;
  const ref = allocateOrRefuse(draft, size);
  draft.image.views.u8.set(segment.octets, ref);
  const placed = { ref, size, digest: segment.digest };
  draft.placed.push(placed);
  if (!verified) draft.unverified.push(placed);
  return placed;
}

function allocateOrRefuse({ image }: Draft, size: number): Ref {
  const ref = allocateExtent(image.arena, size);
  if (ref === null)
    throw new Refused(
      "TABLE_FULL",
      `table memory has no free block of ${size} bytes (see node.limits.tableMiB)`,
    );
  return ref;
}

/**
 * Returns the offset of `size` octets for a packed zone. They come from `draft.room`. If that is
 * too small, it is replaced by `packSize` octets, enough for the rest of the pack. If the arena has
 * no such gap, this zone gets an allocation of its own.
 */
function takeRoom(draft: Draft, size: number, packSize: number): number {
  const { room } = draft;
  if (room.size < size) {
    releaseRoom(draft);
    const ref = allocateExtent(draft.image.arena, packSize);
    if (ref === null) return allocateOrRefuse(draft, size);
    [room.ref, room.size] = [ref, packSize];
  }
  room.ref += size;
  room.size -= size;
  return room.ref - size;
}

function releaseRoom({ image, room }: Draft): void {
  if (room.size > 0) releaseExtent(image.arena, room.ref as Ref, room.size);
  room.size = 0;
}

/**
 * Verifies the new segments, so that a fault of our own builders is found before a reader meets it.
 */
function verifyNewSegments(draft: Draft): void {
  for (const extent of draft.unverified) {
    const problem = verifySegment(draft.image.views, extent.ref);
    if (problem !== null) throw new Refused(problem.key, problem.detail);
  }
}

function placeMaps(draft: Draft): void {
  const { image, change } = draft;
  if (change.maps === undefined) return;

  // The published maps. Those that stay are deleted from here, and the rest is retired.
  const unmatched = new Map(image.maps.map((map) => [map.id, map]));
  const sorted = [...change.maps].sort((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0));
  draft.maps = sorted.map((built) => {
    const old = unmatched.get(built.id) ?? null;
    if (old !== null && sameDigest(old, built)) {
      unmatched.delete(built.id);
      return old;
    }
    if (built.octets.length === 0)
      throw new Refused("TABLE_REFERENCE", `the map ${built.id} is not in the table`);
    return { ...placeSegment(draft, built), id: built.id, regionCount: built.regionCount };
  });
  draft.retired.push(...unmatched.values());
}

function placeSteering(draft: Draft): void {
  const { image, change } = draft;
  if (change.steering === undefined) return;
  if (change.steering !== null && sameDigest(image.steering, change.steering)) return;
  if (image.steering !== null) draft.retired.push(image.steering);
  if (change.steering === null) {
    draft.steering = null;
    return;
  }

  const { policyIndex, policyRows } = change.steering;
  const ids = [...policyIndex.keys()];
  const before = image.steering?.policyIds;
  // An equal list keeps its identity, which shows that no zone needs new policy numbers.
  const policyIds = before !== undefined && sameElements(before, ids) ? before : ids;
  draft.steering = { ...placeSegment(draft, change.steering), policyIndex, policyIds, policyRows };
}

function u32At(octets: Uint8Array, at: number): number {
  return new DataView(octets.buffer, octets.byteOffset + at, 4).getUint32(0, true);
}

/** Index in `u16` of the tally of the header at `zone`. */
const tallyAt = (zone: number): number => (zone + layout.SEGMENT_SIZE + layout.ZONE_TALLY) >> 1;

function removeZone(draft: Draft, apex: Uint8Array): void {
  const hash = nameHashOf(apex);
  const zone = findDraftHeader(draft.zones, apex, hash);
  if (zone === 0) return;
  const tally = draft.image.views.u16[tallyAt(zone)]!;
  if (tally !== 0) draft.change.tallies?.leave(tally);
  dropZone(draft, zone, hash);
}

/**
 * Retires the header at `zone` and all its segments. Unlike `removeZone`, it does not free the
 * zone's counter.
 */
function dropZone(draft: Draft, zone: number, hash: number): void {
  const { views } = draft.image;
  forEachChild(views, zone, (word) => retireSegment(draft, views.u32[word]!));
  retireSegment(draft, zone);
  dropHeader(draft.zones, zone, hash);
}

/**
 * Copies a packed zone into the arena. It is [at, end) of its pack, and begins with its header. It
 * is small, so it is replaced as a whole.
 */
function putPacked(draft: Draft, { pack, at, end }: PackedZone): void {
  const { views } = draft.image;
  const apex = apexAt(pack, at);
  const hash = nameHashOf(apex);
  const old = findDraftHeader(draft.zones, apex, hash);
  // A zone keeps its counter. A new zone, or one that has none, asks for one.
  const tally = (old && views.u16[tallyAt(old)]) || (draft.change.tallies?.take(apex) ?? 0);

  if (old !== 0) {
    const digestOffset = layout.SEGMENT_DIGEST;
    const isSame = equalDigests(views.u8, old + digestOffset, pack.u8, at + digestOffset);
    if (isSame && views.u16[tallyAt(old)] === tally) return;
    dropZone(draft, old, hash);
  }

  const zone = takeRoom(draft, end - at, pack.u8.length - at);
  views.u8.set(pack.u8.subarray(at, end), zone);
  views.u16[tallyAt(zone)] = tally;
  draft.placed.push(extentAt(draft, zone));
  // The refs in the header count from the start of the pack, and are moved to the new place.
  forEachChild(views, zone, (word) => {
    views.u32[word]! += zone - at;
    draft.placed.push(extentAt(draft, views.u32[word]!));
  });

  addHeader(draft.zones, zone, hash);
}

/**
 * Places a zone, new or instead of the published one, and keeps the segments that are unchanged.
 * The published and the new zone may each be signed by Azimuth, and then have two sets of segments.
 */
function putZone(draft: Draft, zone: BuiltZone): void {
  const { views } = draft.image;
  const hash = nameHashOf(zone.apex);
  const oldRef = findDraftHeader(draft.zones, zone.apex, hash);
  const old = oldRef === 0 ? null : readZoneHeader(views, oldRef);
  const tally = old?.tally || (draft.change.tallies?.take(zone.apex) ?? 0);
  // `oldSource` is the header of the published zone's source, or 0 if it has none.
  const oldSource = old === null ? 0 : sourceAt(views, oldRef);

  // The unsigned set comes first. It is the source of a signed zone, and otherwise the zone itself.
  // That holds for the old zone too, so equal shards stay when signing begins or ends.
  const unsigned = placeParts(draft, zone.signing?.source ?? zone, old && sourceOf(old));
  const oldSigned = oldSource === 0 ? null : old;
  let input: ZoneHeaderInput = { ...unsigned, tally };
  // Then the signed set. If signing has ended, the old signed set and the source's header are
  // retired.
  if (zone.signing !== undefined) {
    const source = placeSource(draft, unsigned, oldSource);
    const signedFrom = { source, facts: zone.signing.facts };
    input = { ...placeParts(draft, zone, oldSigned), tally, signedFrom };
  } else if (oldSigned !== null) {
    for (const ref of [...segmentRefs(oldSigned), oldSource]) retireSegment(draft, ref);
  }

  const built = buildZoneHeader(
    { ...input, access: wantedAccess(draft, zone.apex) },
    draft.change.digest,
  );
  const isSame =
    old?.tally === tally && equalDigests(views.u8, oldRef + layout.SEGMENT_DIGEST, built.digest, 0);
  // An equal header is kept. Its policy numbers are then right for the new steering already, so
  // `renumberPolicies` must leave it alone.
  if (isSame) draft.confirmed.add(oldRef);
  else replaceHeader(draft, oldRef, built, hash);
}

/** The list of clients that may query the zone after the change; empty for a public zone. */
function wantedAccess({ change: { access } }: Draft, apex: Uint8Array): Uint8Array {
  return (access?.size && access.get(apexKey(apex))?.list) || PUBLIC_ACCESS;
}

/**
 * Changes the access list of a zone by replacing only its header. Zones that this change has put
 * already have theirs.
 */
function changeAccess(draft: Draft, apex: Uint8Array, list: Uint8Array): void {
  const { image } = draft;
  const zone = findDraftHeader(draft.zones, apex);
  if (zone === 0 || hasAccess(image.views, zone, list)) return;

  // The zone is read back without the octets of its segments, so `putZone` keeps them all.
  const readBuiltZone = (headerRef: number): BuiltZone => {
    const header = readZoneHeader(image.views, headerRef);
    return builtZoneFromTable({
      views: image.views,
      header,
      policies: policiesAt(image, headerRef),
    });
  };
  // What the zone was signed with, if Azimuth has signed it.
  const facts = factsAt(image.views, zone);
  const signing = facts && { source: readBuiltZone(sourceAt(image.views, zone)), facts };
  putZone(draft, { ...readBuiltZone(zone), ...(signing && { signing }) });
}

/**
 * Places the shards and denial segments that `old` does not have, and retires those that only it
 * has. Returns the fields for the zone's header.
 */
function placeParts(draft: Draft, zone: BuiltZone, old: ZoneHeader | null): ZoneHeaderInput {
  return {
    ...zone,
    tally: 0,
    shardRefs: placeShards(draft, zone, old),
    shardDigests: zone.shards.digests,
    denialFlag: zone.denial.flag,
    denialRefs: placeDenials(draft, zone, old),
    denialDigests: joinDigests(zone.denial.segments.map((segment) => segment.digest)),
    nsec3: zone.denial,
    policies: lookUpPolicyNumbers(draft, zone.apex, zone.policies),
  };
}

function placeShards(draft: Draft, zone: BuiltZone, old: ZoneHeader | null): Uint32Array {
  const { shards } = zone;
  // Shards can be compared one by one only if their number is the same.
  const isComparable = old !== null && old.shardBits === zone.shardBits;
  const shardRefs = new Uint32Array(2 ** zone.shardBits);
  for (let i = 0; i < shardRefs.length; i += 1) {
    const digestOffset = i * DIGEST_SIZE;
    if (
      isComparable &&
      equalDigests(old.shardDigests, digestOffset, shards.digests, digestOffset)
    ) {
      shardRefs[i] = old.shardRefs[i]!;
      continue;
    }

    const octets = shardOctets(shards, i);
    // The builder has left the shard out, since it equalled the published one. That has changed
    // since.
    if (octets.length === 0) {
      const name = nameToText(zone.apex);
      throw new Refused("TABLE_REFERENCE", `shard ${i} of ${name} was built upon another table`);
    }
    const digest = shards.digests.slice(digestOffset, digestOffset + DIGEST_SIZE);
    const hasRightLength = octets.length === u32At(octets, layout.SEGMENT_LENGTH);
    shardRefs[i] = placeSegment(draft, { octets, digest }, shards.verified && hasRightLength).ref;
    if (isComparable) retireSegment(draft, old.shardRefs[i]!);
  }

  if (old !== null && !isComparable) for (const ref of old.shardRefs) retireSegment(draft, ref);
  return shardRefs;
}

/** Places the header of the source of a signed zone. `before` is the published one, or 0. */
function placeSource(draft: Draft, input: ZoneHeaderInput, before: number): PlacedSegment {
  const built = buildZoneHeader(input, draft.change.digest);
  const old = before === 0 ? null : placedAt(draft.image.views, before);
  if (old !== null && sameDigest(old, built)) return old;
  if (old !== null) retireSegment(draft, before);
  return placeSegment(draft, built);
}

/** `before` is 0 for a new zone. */
function replaceHeader(draft: Draft, before: number, built: BuiltSegment, hash: number): void {
  if (before !== 0) {
    retireSegment(draft, before);
    dropHeader(draft.zones, before, hash);
  }
  addHeader(draft.zones, placeSegment(draft, built).ref, hash);
}

/**
 * Places the denial segments of a zone. Unchanged ones are found by their digest at any index,
 * since an edit may add a segment and shift all that follow.
 */
function placeDenials(draft: Draft, zone: BuiltZone, old: ZoneHeader | null): Uint32Array {
  const { segments } = zone.denial;
  const oldRefs = old?.denialRefs ?? new Uint32Array(0);
  // Counted from the end, new segment `i` corresponds to old segment `i + shift`.
  const shift = oldRefs.length - segments.length;
  const equalsOld = (i: number, oldIndex: number): boolean =>
    equalDigests(old!.denialDigests, oldIndex * DIGEST_SIZE, segments[i]!.digest, 0);

  // The equal segments at the start and at the end need no search. What remains is [from, to) of
  // the new list, and [from, to + shift) of the old one.
  let [from, to] = [0, segments.length];
  while (from < Math.min(to, oldRefs.length) && equalsOld(from, from)) from += 1;
  while (from < Math.min(to, to + shift) && equalsOld(to - 1, to - 1 + shift)) to -= 1;

  // The remaining old segments by digest. Those that no new segment takes are retired.
  const unmatched = new Map<string, number>();
  for (let i = from; i < to + shift; i += 1) {
    unmatched.set(digestKey(old!.denialDigests, i * DIGEST_SIZE), oldRefs[i]!);
  }

  const refs = segments.map((segment, i) => {
    // A segment of the equal start or end keeps its place. Any other is looked up by its digest, or
    // placed.
    if (i < from || i >= to) return oldRefs[i < from ? i : i + shift]!;
    const key = digestKey(segment.digest, 0);
    const ref = unmatched.get(key);
    if (ref === undefined && segment.octets.length === 0) {
      const name = nameToText(zone.apex);
      throw new Refused("TABLE_REFERENCE", `the chain of ${name} was built upon another table`);
    }
    if (ref === undefined) return placeSegment(draft, segment).ref;
    unmatched.delete(key);
    return ref;
  });

  for (const ref of unmatched.values()) retireSegment(draft, ref);
  return Uint32Array.from(refs);
}

function digestKey(digests: Uint8Array, at: number): string {
  return Reflect.apply(String.fromCharCode, null, digests.subarray(at, at + DIGEST_SIZE));
}

function retireSegment(draft: Draft, ref: number): void {
  draft.retired.push(extentAt(draft, ref));
}

function extentAt({ image }: Draft, ref: number): Extent {
  return { ref: ref as Ref, size: segmentLength(image.views, ref) };
}

function lookUpPolicyNumbers(draft: Draft, apex: Uint8Array, ids: readonly string[]): number[] {
  return ids.map((id) => {
    const number = draft.steering?.policyIndex.get(id);
    if (number !== undefined) return number;
    throw new Refused("TABLE_REFERENCE", `${nameToText(apex)} refers to the policy ${id}`);
  });
}

/**
 * Replaces the headers of unchanged zones whose policies have other numbers in the new Steering
 * segment.
 */
function renumberPolicies(draft: Draft): void {
  const { image, steering } = draft;
  const { views } = image;
  // The new number of each policy, by its old number; −1 if it is gone.
  const newNumbers =
    image.steering?.policyIds.map((id) => steering?.policyIndex.get(id) ?? -1) ?? [];
  if (newNumbers.every((number, i) => number === i)) return;

  const visit = (zone: number, hash: number): void => {
    if (draft.zones.dropped.has(zone) || draft.confirmed.has(zone)) return;
    let isRenumbered = false;
    forEachPolicy(views, zone, (word) => {
      const number = newNumbers[views.u32[word]!]!;
      // The policy is gone. This call throws a refusal that names it.
      if (number < 0) lookUpPolicyNumbers(draft, apexAt(views, zone), policiesAt(image, zone));
      isRenumbered ||= number !== views.u32[word];
    });

    if (!isRenumbered) return;
    dropHeader(draft.zones, zone, hash);
    addHeader(draft.zones, placeRenumbered(draft, zone, newNumbers), hash);
  };
  for (const { ref } of image.index) forEachSlot(views, ref, visit);
}

/**
 * Copies the header at `old` within the arena, and gives the copy the new policy numbers. Its
 * source is treated alike. This is faster than building headers, which matters since one new policy
 * may renumber those of all zones. `numbers` maps old numbers to new ones.
 */
function placeRenumbered(draft: Draft, old: number, numbers: readonly number[]): number {
  const { views } = draft.image;
  const size = segmentLength(views, old);
  const zone = allocateOrRefuse(draft, size);
  draft.placed.push({ ref: zone, size });
  retireSegment(draft, old);
  views.u8.copyWithin(zone, old, old + size);

  forEachPolicy(views, zone, (word) => {
    views.u32[word] = numbers[views.u32[word]!]!;
  });

  const source = sourceAt(views, old);
  if (source !== 0) {
    const word = (zone + SIGNING_AT + layout.SIGNING_SOURCE) >> 2;
    views.u32[word] = placeRenumbered(draft, source, numbers);
  }
  resealZoneHeader(views, zone, draft.change.digest);
  return zone;
}

function placeIndex(draft: Draft): readonly PlacedSegment[] {
  const { index, views } = draft.image;
  // An unchanged index shard is undefined in this list. If the number of shards changes, all are
  // replaced.
  const shards = listChangedIndexShards(draft.zones);
  for (const [i, old] of index.entries()) {
    if (shards.length !== index.length || shards[i] !== undefined) draft.retired.push(old);
  }
  return shards.map((zones, i) => {
    if (zones === undefined) return index[i]!;
    const built = buildIndexShard(views, zones, draft.change.digest);
    if (built === null) throw new Refused("TABLE_HASH_FLOOD", "among the apexes of the zones");
    return placeSegment(draft, built);
  });
}

function sameDigest(a: PlacedSegment | null, b: BuiltSegment): boolean {
  return a !== null && equalDigests(a.digest, 0, b.digest, 0);
}

function sameElements<T>(a: ArrayLike<T>, b: ArrayLike<T>): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i += 1) if (a[i] !== b[i]) return false;
  return true;
}
