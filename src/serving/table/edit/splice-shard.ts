// SPDX-License-Identifier: Apache-2.0
/**
 * Replaces some nodes of a zone shard, and copies the others as they are. A shard is a hash table:
 * slots, and behind them the nodes, each of which is one name of the zone.
 *
 * A node has an entry for each type, and is followed by its RRsets and signatures. Only its own
 * entries point to them. So it can move as one "piece", which is many times quicker than reading
 * its records and writing them again.
 *
 * Invariant
 *   P1  The result has the octets that shard-octets.ts writes for the same nodes.
 */
import { mixHash } from "../../../base/common/hash.ts";
import { RRSET_FLAG_STEERED, SEGMENT_KIND_ZONE_SHARD } from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import {
  type BuiltSegment,
  beginSegment,
  createWriter,
  endSegment,
  put32,
  sealLeaf,
  skip,
  type Writer,
} from "../build/writer.ts";
import type { Digest } from "../digest.ts";
import { readOverflow } from "../overflow.ts";
import { segmentLength, type TableViews, viewsOf } from "../reader.ts";
import { findNode } from "../shard-nodes.ts";
import { placeEntries } from "../slots.ts";

export interface SpliceInput {
  readonly views: TableViews;
  /** The ref of the published shard. */
  readonly ref: number;
  readonly apex: Uint8Array;
  /** The names whose nodes are removed, if the shard has them. */
  readonly dropped: readonly Uint8Array[];
  /** A small shard that has only the new nodes. Each of their names is also in `dropped`. */
  readonly added: Uint8Array;
  readonly digest: Digest;
}

/** A node with its RRsets. */
interface Piece {
  readonly views: TableViews;
  /** The ref of its shard. */
  readonly ref: number;
  /** Its offset in the shard. */
  readonly from: number;
  readonly size: number;
  /** The hash of its name, and the same after `mixHash`. Nodes are sorted by the second. */
  readonly hash: number;
  readonly mixed: number;
}

/**
 * Returns the new shard, or null if it has to be built from its records. That is so if either shard
 * has an "overflow" (records that do not fit into a message, and are stored apart from their node),
 * or if hashes collide.
 */
export function spliceShard(input: SpliceInput): BuiltSegment | null {
  const { views, ref, apex } = input;
  const added = viewsOf(input.added);
  if (readOverflow(views, ref, apex).length + readOverflow(added, 0, apex).length > 0) return null;

  // `findNode` gives 0 for a name that the shard lacks, and the negative offset then matches no
  // node.
  const droppedOffsets = new Set(
    input.dropped.map((name) => findNode(views, ref, apex, name) - ref),
  );
  const kept = listPieces(views, ref).filter(({ from }) => !droppedOffsets.has(from));
  const pieces = [...kept, ...listPieces(added, 0)].sort((a, b) => a.mixed - b.mixed);
  const mixed = new Uint32Array(pieces.length);
  for (const [i, piece] of pieces.entries()) {
    // Two nodes with the same hash are ordered by their names, which pieces do not have. Two from
    // one shard are in order already, but an old and a new one are not.
    if (i > 0 && mixed[i - 1] === piece.mixed && pieces[i - 1]!.views !== piece.views) return null;
    mixed[i] = piece.mixed;
  }

  const placement = placeEntries(mixed, 0, pieces.length);
  if (placement === null) return null;
  const { slotCount, probeMax, entries } = placement;

  const w = createWriter(segmentLength(views, ref) + input.added.length);
  const head =
    beginSegment(w, SEGMENT_KIND_ZONE_SHARD, layout.ZONE_SHARD_SIZE) + layout.SEGMENT_SIZE;
  put32(w, head + layout.ZONE_SHARD_SLOT_COUNT, slotCount);
  put32(w, head + layout.ZONE_SHARD_PROBE_MAX, probeMax);
  put32(w, head + layout.ZONE_SHARD_NODE_COUNT, pieces.length);
  const slots = skip(w, slotCount * layout.SLOT_SIZE);
  const nodeOffsets = pieces.map((piece) => putPiece(w, piece));

  for (let slot = 0; slot < slotCount; slot += 1) {
    // The index of the slot's piece; negative for a free slot.
    const i = entries[slot]!;
    if (i < 0) continue;
    put32(w, slots + slot * layout.SLOT_SIZE + layout.SLOT_HASH, pieces[i]!.hash);
    put32(w, slots + slot * layout.SLOT_SIZE + layout.SLOT_TARGET, nodeOffsets[i]!);
  }
  endSegment(w, 0);
  return sealLeaf(w, input.digest);
}

/**
 * The offsets of the nodes of the shard at `ref` that the shard at `other` lacks, or has in another
 * form.
 */
export function listNodesNotIn(views: TableViews, ref: number, other: number): number[] {
  const [bounds, otherBounds] = [listNodeBounds(views, ref), listNodeBounds(views, other)];
  const differing: number[] = [];
  // Both shards have their nodes in the same order. So each search of `other` begins at
  // `searchFrom`, behind the last match, and usually succeeds at once.
  for (let i = 0, searchFrom = 0; i + 1 < bounds.length; i += 1) {
    const size = bounds[i + 1]! - bounds[i]!;
    let k = searchFrom;
    for (; k + 1 < otherBounds.length; k += 1) {
      if (otherBounds[k + 1]! - otherBounds[k]! !== size) continue;
      if (isSameNode(views, ref + bounds[i]!, other + otherBounds[k]!, size)) break;
    }
    // If the search has not run to the end, node `k` is the match.
    if (k + 1 < otherBounds.length) searchFrom = k + 1;
    else differing.push(ref + bounds[i]!);
  }
  return differing;
}

/**
 * Whether the nodes at `a` and `b`, both of `size` octets, are equal but for the offsets of their
 * RRsets in their shards.
 */
function isSameNode({ u8, u16, u32 }: TableViews, a: number, b: number, size: number): boolean {
  const entriesEnd = layout.NODE_SIZE + u8[a + layout.NODE_RRSET_COUNT]! * layout.RRSET_REF_SIZE;
  for (let offset = 0; offset < size; offset += 4) {
    if (u32[(a + offset) >> 2] === u32[(b + offset) >> 2]) continue;
    // A word may differ only if it is the data field of one of the node's RRset entries.
    const field = (offset - layout.NODE_SIZE) % layout.RRSET_REF_SIZE;
    if (offset >= entriesEnd || field !== layout.RRSET_REF_DATA) return false;
    // For a steered type this word is no offset but the number of a policy, and must be equal.
    const flags = u16[(a + offset - field + layout.RRSET_REF_FLAGS) >> 1]!;
    if ((flags & RRSET_FLAG_STEERED) !== 0) return false;
  }
  return true;
}

/** Where each node of a shard begins, ascending, and where the last one ends. */
function listNodeBounds(views: TableViews, ref: number): Uint32Array {
  const { u32 } = views;
  const head = ref + layout.SEGMENT_SIZE;
  const count = u32[(head + layout.ZONE_SHARD_NODE_COUNT) >> 2]!;
  const bounds = new Uint32Array(count + 1);
  for (let slot = head + layout.ZONE_SHARD_SIZE, i = 0; i < count; slot += layout.SLOT_SIZE) {
    const target = u32[(slot + layout.SLOT_TARGET) >> 2]!;
    if (target !== 0) bounds[i++] = target;
  }
  bounds[count] = segmentLength(views, ref);
  return bounds.sort();
}

/** The nodes of a shard, in the order in which they were written. */
function listPieces(views: TableViews, ref: number): Piece[] {
  const { u32 } = views;
  const head = ref + layout.SEGMENT_SIZE;
  const slotCount = u32[(head + layout.ZONE_SHARD_SLOT_COUNT) >> 2]!;
  const wordOf = (slot: number, field: number): number =>
    u32[(head + layout.ZONE_SHARD_SIZE + slot * layout.SLOT_SIZE + field) >> 2]!;
  // The nodes must be sorted by their offset, the slot's `target`. Target and slot are packed into
  // one number, because a typed array sorts without a call for each comparison.
  const keys = new Float64Array(u32[(head + layout.ZONE_SHARD_NODE_COUNT) >> 2]!);
  for (let slot = 0, count = 0; slot < slotCount; slot += 1) {
    const target = wordOf(slot, layout.SLOT_TARGET);
    if (target !== 0) keys[count++] = target * slotCount + slot;
  }

  // From the last node to the first, because each ends where the next begins.
  const pieces: Piece[] = [];
  let end = segmentLength(views, ref);
  for (const key of keys.sort().reverse()) {
    const from = Math.floor(key / slotCount);
    const hash = wordOf(key - from * slotCount, layout.SLOT_HASH) | 0;
    pieces.push({ views, ref, from, size: end - from, hash, mixed: mixHash(hash) });
    end = from;
  }
  return pieces.reverse();
}

/** Copies a node, adjusts the offsets of its RRsets, and returns its new offset. */
function putPiece(w: Writer, { views: { u8, u16, u32 }, ref, from, size }: Piece): number {
  const node = ref + from;
  const newOffset = skip(w, size);
  // A short node, as most unsigned ones are, is copied by a loop: a call of `set` would cost more.
  if (size > 128) w.octets.set(u8.subarray(node, node + size), newOffset);
  else for (let i = 0; i < size; i += 4) put32(w, newOffset + i, u32[(node + i) >> 2]!);

  for (let i = 0; i < u8[node + layout.NODE_RRSET_COUNT]!; i += 1) {
    const entryOffset = layout.NODE_SIZE + i * layout.RRSET_REF_SIZE;
    // The data of a steered type is the number of a policy, not an offset.
    if ((u16[(node + entryOffset + layout.RRSET_REF_FLAGS) >> 1]! & RRSET_FLAG_STEERED) !== 0)
      continue;
    const dataOffset = entryOffset + layout.RRSET_REF_DATA;
    put32(w, newOffset + dataOffset, u32[(node + dataOffset) >> 2]! - from + newOffset);
  }
  return newOffset;
}
