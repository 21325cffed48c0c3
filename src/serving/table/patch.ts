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
 * Words of this file and of the patch-*.ts beside it:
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

import { bad, good, type Result } from "../../base/common/result.ts";
import type { Epoch, Ref } from "../../base/common/units.ts";
import { type Extent, releaseExtent, retireExtent } from "./arena.ts";
import { buildDirectory, buildIndexShard, type PlacedSegment } from "./build/build-directory.ts";
import { createIndexDraft, depthBits, listChangedIndexShards } from "./index-draft.ts";
import { verifySegment } from "./open/open.ts";
import { type Draft, placeSegment, Refused, sameDigest, type TableChange } from "./patch-draft.ts";
import { placeZones, releaseRoom } from "./patch-zones.ts";
import type { TableImage } from "./table-image.ts";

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
  const policyCount = draft.steering?.policyRows.length ?? 0;
  if (planRows.length !== policyCount) {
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

/** Whether the new table equals the published one in everything but the revision. */
function isUnchanged(draft: Draft, planRows: readonly number[]): boolean {
  const { image, placed, retired } = draft;
  if (image.directory === null || placed.length > 0 || retired.length > 0) return false;
  return sameElements(planRows, image.planRows);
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

function sameElements<T>(a: ArrayLike<T>, b: ArrayLike<T>): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i += 1) if (a[i] !== b[i]) return false;
  return true;
}
