// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies ("opens") the structure of table segments once, so that the kernels, which answer
 * queries, can read them without checks afterwards. The segments form a tree. Its root, the
 * directory, refers to the maps, the steering segment and the index shards. Those refer to the zone
 * headers, and a header to its zone's shards and denial segments. A "ref" is the offset of a
 * segment. The other files of this folder verify one kind of segment each.
 *
 *   verifySegment   one segment by itself: for every segment that is placed
 *   verifyTable     the whole tree from the root: for a table that was loaded from a disk
 *
 * Verification happens before use and not in the hot path, where every query would pay for it
 * again. A `Part` is one segment whose bounds are known. `octet`, `half` and `word` read 8, 16 and
 * 32 bits of it, and `field` a word of its own struct (part.ts).
 *
 * Invariants
 *   O1  No input makes it throw, loop or read outside of the memory; the result is a fault.
 *   O2  A table that verifyTable passed answers every question without a read out of bounds.
 *   O3  Work is linear in the memory: a segment that is reached twice is a fault, not a second walk.
 */
import { type Fault, fault } from "../../../base/common/faults.ts";
import { mixHash } from "../../../base/common/hash.ts";
import * as enums from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { INDEX_ZONES_MAX, SEGMENT_ALIGN } from "../../../base/layout/limits.ts";
import { bitsFor } from "../build/writer.ts";
import {
  DIGEST_SIZE,
  type Digest,
  equalDigests,
  innerDigest,
  leafDigest,
  type WordRun,
  ZONE_TALLY_RUN,
} from "../digest.ts";
import { SIGNING_AT } from "../find-zone.ts";
import { type TableViews, textBefore } from "../reader.ts";
import { findEnd } from "../shared-rows.ts";
import { shardOf } from "../slots.ts";
import { apexKey } from "../table-image.ts";
import { checkNodeParents } from "./open-chain.ts";
import { checkDenial, isDenialBefore } from "./open-denial.ts";
import { checkMap } from "./open-map.ts";
import { checkSteering } from "./open-steering.ts";
import {
  apexHashOf,
  checkShard,
  checkSlots,
  checkZone,
  hasSource,
  isExpired,
} from "./open-zone.ts";
import { field, half, holds, makeSegmentFault, octet, type Part, word } from "./part.ts";

/** The most faults that one run reports; more would only be repetitions. */
const FAULTS_MAX = 100;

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

/** The segment at `ref`, or a fault if its head is invalid. A `kind` of 0 accepts any kind. */
function readSegmentHead(views: TableViews, ref: number, kind: number): Part | Fault {
  const bad = (detail: string): Fault =>
    fault("TABLE_SEGMENT", { file: "", line: 0, column: 0 }, `${detail} (segment ${ref})`);
  const end = views.u8.length;
  if (ref === 0 || ref % SEGMENT_ALIGN !== 0) return bad("it does not lie at a multiple of 16");
  if (ref + layout.SEGMENT_SIZE > end) return bad("it lies outside of the memory");

  const storedKind = views.u32[(ref + layout.SEGMENT_KIND) >> 2]!;
  const length = views.u32[(ref + layout.SEGMENT_LENGTH) >> 2]!;
  const structSize = STRUCT_SIZES.get(storedKind);
  if (structSize === undefined || (kind !== 0 && storedKind !== kind))
    return bad(`its kind is ${storedKind}`);
  if (length % 4 !== 0 || length < layout.SEGMENT_SIZE + structSize || ref + length > end) {
    return bad(`its length is ${length}`);
  }
  return { views, ref, length };
}

/**
 * Verifies what the segment at `ref` shows without its parent and children. Returns null if it is
 * valid.
 */
export function verifySegment(views: TableViews, ref: number): Fault | null {
  const part = readSegmentHead(views, ref, 0);
  // Only a fault has a `key`.
  if ("key" in part) return part;
  // Null stands for what the parent would supply, such as the apex of a shard's zone.
  switch (word(part, layout.SEGMENT_KIND)) {
    case enums.SEGMENT_KIND_ZONE_SHARD:
      return checkShard(part, null);
    case enums.SEGMENT_KIND_ZONE:
      return checkZone(part);
    case enums.SEGMENT_KIND_INDEX_SHARD:
      return checkIndexSlots(part);
    case enums.SEGMENT_KIND_DENIAL:
      return checkDenial(part, null);
    case enums.SEGMENT_KIND_MAP:
      return checkMap(part);
    case enums.SEGMENT_KIND_STEERING:
      return checkSteering(part, null);
    default:
      return checkDirectory(part);
  }
}

export interface OpenOptions {
  /** If given, every digest is compared. */
  readonly digest?: Digest;
  /** The number of rows in plan memory. If given, all plan rows must be below it. */
  readonly planRowCount?: number;
}

/** The state of a walk over the tree of segments. */
interface Walk {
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

/** Verifies the table under the Directory at `root`; no faults mean that it may be published. */
export function verifyTable(
  views: TableViews,
  root: number,
  options: OpenOptions = {},
): readonly Fault[] {
  const walk: Walk = {
    views,
    options,
    faults: [],
    seen: new Set(),
    parts: [],
    apexes: new Set(),
    policyCount: 0,
  };
  walkDirectory(walk, root);
  if (walk.faults.length === 0) checkOverlaps(walk);
  if (walk.faults.length === 0) checkDigests(walk);
  return walk.faults;
}

/** Records a fault, if there is one, and returns whether there was. */
function recordFault(walk: Walk, problem: Fault | null): boolean {
  if (problem === null) return false;
  if (walk.faults.length < FAULTS_MAX) walk.faults.push(problem);
  return true;
}

/**
 * Visits the segment at `ref`. Returns null after a fault: it must be of `kind`, and not have been
 * reached before.
 */
function enterSegment(walk: Walk, ref: number, kind: number): Part | null {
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

function walkDirectory(walk: Walk, root: number): void {
  const part = enterSegment(walk, root, enums.SEGMENT_KIND_DIRECTORY);
  if (part === null || recordFault(walk, checkDirectory(part))) return;

  const regionCounts = walkMaps(walk, part);
  if (walk.faults.length > 0) return;

  walk.policyCount = field(part, layout.DIRECTORY_POLICY_COUNT);
  if (!walkSteering(walk, part, regionCounts)) return;

  walkIndex(walk, part);
}

/** Returns the number of regions of each map. */
function walkMaps(walk: Walk, directory: Part): number[] {
  const regionCounts: number[] = [];
  const count = field(directory, layout.DIRECTORY_MAP_COUNT);
  // The offset of the previous map's id; 0 before the first.
  let previousName = 0;
  for (const ref of readRefList(directory, layout.DIRECTORY_MAPS, count)) {
    const map = enterSegment(walk, ref, enums.SEGMENT_KIND_MAP);
    if (map === null || recordFault(walk, checkMap(map))) continue;

    const name = ref + field(map, layout.MAP_NAME);
    if (previousName !== 0 && !textBefore(walk.views, previousName, name)) {
      recordDirectoryFault(walk, directory, "maps are sorted by id");
    }
    previousName = name;
    regionCounts.push(field(map, layout.MAP_REGION_COUNT));
  }
  return regionCounts;
}

/** Returns false after a fault that ends the walk. */
function walkSteering(walk: Walk, directory: Part, regionCounts: readonly number[]): boolean {
  const report = (detail: string): void => recordDirectoryFault(walk, directory, detail);
  const ref = field(directory, layout.DIRECTORY_STEERING);
  if (ref === 0) {
    if (walk.policyCount > 0) report("there are policies and no steering");
    return true;
  }

  const steering = enterSegment(walk, ref, enums.SEGMENT_KIND_STEERING);
  if (steering === null || recordFault(walk, checkSteering(steering, regionCounts))) return false;
  if (field(steering, layout.STEERING_POLICY_COUNT) !== walk.policyCount) {
    report("steering has another number of policies");
    return false;
  }
  if (!rowsFit(walk, directory, steering)) report("plan rows lie outside of plan memory");
  return true;
}

/** Walks all zones, and compares their number and the depths of their apexes with the directory. */
function walkIndex(walk: Walk, directory: Part): void {
  const bits = field(directory, layout.DIRECTORY_INDEX_BITS);
  // 128 bits. Bit n is set if some apex has n labels.
  const depths = new Uint32Array(4);
  let zones = 0;
  readRefList(directory, layout.DIRECTORY_INDEX_SHARDS, 2 ** bits).forEach((ref, i) => {
    zones += walkIndexShard(walk, ref, i, bits, depths);
  });
  if (walk.faults.length > 0) return;

  const report = (detail: string): void => recordDirectoryFault(walk, directory, detail);
  if (zones !== field(directory, layout.DIRECTORY_ZONE_COUNT)) report(`${zones} zones are reached`);
  for (let i = 0; i < 4; i += 1) {
    if (field(directory, layout.DIRECTORY_APEX_DEPTHS0 + i * 4) !== depths[i])
      report("apex depths");
  }
}

function readRefList(directory: Part, listField: number, count: number): number[] {
  const list = field(directory, listField);
  return Array.from({ length: count }, (_, i) => word(directory, list + i * 4));
}

function recordDirectoryFault(walk: Walk, directory: Part, detail: string): void {
  recordFault(walk, makeSegmentFault("TABLE_DIRECTORY", directory, 0, detail));
}

/** Whether the plan rows of all policies are inside plan memory. True if its size was not given. */
function rowsFit(walk: Walk, directory: Part, steering: Part): boolean {
  const { planRowCount } = walk.options;
  if (planRowCount === undefined) return true;
  const policies = field(steering, layout.STEERING_POLICIES);
  for (let i = 0; i < walk.policyCount; i += 1) {
    // `row` is the policy's first row, or the place of its index of shared rows. `findEnd` gives
    // the row behind either.
    const row = word(directory, field(directory, layout.DIRECTORY_PLAN_ROWS) + i * 4);
    const at = policies + i * layout.POLICY_SIZE + layout.POLICY_REGION_COUNT;
    if (findEnd({ row, count: word(steering, at) }) > planRowCount) return false;
  }
  return true;
}

/**
 * Walks the zones of one index shard and returns their number. It marks the label counts of their
 * apexes in `depths`.
 */
function walkIndexShard(
  walk: Walk,
  ref: number,
  shardIndex: number,
  bits: number,
  depths: Uint32Array,
): number {
  const part = enterSegment(walk, ref, enums.SEGMENT_KIND_INDEX_SHARD);
  if (part === null || recordFault(walk, checkIndexSlots(part))) return 0;

  const slots = layout.SEGMENT_SIZE + layout.INDEX_SHARD_SIZE;
  const slotCount = field(part, layout.INDEX_SHARD_SLOT_COUNT);
  let zones = 0;
  for (let i = 0; i < slotCount; i += 1) {
    const slot = slots + i * layout.SLOT_SIZE;
    const target = word(part, slot + layout.SLOT_TARGET);
    if (target === 0) continue;
    zones += 1;

    const zone = enterSegment(walk, target, enums.SEGMENT_KIND_ZONE);
    if (zone === null || recordFault(walk, checkZone(zone))) continue;
    const hash = apexHashOf(zone);
    const stored = word(part, slot + layout.SLOT_HASH) | 0;
    if (hash !== stored || shardOf(mixHash(hash), bits) !== shardIndex) {
      recordFault(walk, makeSegmentFault("TABLE_SLOTS", part, slot, "the zone has another hash"));
      continue;
    }

    const apex = zone.ref + field(zone, layout.ZONE_APEX);
    const size = octet(zone, layout.SEGMENT_SIZE + layout.ZONE_APEX_SIZE);
    const key = apexKey(walk.views.u8.subarray(apex, apex + size));
    if (walk.apexes.has(key)) {
      recordFault(walk, makeSegmentFault("TABLE_DIRECTORY", part, slot, "a zone is there twice"));
      continue;
    }
    walk.apexes.add(key);

    const depth = octet(zone, layout.SEGMENT_SIZE + layout.ZONE_APEX_LABELS);
    depths[depth >> 5]! |= 1 << (depth & 31);
    walkZone(walk, zone, hash);
    if (hasSource(zone)) walkSource(walk, zone, hash);
  }
  return zones;
}

/** Walks the unsigned source that is stored beside a zone that Azimuth has signed. */
function walkSource(walk: Walk, zone: Part, apexHash: number): void {
  const ref = word(zone, SIGNING_AT + layout.SIGNING_SOURCE);
  const source = enterSegment(walk, ref, enums.SEGMENT_KIND_ZONE);
  if (source === null || recordFault(walk, checkZone(source))) return;

  const isSame = (offset: number): boolean => field(source, offset) === field(zone, offset);
  const hasSameCounts = isSame(layout.ZONE_OWNER_COUNT) && isSame(layout.ZONE_POLICY_COUNT);
  // The source must have the same apex and the same numbers of names and policies. It must have
  // data, and no source of its own.
  if (
    hasSameCounts &&
    !hasSource(source) &&
    !isExpired(source) &&
    apexHashOf(source) === apexHash
  ) {
    walkZone(walk, source, apexHash);
  } else
    recordFault(
      walk,
      makeSegmentFault("TABLE_ZONE", source, 0, "it is not the source of its zone"),
    );
}

/** Walks the shards and denial segments of a zone whose header has passed `checkZone`. */
function walkZone(walk: Walk, zone: Part, apexHash: number): void {
  const shardBits = half(zone, layout.SEGMENT_SIZE + layout.ZONE_SHARD_BITS);
  const apexSize = octet(zone, layout.SEGMENT_SIZE + layout.ZONE_APEX_SIZE);
  const policyCount = field(zone, layout.ZONE_POLICY_COUNT);
  for (let i = 0; i < policyCount; i += 1) {
    if (word(zone, field(zone, layout.ZONE_POLICIES) + i * 4) >= walk.policyCount) {
      recordFault(
        walk,
        makeSegmentFault("TABLE_REF", zone, 0, "the zone refers to a policy that does not exist"),
      );
      return;
    }
  }

  const list = field(zone, layout.ZONE_SHARDS);
  const shards: Part[] = [];
  let owners = 0;
  for (let shard = 0; shard < 2 ** shardBits; shard += 1) {
    const part = enterSegment(walk, word(zone, list + shard * 4), enums.SEGMENT_KIND_ZONE_SHARD);
    if (part === null) return;
    const context = { apexHash, apexSize, policyCount, shard, shardBits };
    if (recordFault(walk, checkShard(part, context))) return;
    shards.push(part);
    owners += field(part, layout.ZONE_SHARD_NODE_COUNT);
  }

  if (owners !== field(zone, layout.ZONE_OWNER_COUNT)) {
    recordFault(
      walk,
      makeSegmentFault("TABLE_ZONE", zone, 0, `${owners} owners stand in the shards`),
    );
    return;
  }
  // A placeholder has no nodes to check, not even the apex.
  if (isExpired(zone)) return;
  if (recordFault(walk, checkNodeParents(zone, shards, apexHash, shardBits))) return;
  walkDenials(walk, zone);
}

/**
 * Walks the segments of a zone's NSEC or NSEC3 chain. Their keys must ascend from one to the next.
 */
function walkDenials(walk: Walk, zone: Part): void {
  const count = field(zone, layout.ZONE_DENIAL_COUNT);
  const list = field(zone, layout.ZONE_DENIALS);
  const flags = half(zone, layout.SEGMENT_SIZE + layout.ZONE_FLAGS);
  const context = {
    hashed: (flags & enums.ZONE_FLAG_NSEC3) !== 0,
    apexSize: octet(zone, layout.SEGMENT_SIZE + layout.ZONE_APEX_SIZE),
  };

  let previous: Part | null = null;
  for (let i = 0; i < count; i += 1) {
    const part = enterSegment(walk, word(zone, list + i * 4), enums.SEGMENT_KIND_DENIAL);
    if (part === null || recordFault(walk, checkDenial(part, context))) return;
    if (previous !== null && !isDenialBefore(previous, part)) {
      recordFault(
        walk,
        makeSegmentFault("TABLE_DENIAL", part, layout.SEGMENT_SIZE, "the segments ascend"),
      );
      return;
    }
    previous = part;
  }
}

function checkIndexSlots(part: Part): Fault | null {
  const slots = layout.SEGMENT_SIZE + layout.INDEX_SHARD_SIZE;
  const slotCount = field(part, layout.INDEX_SHARD_SLOT_COUNT);
  return checkSlots(part, slots, slotCount, field(part, layout.INDEX_SHARD_PROBE_MAX));
}

function checkDirectory(part: Part): Fault | null {
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_DIRECTORY", part, 0, detail);
  if (field(part, layout.DIRECTORY_FINGERPRINT) !== enums.TABLE_FINGERPRINT) {
    return makeSegmentFault("TABLE_FINGERPRINT", part, 0, "the directory has another fingerprint");
  }
  const bits = field(part, layout.DIRECTORY_INDEX_BITS);
  if (bits !== bitsFor(field(part, layout.DIRECTORY_ZONE_COUNT), INDEX_ZONES_MAX)) {
    return bad("the number of index shards does not fit the number of zones");
  }
  const lists = [
    [layout.DIRECTORY_INDEX_SHARDS, 2 ** bits],
    [layout.DIRECTORY_MAPS, field(part, layout.DIRECTORY_MAP_COUNT)],
    [layout.DIRECTORY_PLAN_ROWS, field(part, layout.DIRECTORY_POLICY_COUNT)],
  ] as const;
  for (const [listField, count] of lists) {
    const at = field(part, listField);
    // An empty list must have the offset 0.
    if (count === 0 ? at !== 0 : !holds(part, at, count, 4)) return bad("a list is cut off");
  }
  return null;
}

/** Segments must not overlap, or a change of one would change another. */
function checkOverlaps(walk: Walk): void {
  const parts = [...walk.parts].sort((a, b) => a.ref - b.ref);
  for (let i = 1; i < parts.length; i += 1) {
    const previous = parts[i - 1]!;
    if (previous.ref + previous.length > parts[i]!.ref) {
      recordFault(walk, makeSegmentFault("TABLE_SEGMENT", parts[i]!, 0, "two segments overlap"));
    }
  }
}

function checkDigests(walk: Walk): void {
  const { digest } = walk.options;
  if (digest === undefined) return;
  for (const part of walk.parts) {
    const octets = part.views.u8.slice(part.ref, part.ref + part.length);
    const value = isInner(part)
      ? innerDigest(octets, listMaskedRuns(part), joinChildDigests(part), digest)
      : leafDigest(octets, digest);
    if (!equalDigests(value, 0, octets, layout.SEGMENT_DIGEST)) {
      recordFault(
        walk,
        makeSegmentFault("TABLE_DIGEST", part, layout.SEGMENT_DIGEST, "the digest differs"),
      );
    }
  }
}

/**
 * Whether the segment refers to others. Its digest then covers their digests in the place of their
 * refs.
 */
function isInner(part: Part): boolean {
  const kind = word(part, layout.SEGMENT_KIND);
  return (
    kind === enums.SEGMENT_KIND_DIRECTORY ||
    kind === enums.SEGMENT_KIND_INDEX_SHARD ||
    kind === enums.SEGMENT_KIND_ZONE
  );
}

/**
 * The positions of the words that refer to the children of an inner segment, in the order of the
 * children. A run is `count` words, the first at `at`, `step` octets apart.
 */
function listRefRuns(part: Part): WordRun[] {
  const kind = word(part, layout.SEGMENT_KIND);
  if (kind === enums.SEGMENT_KIND_ZONE) {
    const count = 2 ** half(part, layout.SEGMENT_SIZE + layout.ZONE_SHARD_BITS);
    const denials = field(part, layout.ZONE_DENIAL_COUNT);
    return [
      { at: field(part, layout.ZONE_SHARDS), count, step: 4 },
      { at: field(part, layout.ZONE_DENIALS), count: denials, step: 4 },
      { at: SIGNING_AT + layout.SIGNING_SOURCE, count: hasSource(part) ? 1 : 0, step: 4 },
    ];
  }
  if (kind === enums.SEGMENT_KIND_INDEX_SHARD) {
    const at = layout.SEGMENT_SIZE + layout.INDEX_SHARD_SIZE + layout.SLOT_TARGET;
    return [{ at, count: field(part, layout.INDEX_SHARD_SLOT_COUNT), step: layout.SLOT_SIZE }];
  }
  // The directory.
  const shards = 2 ** field(part, layout.DIRECTORY_INDEX_BITS);
  return [
    { at: field(part, layout.DIRECTORY_INDEX_SHARDS), count: shards, step: 4 },
    {
      at: field(part, layout.DIRECTORY_MAPS),
      count: field(part, layout.DIRECTORY_MAP_COUNT),
      step: 4,
    },
    { at: layout.SEGMENT_SIZE + layout.DIRECTORY_STEERING, count: 1, step: 4 },
  ];
}

/**
 * The words that the digest of an inner segment takes as zeros, because they differ between
 * servers: the refs, a zone's statistics counter (its "tally"), and the directory's plan rows and
 * revision.
 */
function listMaskedRuns(part: Part): WordRun[] {
  const runs = listRefRuns(part);
  if (word(part, layout.SEGMENT_KIND) === enums.SEGMENT_KIND_ZONE) runs.push(ZONE_TALLY_RUN);
  if (word(part, layout.SEGMENT_KIND) === enums.SEGMENT_KIND_DIRECTORY) {
    const count = field(part, layout.DIRECTORY_POLICY_COUNT);
    runs.push({ at: field(part, layout.DIRECTORY_PLAN_ROWS), count, step: 4 });
    runs.push({ at: layout.SEGMENT_SIZE + layout.DIRECTORY_REVISION_LOW, count: 2, step: 4 });
  }
  return runs;
}

/**
 * The digests of the children, concatenated. A ref of 0 is an empty slot or a missing steering
 * segment.
 */
function joinChildDigests(part: Part): Uint8Array {
  const refs = listRefRuns(part)
    .flatMap((run) =>
      Array.from({ length: run.count }, (_, i) => word(part, run.at + i * run.step)),
    )
    .filter((ref) => ref !== 0);
  const out = new Uint8Array(refs.length * DIGEST_SIZE);
  refs.forEach((ref, i) => {
    const from = ref + layout.SEGMENT_DIGEST;
    out.set(part.views.u8.subarray(from, from + DIGEST_SIZE), i * DIGEST_SIZE);
  });
  return out;
}
