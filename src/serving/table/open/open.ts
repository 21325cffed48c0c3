// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies ("opens") the structure of table segments once, so that the kernels, which answer
 * queries, can read them without checks afterwards. The segments form a tree. Its root, the
 * directory, refers to the maps, the steering segment and the index shards. Those refer to the zone
 * headers, and a header to its zone's shards and denial segments. A "ref" is the offset of a
 * segment. walk.ts has the state of a walk, and the open-*.ts beside it verify one subject each.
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
import type { Fault } from "../../../base/common/faults.ts";
import { mixHash } from "../../../base/common/hash.ts";
import * as enums from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { INDEX_ZONES_MAX } from "../../../base/layout/limits.ts";
import { bitsFor } from "../build/writer.ts";
import { type TableViews, textBefore } from "../reader.ts";
import { findEnd } from "../shared-rows.ts";
import { shardOf } from "../slots.ts";
import { apexKey } from "../table-image.ts";
import { checkDenial } from "./open-denial.ts";
import { checkDigests } from "./open-digests.ts";
import { checkMap } from "./open-map.ts";
import { checkShard, checkSlots } from "./open-shard.ts";
import { checkSteering } from "./open-steering.ts";
import { apexHashOf, checkZone, hasSource } from "./open-zone.ts";
import { field, holds, makeSegmentFault, octet, type Part, word } from "./part.ts";
import {
  ANY_KIND,
  enterSegment,
  type OpenOptions,
  readSegmentHead,
  recordFault,
  type Walk,
} from "./walk.ts";
import { walkSource, walkZone } from "./walk-zone.ts";

/**
 * Verifies what the segment at `ref` shows without its parent and children. Returns null if it is
 * valid.
 */
export function verifySegment(views: TableViews, ref: number): Fault | null {
  const part = readSegmentHead(views, ref, ANY_KIND);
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
