// SPDX-License-Identifier: Apache-2.0
/**
 * Sorts the nodes of a zone (its names, each with its records) into ranges. A "shard" is a hash
 * table of some of the nodes, and a "range" a run of consecutive shards. There are two steps.
 * `dealNodes` copies a "piece" of the zone (a run of its nodes) and groups it by range, like
 * dealing cards. `gatherRange` then joins one range from all pieces and sorts it.
 *
 * Shards are chosen by hash, so the nodes of one shard are scattered over a large zone. Writing a
 * shard directly from there would take several reads of main memory per node, which is more than
 * all other work. So the zone is read once from beginning to end, and every node is copied, with
 * its name and its records, to its range. A range is small enough for the cache of one processor,
 * where it is sorted and written. Any thread can distribute a piece of the zone or write a range,
 * in any order.
 *
 * Invariants
 *   D1  A range is a ZoneValue of its own, so all code that reads zones can read it.
 *   D2  The content of a range does not depend on how the zone was divided into pieces: its nodes
 *       are sorted, and the records of a node keep their order.
 */
import { mixHash } from "../../../base/common/hash.ts";
import { scratchWords as scratchMemory } from "../../../base/common/slab.ts";
import { SHARD_OWNERS_MAX } from "../../../base/layout/limits.ts";
import type { ZoneIndex } from "../../../dns/zone/owner-index.ts";
import {
  RECORD_FILE_RDATA_SIZE,
  RECORD_OWNER,
  RECORD_RDATA,
  RECORD_WORDS,
  type ZoneValue,
} from "../../../dns/zone/value.ts";
import { shardOf, sortByHash } from "../slots.ts";
import { bitsFor } from "./writer.ts";
import { namePoolOf, type SteeredType, type ZoneNodes } from "./zone-nodes.ts";

/**
 * The mean number of nodes in a range. With names, records and their shards they fit the inner
 * caches of one processor.
 */
const RANGE_NODES_MEAN = 4 * 1024;

/** The fields of the nodes that writing the shards needs. */
export type DraftNodes = Omit<ZoneNodes, "apex" | "parent">;

/** The nodes of a zone, and how many shards and ranges they make. */
export interface ZoneDraft {
  readonly nodes: DraftNodes;
  /** log2 of the number of shards, and of the number of ranges. */
  readonly bits: number;
  readonly rangeBits: number;
}

/**
 * The 32-bit words of a node that `dealNodes` has copied, in this order: the hash of its name; the
 * offset of its name; the size of its name (low octet) with its flags above; its number of records;
 * its index into `steeredKinds`, the lists of types that policies answer for (0 for none).
 */
const DEALT_WORDS = 5;
const DEALT_HASH = 0;
const DEALT_AT = 1;
const DEALT_SIZE_FLAGS = 2;
const DEALT_RECORDS = 3;
const DEALT_STEERED = 4;

/**
 * One piece of a zone, grouped by range. Each array has its own list of starts: range i has the
 * nodes [nodeStarts[i], nodeStarts[i + 1]), and likewise for octets and records.
 */
export interface DealtNodes {
  /** DEALT_WORDS per node. */
  readonly words: Uint32Array;
  readonly nodeStarts: Uint32Array;
  /** Names and RDATA. Offsets count from where the range begins. */
  readonly octets: Uint8Array;
  readonly octetStarts: Uint32Array;
  /** RECORD_WORDS per record, those of a node in order, node after node. */
  readonly records: Uint32Array;
  readonly recordStarts: Uint32Array;
}

/** Allocates `length` zeroed words. */
export type MakeWords = (length: number) => Uint32Array;

/** The default allocator, for a build on one thread. */
export const ownWords: MakeWords = scratchMemory;

/**
 * Decides the number of shards and ranges. `rangeNodes` is the highest mean number of nodes in a
 * range.
 */
export function createZoneDraft(
  whole: ZoneNodes,
  rangeNodes: number = RANGE_NODES_MEAN,
): ZoneDraft {
  const { apex: _apex, parent: _parent, ...nodes } = whole;
  const bits = bitsFor(nodes.count, SHARD_OWNERS_MAX);
  const rangeBits = Math.min(bits, bitsFor(nodes.count, rangeNodes));
  return { nodes, bits, rangeBits };
}

/**
 * Copies the nodes [from, to), with their names and records, into one piece that is grouped by
 * range.
 */
export function dealNodes(
  zone: ZoneValue,
  index: Pick<ZoneIndex, "start" | "order">,
  draft: ZoneDraft,
  from: number,
  to: number,
  makeWords: MakeWords = ownWords,
): DealtNodes {
  const { nodes, rangeBits } = draft;
  // The records of node n are `order[start[n], start[n + 1])`.
  const { start, order } = index;
  const { owners: ownerCount } = nodes;
  const rangeCount = 2 ** rangeBits;
  const nodeStarts = new Uint32Array(rangeCount + 1);
  const octetStarts = new Uint32Array(rangeCount + 1);
  const recordStarts = new Uint32Array(rangeCount + 1);

  // Count the nodes, octets and records of each range.
  for (let node = from; node < to; node += 1) {
    // The top `rangeBits` bits of the mixed hash (the name's hash after `mixHash`) are the range.
    // Range `i` is counted at index `i + 1`, so that the running sums below become its start.
    const counter = shardOf(nodes.mixed[node]!, rangeBits) + 1;
    nodeStarts[counter]! += 1;
    octetStarts[counter]! += nodes.size[node]!;
    // The nodes from `ownerCount` on have no records: they are empty non-terminals, or have only
    // steered types.
    if (node >= ownerCount) continue;
    const end = start[node + 1]!;
    recordStarts[counter]! += end - start[node]!;
    for (let k = start[node]!; k < end; k += 1) {
      octetStarts[counter]! += rdataSizeOf(zone.records, order[k]!);
    }
  }

  // Turn the counts into start offsets.
  for (let i = 0; i < rangeCount; i += 1) {
    nodeStarts[i + 1]! += nodeStarts[i]!;
    // Each range begins at a multiple of 8. The engine copies shared memory octet by octet unless
    // both sides are aligned alike.
    octetStarts[i + 1] = (octetStarts[i + 1]! + octetStarts[i]! + 7) & ~7;
    recordStarts[i + 1]! += recordStarts[i]!;
  }

  const size = octetStarts[rangeCount]!;
  const out: DealtNodes = {
    words: makeWords(nodeStarts[rangeCount]! * DEALT_WORDS),
    octets: octetsIn(makeWords(Math.ceil(size / 4)), size),
    records: makeWords(recordStarts[rangeCount]! * RECORD_WORDS),
    nodeStarts,
    octetStarts,
    recordStarts,
  };
  copyNodes(zone, index, nodes, from, to, out);
  return out;
}

/** A view of the first `size` octets of an array of words. */
export function octetsIn({ buffer, byteOffset }: Uint32Array, size: number): Uint8Array {
  return new Uint8Array(buffer, byteOffset, size);
}

function rdataSizeOf(records: Uint32Array, record: number): number {
  // The size is the low half of the word, which it shares with the number of the file.
  return records[record * RECORD_WORDS + RECORD_FILE_RDATA_SIZE]! & 0xffff;
}

/** Copies the nodes into `out`, whose start offsets are already computed. */
function copyNodes(
  zone: ZoneValue,
  { start, order }: Pick<ZoneIndex, "start" | "order">,
  nodes: DraftNodes,
  from: number,
  to: number,
  out: DealtNodes,
): void {
  const { owners: ownerCount } = nodes;
  const ranges = out.nodeStarts.length - 1;
  const rangeBits = Math.log2(ranges);
  // The next free position of each range in the three arrays.
  const nodeNext = out.nodeStarts.slice();
  const octetNext = out.octetStarts.slice();
  const recordNext = out.recordStarts.slice();
  const { octets, records, words } = out;

  for (let node = from; node < to; node += 1) {
    const range = shardOf(nodes.mixed[node]!, rangeBits);
    const rangeAt = out.octetStarts[range]!;
    const nameAt = octetNext[range]!;
    const size = nodes.size[node]!;
    const nameBuffer = node < ownerCount ? zone.octets : namePoolOf(nodes, node);
    copyOctets(octets, nameAt, nameBuffer, nodes.at[node]!, size);

    // The RDATA follow the name. Each record is copied, and its offsets are made relative to the
    // range.
    let writeAt = nameAt + size;
    let recordCount = 0;
    if (node < ownerCount) {
      let word = recordNext[range]! * RECORD_WORDS;
      const end = start[node + 1]!;
      for (let k = start[node]!; k < end; k += 1, word += RECORD_WORDS) {
        const sourceWord = order[k]! * RECORD_WORDS;
        for (let w = 0; w < RECORD_WORDS; w += 1) records[word + w] = zone.records[sourceWord + w]!;
        const rdata = records[word + RECORD_RDATA]!;
        const rdataSize = records[word + RECORD_FILE_RDATA_SIZE]! & 0xffff;
        copyOctets(octets, writeAt, zone.octets, rdata, rdataSize);
        records[word + RECORD_OWNER] = nameAt - rangeAt;
        records[word + RECORD_RDATA] = writeAt - rangeAt;
        writeAt += rdataSize;
      }
      recordCount = end - start[node]!;
      recordNext[range] = recordNext[range]! + recordCount;
    }

    octetNext[range] = writeAt;
    const word = nodeNext[range]! * DEALT_WORDS;
    nodeNext[range] = nodeNext[range]! + 1;
    words[word + DEALT_HASH] = nodes.hash[node]!;
    words[word + DEALT_AT] = nameAt - rangeAt;
    words[word + DEALT_SIZE_FLAGS] = (nodes.flags[node]! << 8) | size;
    words[word + DEALT_RECORDS] = recordCount;
    words[word + DEALT_STEERED] = node < nodes.steered.length ? nodes.steered[node]! : 0;
  }
}

/**
 * The nodes of one range, in the order of the table, with their names and records. They are valid
 * until the next `gatherRange` on this thread.
 */
export interface RangeNodes {
  readonly count: number;
  /** The names and RDATA of this range alone. The records of a node keep their order. */
  readonly zone: ZoneValue;
  /** 0, 1, 2 …: the records are in order already. */
  readonly recordOrder: Uint32Array;
  /**
   * For each node: its mixed hash, which ascends; its hash; the offset of its name in
   * `zone.octets`; the size of that name; its NODE_FLAG_ bits.
   */
  readonly mixed: Uint32Array;
  readonly hash: Int32Array;
  readonly at: Uint32Array;
  readonly size: Uint8Array;
  readonly flags: Uint8Array;
  /** Node i has the records [first[i], end[i]). */
  readonly first: Uint32Array;
  readonly end: Uint32Array;
  /** The steered types of each node; null if no node of the zone has any. */
  readonly steered: readonly (readonly SteeredType[])[] | null;
}

/** Nodes of a range before they are sorted. */
interface UnsortedNodes {
  readonly zone: ZoneValue;
  /** DEALT_WORDS per node. */
  readonly words: Uint32Array;
  /** Where the records of each node begin, and the last ends. */
  readonly first: Uint32Array;
}

/** Joins one range from all pieces, and sorts its nodes by hash. */
export function gatherRange(
  zone: ZoneValue,
  draft: ZoneDraft,
  pieces: readonly DealtNodes[],
  range: number,
): RangeNodes {
  const unsorted = joinPieces(zone, pieces, range);
  const { words, first } = unsorted;
  const count = first.length - 1;
  const unsortedHashes = new Uint32Array(count);
  for (let i = 0; i < count; i += 1)
    unsortedHashes[i] = mixHash(words[i * DEALT_WORDS + DEALT_HASH]!);
  // Position `i` of the result gets the unsorted node `order[i]`.
  const { order, mixed } = sortByHash(unsortedHashes, count);
  orderCollisions(unsorted, order, mixed);

  const { steered, steeredKinds } = draft.nodes;
  const recordOrder = scratchWords(SCRATCH_ORDER, unsorted.zone.recordCount);
  for (let i = 0; i < recordOrder.length; i += 1) recordOrder[i] = i;
  const out = {
    count,
    mixed,
    recordOrder,
    zone: unsorted.zone,
    hash: new Int32Array(count),
    at: new Uint32Array(count),
    size: new Uint8Array(count),
    flags: new Uint8Array(count),
    first: new Uint32Array(count),
    end: new Uint32Array(count),
    steered: steered.length === 0 ? null : new Array<readonly SteeredType[]>(count),
  };

  for (let i = 0; i < count; i += 1) {
    const node = order[i]!;
    const word = node * DEALT_WORDS;
    const sizeFlags = words[word + DEALT_SIZE_FLAGS]!;
    out.hash[i] = words[word + DEALT_HASH]!;
    out.at[i] = words[word + DEALT_AT]!;
    // `size` is a Uint8Array, so the store drops the flags.
    out.size[i] = sizeFlags;
    out.flags[i] = sizeFlags >>> 8;
    out.first[i] = first[node]!;
    out.end[i] = first[node + 1]!;
    if (out.steered !== null) out.steered[i] = steeredKinds[words[word + DEALT_STEERED]!]!;
  }
  return out;
}

/**
 * Buffers that are reused for each range, because allocating fresh memory costs as much as the work
 * on it. They are not zeroed.
 */
const scratch = [new Uint32Array(0), new Uint32Array(0), new Uint32Array(0), new Uint32Array(0)];
let octetScratch = new Uint8Array(0);

/** Indices into `scratch`. */
const SCRATCH_NODES = 0;
const SCRATCH_RECORDS = 1;
const SCRATCH_FIRST_RECORDS = 2;
const SCRATCH_ORDER = 3;

function scratchWords(which: number, length: number): Uint32Array {
  if (scratch[which]!.length < length) scratch[which] = new Uint32Array(Math.ceil(length * 1.1));
  return scratch[which]!.subarray(0, length);
}

function scratchOctets(length: number): Uint8Array {
  if (octetScratch.length < length) octetScratch = new Uint8Array(Math.ceil(length * 1.1));
  return octetScratch.subarray(0, length);
}

/** Concatenates one range of all pieces, and adjusts the offsets in it. */
function joinPieces(zone: ZoneValue, pieces: readonly DealtNodes[], range: number): UnsortedNodes {
  // The total of this range over all pieces, by one of their three lists of starts.
  const sum = (starts: (piece: DealtNodes) => Uint32Array): number =>
    pieces.reduce((total, piece) => total + starts(piece)[range + 1]! - starts(piece)[range]!, 0);
  const count = sum((piece) => piece.nodeStarts);
  const recordCount = sum((piece) => piece.recordStarts);
  const words = scratchWords(SCRATCH_NODES, count * DEALT_WORDS);
  const records = scratchWords(SCRATCH_RECORDS, recordCount * RECORD_WORDS);
  const first = scratchWords(SCRATCH_FIRST_RECORDS, count + 1);
  first[0] = 0;
  const octets = scratchOctets(sum((piece) => piece.octetStarts));

  // How many nodes, octets and records the earlier pieces have added.
  let node = 0;
  let octetBase = 0;
  let record = 0;
  for (const piece of pieces) {
    const { nodeStarts, octetStarts, recordStarts } = piece;
    // The bounds of this range in an array of the piece that has `width` elements for each item.
    const boundsOf = (starts: Uint32Array, width: number): [number, number] => [
      starts[range]! * width,
      starts[range + 1]! * width,
    ];
    const [wordsFrom, wordsTo] = boundsOf(nodeStarts, DEALT_WORDS);
    for (let from = wordsFrom, to = node * DEALT_WORDS; from < wordsTo; )
      words[to++] = piece.words[from++]!;
    octets.set(piece.octets.subarray(...boundsOf(octetStarts, 1)), octetBase);
    const recordWords = piece.records.subarray(...boundsOf(recordStarts, RECORD_WORDS));
    records.set(recordWords, record * RECORD_WORDS);

    // The piece's offsets counted from its own part of the range, which now begins at `octetBase`.
    const nodeEnd = node + nodeStarts[range + 1]! - nodeStarts[range]!;
    for (let next = record; node < nodeEnd; node += 1) {
      words[node * DEALT_WORDS + DEALT_AT]! += octetBase;
      next += words[node * DEALT_WORDS + DEALT_RECORDS]!;
      first[node + 1] = next;
    }
    const recordEnd = record + recordStarts[range + 1]! - recordStarts[range]!;
    for (; record < recordEnd; record += 1) {
      records[record * RECORD_WORDS + RECORD_OWNER]! += octetBase;
      records[record * RECORD_WORDS + RECORD_RDATA]! += octetBase;
    }
    octetBase += octetStarts[range + 1]! - octetStarts[range]!;
  }
  return { zone: { ...zone, octets, records, recordCount }, words, first };
}

/** A loop is faster for short runs, such as most names; `set` for longer ones. */
function copyOctets(
  to: Uint8Array,
  toAt: number,
  from: Uint8Array,
  fromAt: number,
  size: number,
): void {
  if (size > 64) to.set(from.subarray(fromAt, fromAt + size), toAt);
  else for (let i = 0; i < size; i += 1) to[toAt + i] = from[fromAt + i]!;
}

/** Sorts nodes of equal hash by their names, so that equal zones give equal octets. */
function orderCollisions(unsorted: UnsortedNodes, order: Uint32Array, mixed: Uint32Array): void {
  for (let i = 0; i < order.length; ) {
    let end = i + 1;
    while (end < order.length && mixed[end] === mixed[i]) end += 1;
    if (end - i > 1) order.subarray(i, end).sort((a, b) => compareOwners(unsorted, a, b));
    i = end;
  }
}

function compareOwners({ zone, words }: UnsortedNodes, a: number, b: number): number {
  const aAt = words[a * DEALT_WORDS + DEALT_AT]!;
  const bAt = words[b * DEALT_WORDS + DEALT_AT]!;
  const aSize = words[a * DEALT_WORDS + DEALT_SIZE_FLAGS]! & 0xff;
  const bSize = words[b * DEALT_WORDS + DEALT_SIZE_FLAGS]! & 0xff;
  for (let i = 0; i < Math.min(aSize, bSize); i += 1) {
    const difference = zone.octets[aAt + i]! - zone.octets[bAt + i]!;
    if (difference !== 0) return difference;
  }
  return aSize - bSize;
}
