// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the next table from the current one: places only the segments that differ.
 *
 *   1 maps, steering        by digest: an equal one keeps its place
 *   2 shards of the zones   by digest, shard by shard; denial segments by digest
 *   3 zone headers          of changed zones, and of those with other clients or other numbers of policies
 *   4 index shards          that hold a changed header; all if their number changes
 *   5 directory             always, unless nothing changed at all: then the revision stays, too
 *
 * It copies paths and does not patch in place: readers of the old root see the old table unchanged
 * until they report that they have left it.
 *
 * Invariants
 *   C1  All or nothing: after a fault, the arena and the control side's index are as before.
 *   C2  The new root's digest is a function of the state alone: the same as if the table
 *       had been built from nothing.
 *   C3  `retired` lists the segments that the old root reaches and the new one does not.
 */

import { type Fault, type FaultKey, fault } from "../../base/common/faults.ts";
import { bad, good, type Result } from "../../base/common/result.ts";
import type { Epoch, Ref } from "../../base/common/units.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { allocate, type Extent, release, retire } from "./arena.ts";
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
  changedShards,
  createIndexDraft,
  depthBits,
  draftHeader,
  dropHeader,
  type IndexDraft,
} from "./index-draft.ts";
import { keptZone } from "./kept-zone.ts";
import { openSegment } from "./open/open.ts";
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

/** The counter of each zone (`Zone.tally`). */
export interface TallySource {
  /** One for a zone that has none; 0 if none is left. */
  take(apex: Uint8Array): number;
  /** A zone is no longer served, and gives up its own. */
  leave(tally: number): void;
}

/** What is to be different. A part that is left out stays as it is. */
export interface TableChange {
  readonly revision: number;
  /** Zones to be served, new or instead of the present one. */
  readonly put?: readonly ReadyZone[];
  /** Apexes of zones that have a placeholder without data put in their place if they are not there. */
  readonly hold?: readonly Uint8Array[];
  /** Apexes of zones to be dropped. */
  readonly remove?: readonly Uint8Array[];
  /**
   * By `apexKey`: who may query a zone (`encodeAccess`). A zone of `put` or `hold` without an entry is public. Other
   * zones with an entry keep their records, and get that list.
   */
  readonly access?: ReadonlyMap<string, { readonly apex: Uint8Array; readonly list: Uint8Array }>;
  /** All maps. One that the table has needs no octets. */
  readonly maps?: readonly BuiltMap[];
  /** All steering; null for none. */
  readonly steering?: BuiltSteering | null;
  /** First plan row of each policy, in the order of their numbers. */
  readonly planRows?: readonly number[];
  /** Gives zones counters of their own; without it new ones have none. */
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
  /** What to give to retireAll after publishRoot. */
  readonly retired: readonly Extent[];
}

/** The next picture while it is being made. */
interface Draft {
  readonly image: TableImage;
  readonly change: TableChange;
  readonly placed: Extent[];
  /** Those of `placed` that nobody has looked at yet. */
  readonly unverified: Extent[];
  readonly retired: Extent[];
  maps: TableImage["maps"];
  steering: TableImage["steering"];
  readonly zones: IndexDraft;
  /** Headers in force that were put again as they are. */
  readonly confirmed: Set<number>;
  /** Allocated for packed zones, and not used yet. */
  readonly room: { ref: number; size: number };
}

/** Thrown inside this file only: the way out of nested placing when there is no room. */
class Refused extends Error {
  readonly fault: Fault;
  constructor(key: FaultKey, detail: string) {
    super(detail);
    this.fault = fault(key, { file: "", line: 0, column: 0 }, detail);
  }
}

/**
 * Brings the arena and the picture to the new state. The caller publishes `root` and then retires;
 * until it does, no reader sees anything. Faults: TABLE_FULL, TABLE_REFERENCE, TABLE_HASH_FLOOD,
 * and those of open.ts, which looks at every new segment: here, or, for the shards of a large zone,
 * in the thread that built them (build-shard.ts).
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
    return good(carryOut(draft));
  } catch (error) {
    // The core of the placing is deep; C1 is easiest to hold where all of it comes back to one place.
    if (!(error instanceof Refused)) throw error;
    releaseRoom(draft);
    for (const one of draft.placed) release(image.arena, one.ref, one.size);
    return bad([error.fault]);
  }
}

/** Retires what a publication replaced, at its epoch. */
export function retireAll(image: TableImage, retired: readonly Extent[], epoch: Epoch): void {
  for (const one of retired) retire(image.arena, one.ref, one.size, epoch);
}

function carryOut(draft: Draft): TablePatch {
  const { image, change } = draft;
  placeMaps(draft);
  placeSteering(draft);
  const planRows = change.planRows ?? image.planRows;
  if (planRows.length !== (draft.steering?.policyRows.length ?? 0)) {
    throw new Refused("TABLE_REFERENCE", `${planRows.length} runs of plan rows`);
  }
  for (const apex of change.remove ?? []) removeZone(draft, apex);
  const put = change.put ?? [];
  // The header of a packed zone has no room for a list of clients.
  const isCopied = (zone: ReadyZone): zone is PackedZone =>
    zone instanceof PackedZone && wantedAccess(draft, apexAt(zone.pack, zone.at)).length === 0;
  const others: ReadyZone[] = [];
  for (const zone of put) {
    if (isCopied(zone)) putPacked(draft, zone);
    else others.push(zone);
  }
  releaseRoom(draft);
  for (const zone of others) putZone(draft, unpackZone(zone));
  for (const apex of change.hold ?? []) {
    if (draftHeader(draft.zones, apex) === 0) putZone(draft, buildEmptyZone(apex, change.digest));
  }
  for (const { apex, list } of change.access?.values() ?? []) changeAccess(draft, apex, list);
  if (draft.steering?.policyIds !== image.steering?.policyIds) renumberPolicies(draft);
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
  const directory = place(draft, built);
  if (image.directory !== null) draft.retired.push(image.directory);
  verify(draft);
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

/** Nothing came and nothing went, down to the last octet; only the revision would be another. */
function isUnchanged(draft: Draft, planRows: readonly number[]): boolean {
  const { image, placed, retired } = draft;
  if (image.directory === null || placed.length > 0 || retired.length > 0) return false;
  return sameRows(planRows, image.planRows);
}

/** Copies a segment into the arena. `verified`: open.ts has nothing to find in it any more. */
function place(draft: Draft, segment: BuiltSegment, verified = false): PlacedSegment {
  const size = segment.octets.length;
  const ref = allocated(draft, size);
  draft.image.views.u8.set(segment.octets, ref);
  const placed = { ref, size, digest: segment.digest };
  draft.placed.push(placed);
  if (!verified) draft.unverified.push(placed);
  return placed;
}

function allocated({ image }: Draft, size: number): Ref {
  const ref = allocate(image.arena, size);
  if (ref === null)
    throw new Refused(
      "TABLE_FULL",
      `table memory has no free block of ${size} bytes (see node.limits.tableMiB)`,
    );
  return ref;
}

/** One allocation serves the rest of a pack, which has `packSize` octets, if there is room for that. */
function takeRoom(draft: Draft, size: number, packSize: number): number {
  const { room } = draft;
  if (room.size < size) {
    releaseRoom(draft);
    const ref = allocate(draft.image.arena, packSize);
    if (ref === null) return allocated(draft, size);
    [room.ref, room.size] = [ref, packSize];
  }
  room.ref += size;
  room.size -= size;
  return room.ref - size;
}

function releaseRoom({ image, room }: Draft): void {
  if (room.size > 0) release(image.arena, room.ref as Ref, room.size);
  room.size = 0;
}

/** What is wrong in our own octets is found before a reader can meet it. */
function verify(draft: Draft): void {
  for (const one of draft.unverified) {
    const found = openSegment(draft.image.views, one.ref);
    if (found !== null) throw new Refused(found.key, found.detail);
  }
}

function placeMaps(draft: Draft): void {
  const { image, change } = draft;
  if (change.maps === undefined) return;
  const present = new Map(image.maps.map((one) => [one.id, one]));
  const sorted = [...change.maps].sort((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0));
  draft.maps = sorted.map((built) => {
    const old = present.get(built.id) ?? null;
    if (old !== null && sameDigest(old, built)) {
      present.delete(built.id);
      return old;
    }
    if (built.octets.length === 0)
      throw new Refused("TABLE_REFERENCE", `the map ${built.id} is not in the table`);
    return { ...place(draft, built), id: built.id, regionCount: built.regionCount };
  });
  draft.retired.push(...present.values());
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
  // The same list shows that no zone needs other numbers.
  const policyIds = before !== undefined && sameRows(before, ids) ? before : ids;
  draft.steering = { ...place(draft, change.steering), policyIndex, policyIds, policyRows };
}

function u32At(octets: Uint8Array, at: number): number {
  return new DataView(octets.buffer, octets.byteOffset + at, 4).getUint32(0, true);
}

/** Index in `u16` of the tally of the header at `zone`. */
const tallyAt = (zone: number): number => (zone + layout.SEGMENT_SIZE + layout.ZONE_TALLY) >> 1;

function removeZone(draft: Draft, apex: Uint8Array): void {
  const hash = nameHashOf(apex);
  const zone = draftHeader(draft.zones, apex, hash);
  if (zone === 0) return;
  const tally = draft.image.views.u16[tallyAt(zone)]!;
  if (tally !== 0) draft.change.tallies?.leave(tally);
  dropZone(draft, zone, hash);
}

function dropZone(draft: Draft, zone: number, hash: number): void {
  const { views } = draft.image;
  forEachChild(views, zone, (word) => retireSegment(draft, views.u32[word]!));
  retireSegment(draft, zone);
  dropHeader(draft.zones, zone, hash);
}

/** Such a zone is small, so it is replaced as a whole. */
function putPacked(draft: Draft, { pack, at, end }: PackedZone): void {
  const { views } = draft.image;
  const apex = apexAt(pack, at);
  const hash = nameHashOf(apex);
  const old = draftHeader(draft.zones, apex, hash);
  const tally = (old && views.u16[tallyAt(old)]) || (draft.change.tallies?.take(apex) ?? 0);
  if (old !== 0) {
    const digest = layout.SEGMENT_DIGEST;
    const isSame = equalDigests(views.u8, old + digest, pack.u8, at + digest);
    if (isSame && views.u16[tallyAt(old)] === tally) return;
    dropZone(draft, old, hash);
  }
  const zone = takeRoom(draft, end - at, pack.u8.length - at);
  views.u8.set(pack.u8.subarray(at, end), zone);
  views.u16[tallyAt(zone)] = tally;
  draft.placed.push(extentAt(draft, zone));
  forEachChild(views, zone, (word) => {
    views.u32[word]! += zone - at;
    draft.placed.push(extentAt(draft, views.u32[word]!));
  });
  addHeader(draft.zones, zone, hash);
}

function putZone(draft: Draft, zone: BuiltZone): void {
  const { views } = draft.image;
  const hash = nameHashOf(zone.apex);
  const before = draftHeader(draft.zones, zone.apex, hash);
  const old = before === 0 ? null : readZoneHeader(views, before);
  const tally = old?.tally || (draft.change.tallies?.take(zone.apex) ?? 0);
  const oldSource = old === null ? 0 : sourceAt(views, before);
  // Unsigned segments succeed unsigned ones, also when signing begins or ends.
  const unsigned = placeParts(draft, zone.signing?.source ?? zone, old && sourceOf(old));
  const oldSigned = oldSource === 0 ? null : old;
  let input: ZoneHeaderInput = { ...unsigned, tally };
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
    old?.tally === tally && equalDigests(views.u8, before + layout.SEGMENT_DIGEST, built.digest, 0);
  // The header has numbers: a policy of another name may stand at the same one.
  if (isSame) draft.confirmed.add(before);
  else replaceHeader(draft, before, built, hash);
}

function wantedAccess({ change: { access } }: Draft, apex: Uint8Array): Uint8Array {
  return (access?.size && access.get(apexKey(apex))?.list) || PUBLIC_ACCESS;
}

/** Replaces only the header. Zones that this change has put have their list already. */
function changeAccess(draft: Draft, apex: Uint8Array, list: Uint8Array): void {
  const { image } = draft;
  const zone = draftHeader(draft.zones, apex);
  if (zone === 0 || hasAccess(image.views, zone, list)) return;

  const keep = (at: number): BuiltZone => {
    const header = readZoneHeader(image.views, at);
    return keptZone({ views: image.views, header, policies: policiesAt(image, at) });
  };
  const facts = factsAt(image.views, zone);
  const signing = facts && { source: keep(sourceAt(image.views, zone)), facts };
  putZone(draft, { ...keep(zone), ...(signing && { signing }) });
}

/** Places the segments that `old` does not have, and retires those that only it has. */
function placeParts(draft: Draft, zone: BuiltZone, old: ZoneHeader | null): ZoneHeaderInput {
  return {
    ...zone,
    tally: 0,
    shardRefs: placeShards(draft, zone, old),
    shardDigests: zone.shards.digests,
    denialFlag: zone.denial.flag,
    denialRefs: placeDenials(draft, zone, old),
    denialDigests: joinDigests(zone.denial.segments.map((one) => one.digest)),
    nsec3: zone.denial,
    policies: policyNumbers(draft, zone.apex, zone.policies),
  };
}

function placeShards(draft: Draft, zone: BuiltZone, old: ZoneHeader | null): Uint32Array {
  const { shards } = zone;
  const comparable = old !== null && old.shardBits === zone.shardBits;
  const shardRefs = new Uint32Array(2 ** zone.shardBits);
  for (let i = 0; i < shardRefs.length; i += 1) {
    const at = i * DIGEST_SIZE;
    if (comparable && equalDigests(old.shardDigests, at, shards.digests, at)) {
      shardRefs[i] = old.shardRefs[i]!;
      continue;
    }
    const octets = shardOctets(shards, i);
    if (octets.length === 0) {
      const name = nameToText(zone.apex);
      throw new Refused("TABLE_REFERENCE", `shard ${i} of ${name} was built upon another table`);
    }
    const digest = shards.digests.slice(at, at + DIGEST_SIZE);
    const whole = octets.length === u32At(octets, layout.SEGMENT_LENGTH);
    shardRefs[i] = place(draft, { octets, digest }, shards.verified && whole).ref;
    if (comparable) retireSegment(draft, old.shardRefs[i]!);
  }
  if (old !== null && !comparable) for (const ref of old.shardRefs) retireSegment(draft, ref);
  return shardRefs;
}

/** The header of the source of a signed zone. `before` is that in force, or 0. */
function placeSource(draft: Draft, input: ZoneHeaderInput, before: number): PlacedSegment {
  const built = buildZoneHeader(input, draft.change.digest);
  const old = before === 0 ? null : placedAt(draft.image.views, before);
  if (old !== null && sameDigest(old, built)) return old;
  if (old !== null) retireSegment(draft, before);
  return place(draft, built);
}

/** `before` is 0 for a new zone. */
function replaceHeader(draft: Draft, before: number, built: BuiltSegment, hash: number): void {
  if (before !== 0) {
    retireSegment(draft, before);
    dropHeader(draft.zones, before, hash);
  }
  addHeader(draft.zones, place(draft, built).ref, hash);
}

/**
 * Places the denial segments of a zone. Equal ones are found by their digest wherever they stand: an
 * edit may make one more of them and move all that follow.
 */
function placeDenials(draft: Draft, zone: BuiltZone, old: ZoneHeader | null): Uint32Array {
  const { segments } = zone.denial;
  const known = old?.denialRefs ?? new Uint32Array(0);
  const shift = known.length - segments.length;
  const isAt = (i: number, place: number): boolean =>
    equalDigests(old!.denialDigests, place * DIGEST_SIZE, segments[i]!.digest, 0);
  // Those in front of an edit and behind it need no search.
  let [from, to] = [0, segments.length];
  while (from < Math.min(to, known.length) && isAt(from, from)) from += 1;
  while (from < Math.min(to, to + shift) && isAt(to - 1, to - 1 + shift)) to -= 1;
  const left = new Map<string, number>();
  for (let i = from; i < to + shift; i += 1) {
    left.set(digestKey(old!.denialDigests, i * DIGEST_SIZE), known[i]!);
  }
  const refs = segments.map((segment, i) => {
    if (i < from || i >= to) return known[i < from ? i : i + shift]!;
    const key = digestKey(segment.digest, 0);
    const ref = left.get(key);
    if (ref === undefined && segment.octets.length === 0) {
      const name = nameToText(zone.apex);
      throw new Refused("TABLE_REFERENCE", `the chain of ${name} was built upon another table`);
    }
    if (ref === undefined) return place(draft, segment).ref;
    left.delete(key);
    return ref;
  });
  for (const ref of left.values()) retireSegment(draft, ref);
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

function policyNumbers(draft: Draft, apex: Uint8Array, ids: readonly string[]): number[] {
  return ids.map((id) => {
    const number = draft.steering?.policyIndex.get(id);
    if (number !== undefined) return number;
    throw new Refused("TABLE_REFERENCE", `${nameToText(apex)} refers to the policy ${id}`);
  });
}

/** Headers of zones that are not in the change, where their policies stand at other numbers now. */
function renumberPolicies(draft: Draft): void {
  const { image, steering } = draft;
  const { views } = image;
  const numbers = image.steering?.policyIds.map((id) => steering?.policyIndex.get(id) ?? -1) ?? [];
  if (numbers.every((number, i) => number === i)) return;
  const visit = (zone: number, hash: number): void => {
    if (draft.zones.dropped.has(zone) || draft.confirmed.has(zone)) return;
    let isMoved = false;
    forEachPolicy(views, zone, (word) => {
      const number = numbers[views.u32[word]!]!;
      // It throws, and names the policy.
      if (number < 0) policyNumbers(draft, apexAt(views, zone), policiesAt(image, zone));
      isMoved ||= number !== views.u32[word];
    });
    if (!isMoved) return;
    dropHeader(draft.zones, zone, hash);
    addHeader(draft.zones, placeRenumbered(draft, zone, numbers), hash);
  };
  for (const { ref } of image.index) forEachSlot(views, ref, visit);
}

/** A copy in the arena, since one new policy may move those of all zones. `numbers`: by the old ones. */
function placeRenumbered(draft: Draft, old: number, numbers: readonly number[]): number {
  const { views } = draft.image;
  const size = segmentLength(views, old);
  const zone = allocated(draft, size);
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
  const shards = changedShards(draft.zones);
  for (const [i, old] of index.entries()) {
    if (shards.length !== index.length || shards[i] !== undefined) draft.retired.push(old);
  }
  return shards.map((zones, i) => {
    if (zones === undefined) return index[i]!;
    const built = buildIndexShard(views, zones, draft.change.digest);
    if (built === null) throw new Refused("TABLE_HASH_FLOOD", "among the apexes of the zones");
    return place(draft, built);
  });
}

function sameDigest(a: PlacedSegment | null, b: BuiltSegment): boolean {
  return a !== null && equalDigests(a.digest, 0, b.digest, 0);
}

function sameRows<T>(a: ArrayLike<T>, b: ArrayLike<T>): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i += 1) if (a[i] !== b[i]) return false;
  return true;
}
