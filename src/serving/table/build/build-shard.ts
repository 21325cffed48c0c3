// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the shards of a zone. A shard is a hash table with a share of the zone's names: slots,
 * then the nodes. A "node" is one name with its RRsets. Consecutive shards form a "range", which is
 * one thread's unit of work (zone-draft.ts).
 *
 * Words of this file:
 *   steered   A type whose answer a policy chooses for each query. It has no records here.
 *   hints     The addresses in an SVCB or HTTPS record that are filled in for each answer.
 *   variant   One of the RRsets that a steered type, or an RRset with hints, can give.
 *   block     The signatures of all variants of one type, made in advance.
 *   overflow  The records of an RRset that do not fit into a message. Only transfers send them.
 *
 * Every shard is verified as soon as it is written, against the data of its zone. At that moment it
 * is in the processor's cache, and several threads can share the work. The control thread would
 * have to read everything from main memory, and would delay its other work.
 */
import type { Fault, FaultKey } from "../../../base/common/faults.ts";
import { fault } from "../../../base/common/faults.ts";
import { nameHash } from "../../../base/common/hash.ts";
import { scratchOctets } from "../../../base/common/slab.ts";
import {
  RRSET_FLAG_SIGNED,
  RRSET_FLAG_STEERED,
  RRSET_FLAG_VARIANTS,
  SEGMENT_KIND_ZONE_SHARD,
} from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { NAME_SIZE_MAX, NODE_TYPES_MAX, rrsetSizeMax } from "../../../base/layout/limits.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { nameToText } from "../../../dns/protocol/names.ts";
import { recordsBeyond } from "../../../dns/zone/fit.ts";
import type { ZoneIndex } from "../../../dns/zone/owner-index.ts";
import {
  type RRset,
  recordFile,
  recordLine,
  recordRdata,
  recordRdataSize,
  recordTtl,
  recordType,
  TTL_MAX,
} from "../../../dns/zone/records.ts";
import { signaturesFrom } from "../../../dns/zone/signed.ts";
import type { ZoneValue } from "../../../dns/zone/value.ts";
import { DIGEST_SIZE, type Digest, equalDigests, leafDigest } from "../digest.ts";
import { checkShard } from "../open/open-zone.ts";
import { putOverflow } from "../overflow.ts";
import { viewsOf } from "../reader.ts";
import {
  createRRsetSource,
  hintsFlagOf,
  putSigned,
  RR_FIXED_SIZE,
  type RRsetSource,
  rrsetFlagsOf,
} from "../rrset.ts";
import { placeEntries, shardOf } from "../slots.ts";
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
  sealLeaf,
  skip,
  type Writer,
  writerOver,
} from "./writer.ts";
import {
  createZoneDraft,
  type DealtNodes,
  dealNodes,
  gatherRange,
  type RangeNodes,
  type ZoneDraft,
} from "./zone-draft.ts";
import { NO_POLICY, type SteeredType, type ZoneNodes } from "./zone-nodes.ts";

/** The concatenated octets of the shards of one range. */
export interface ShardRange {
  readonly octets: Uint8Array;
  /** Where each shard ends in `octets`. A shard that equals the published one has no octets. */
  readonly ends: Uint32Array;
  /** DIGEST_SIZE octets for each shard. */
  readonly digests: Uint8Array;
  /** Some RRset has hints. */
  readonly hinted: boolean;
}

/** The inputs of building shards, apart from their nodes. */
export interface ShardInput {
  readonly zone: ZoneValue;
  readonly digest: Digest;
  /**
   * Digests of the published shards. A new shard that equals the published one is returned without
   * octets.
   */
  readonly known?: Uint8Array;
}

/** A range below this size is copied out of its oversized buffer. A full range is larger. */
const COPY_SIZE_MAX = 64 * 1024;

/** Estimates the octets that shards need. The writer grows if that is too little. */
export function estimateShardOctets(records: number, nodes: number): number {
  return records * 40 + nodes * 48 + 4096;
}

/**
 * Writes the shards of range number `range` and verifies them. `draft` has the numbers of shards
 * and ranges. Each of the `pieces` is a copy of some of the zone's nodes, grouped by range
 * (zone-draft.ts). The shards are written into `memory`, which must be zeroed, if that is large
 * enough.
 */
export function buildRange(
  input: ShardInput,
  draft: ZoneDraft,
  pieces: readonly DealtNodes[],
  range: number,
  memory: Uint8Array | null = null,
): ShardRange | Fault {
  const { digest, known } = input;
  const { apex } = input.zone;
  // From here on, `nodes` are those of this range alone, and `nodes.zone` has only their records.
  const nodes = gatherRange(input.zone, draft, pieces, range);

  // The number of shards in a range, and the first shard of this one.
  const shardCount = 2 ** (draft.bits - draft.rangeBits);
  const firstShard = range * shardCount;
  const ends = new Uint32Array(shardCount);
  const digests = new Uint8Array(shardCount * DIGEST_SIZE);
  const room = estimateShardOctets(nodes.zone.recordCount, nodes.count);
  const w = writerOver(memory ?? scratchOctets(room));
  const job: Job = { w, nodes, source: createRRsetSource(nodes.zone), hinted: false };

  const zoneFacts = {
    apexHash: nameHash(apex, 0, apex.length),
    apexSize: apex.length,
    policyCount: draft.nodes.policies.length,
    shardBits: draft.bits,
  };
  // `known` can be compared only if the published zone has the same number of shards.
  const knownSize = DIGEST_SIZE * 2 ** draft.bits;
  let views = viewsOf(w.octets);

  // The nodes are sorted by their mixed hash (the name's hash after `mixHash`), whose top bits
  // choose the shard. So each shard has a run of nodes, [from, to).
  for (let shard = firstShard, from = 0; shard < firstShard + shardCount; shard += 1) {
    const start = w.at;
    let to = from;
    while (to < nodes.count && shardOf(nodes.mixed[to]!, draft.bits) === shard) to += 1;
    const writeFault = putShard(job, from, to);
    if (writeFault !== null) return writeFault;

    const octets = w.octets.subarray(start, w.at);
    const shardDigest = leafDigest(octets, digest);
    octets.set(shardDigest, layout.SEGMENT_DIGEST);
    digests.set(shardDigest, (shard - firstShard) * DIGEST_SIZE);
    if (known?.length === knownSize && equalDigests(known, shard * DIGEST_SIZE, shardDigest, 0)) {
      // The shard is published already, so it is taken back. The writer needs its unused octets to
      // be zero.
      octets.fill(0);
      w.at = start;
    } else {
      // The writer may have grown into a new buffer.
      if (views.u8.buffer !== w.octets.buffer) views = viewsOf(w.octets);
      const part = { views, ref: start, length: w.at - start };
      const checkFault = checkShard(part, { ...zoneFacts, shard });
      if (checkFault !== null) return checkFault;
    }
    ends[shard - firstShard] = w.at;
    from = to;
  }

  // A small result is copied, which frees the buffer. For a large one the copy would cost more than
  // it saves.
  const written = w.octets.subarray(0, w.at);
  const octets = w.at < COPY_SIZE_MAX ? written.slice() : written;
  return { octets, ends, digests, hinted: job.hinted };
}

/** Builds a single shard that holds all the nodes of `whole`. `input.zone` holds their records. */
export function buildShard(
  input: ShardInput & { readonly index: ZoneIndex },
  whole: ZoneNodes,
): BuiltSegment | Fault {
  const { zone, index } = input;
  // With `rangeBits` 0 there is only one range, number 0, and it has all nodes.
  const draft = { ...createZoneDraft(whole), rangeBits: 0 };
  const nodes = gatherRange(zone, draft, [dealNodes(zone, index, draft, 0, whole.count)], 0);
  const w = createWriter(estimateShardOctets(zone.recordCount, nodes.count));
  const job: Job = { w, nodes, source: createRRsetSource(nodes.zone), hinted: false };
  const fault = putShard(job, 0, nodes.count);
  return fault ?? sealLeaf(w, input.digest);
}

/** A fault at the line of `record`, or at the zone as a whole if it is −1. */
export function zoneFault(key: FaultKey, zone: ZoneValue, record: number, detail: string): Fault {
  if (record < 0) return fault(key, { file: zone.files[0] ?? "", line: 0, column: 0 }, detail);
  const place = { file: recordFile(zone, record), line: recordLine(zone, record), column: 0 };
  return fault(key, place, detail);
}

/** The state of writing one range. */
interface Job {
  readonly w: Writer;
  /**
   * The nodes of the range. Their records are sorted by node and type, so `recordOrder` is simply
   * 0, 1, 2 …, and a position in it is also the number of a record.
   */
  readonly nodes: RangeNodes;
  /** What `putSigned` reads the records from. */
  readonly source: RRsetSource;
  /** Some RRset that was written has hints. */
  hinted: boolean;
}

/** Scratch of putShard: the offset of each node's slot. */
let slotOf = new Uint32Array(1024);

/** Writes the shard of nodes [from, to) of the range. */
function putShard(job: Job, from: number, to: number): Fault | null {
  const { w, nodes } = job;
  const placement = placeEntries(nodes.mixed, from, to);
  if (placement === null) {
    const { zone } = nodes;
    return zoneFault("TABLE_HASH_FLOOD", zone, -1, `in the zone ${nameToText(zone.apex)}`);
  }

  const { slotCount, probeMax, entries } = placement;
  const start = beginSegment(w, SEGMENT_KIND_ZONE_SHARD, layout.ZONE_SHARD_SIZE);
  const head = start + layout.SEGMENT_SIZE;
  put32(w, head + layout.ZONE_SHARD_SLOT_COUNT, slotCount);
  put32(w, head + layout.ZONE_SHARD_PROBE_MAX, probeMax);
  put32(w, head + layout.ZONE_SHARD_NODE_COUNT, to - from);
  const slots = skip(w, slotCount * layout.SLOT_SIZE);

  // `entries` has the node of each slot, or a negative number for a free one. Nodes are written in
  // their own order, so the reverse is needed.
  if (slotOf.length < to - from) slotOf = new Uint32Array((to - from) * 2);
  for (let slot = 0; slot < slotCount; slot += 1) {
    const i = entries[slot]!;
    if (i >= 0) slotOf[i - from] = slots + slot * layout.SLOT_SIZE;
  }

  const overflow = putOverflowRecords(job, from, to);
  for (let node = from; node < to; node += 1) {
    const slot = slotOf[node - from]!;
    put32(w, slot + layout.SLOT_HASH, nodes.hash[node]!);
    put32(w, slot + layout.SLOT_TARGET, w.at - start);
    const fault = putNode(job, start, node, overflow);
    if (fault !== null) return fault;
  }
  endSegment(w, start);
  return null;
}

/**
 * The records of a shard that do not fit into an answer, and so are stored in its overflow; null
 * for none.
 */
type OverflowRecords = ReadonlySet<number> | null;

/** Writes the overflow of nodes [from, to), and returns the records that are in it. */
function putOverflowRecords({ w, nodes }: Job, from: number, to: number): OverflowRecords {
  const { zone, recordOrder } = nodes;
  const rrsets: RRset[] = [];
  const overflow = new Set<number>();
  for (let node = from; node < to; node += 1) {
    const end = nodes.end[node]!;
    let size = 0;
    for (let i = nodes.first[node]!; i < end; i += 1)
      size += RR_FIXED_SIZE + recordRdataSize(zone, i);
    // If all records of the node fit into an answer even with the longest owner, each of its RRsets
    // does.
    if (size <= rrsetSizeMax(NAME_SIZE_MAX)) continue;

    const owner = zone.octets.subarray(nodes.at[node]!, nodes.at[node]! + nodes.size[node]!);
    // Each round takes one RRset: the records [i, next).
    for (let i = nodes.first[node]!, next = i; i < end; i = next) {
      const type = recordType(zone, i);
      while (next < end && recordType(zone, next) === type) next += 1;
      const records = recordOrder.subarray(i, next);
      // The records that do not fit into a message behind the earlier ones.
      const excess = type === Type.RRSIG ? [] : recordsBeyond(zone, records, owner.length);
      // An RRset of which no record fits is left as it is, and `putNode` reports it as too large.
      if (excess.length === 0 || excess.length === records.length) continue;
      for (const record of excess) overflow.add(record);
      const rdatas = excess.map((record) => recordRdata(zone, record));
      rrsets.push({ owner, type, ttl: lowestTtl(zone, records), rdatas });
    }
  }

  putOverflow(w, zone.apex, rrsets);
  return overflow.size === 0 ? null : overflow;
}

function lowestTtl(zone: ZoneValue, records: Uint32Array): number {
  return records.reduce((ttl, record) => Math.min(ttl, recordTtl(zone, record)), TTL_MAX);
}

/**
 * Like `putSigned`, which writes an RRset with its signatures, but without the records that are in
 * the overflow. `run` and `signatures` are the positions [from, to) of the RRset's records and of
 * its RRSIGs.
 */
function putWithoutOverflow(
  { w, nodes: { zone, recordOrder }, source }: Job,
  overflow: ReadonlySet<number>,
  run: readonly [number, number],
  signatures: readonly [number, number],
): number {
  const records = recordOrder.subarray(...run);
  const kept = records.filter((record) => !overflow.has(record));
  const order = Uint32Array.from([...kept, ...recordOrder.subarray(...signatures)]);
  const ttl = lowestTtl(zone, records);
  return putSigned(w, source, order, [0, kept.length], [kept.length, order.length], ttl);
}

const NO_TYPES: readonly SteeredType[] = [];

/**
 * Writes a node. Its parts are, in this order: its header; an entry for each type; its labels; the
 * list of its blocks, if it has any; its RRsets; its blocks. An entry (RRsetRef in the layout) has
 * the type, flags, and the offset of the RRset or the number of the policy. `shardAt` is the offset
 * of the shard.
 */
function putNode(job: Job, shardAt: number, node: number, overflow: OverflowRecords): Fault | null {
  const { w, nodes, source } = job;
  const { zone, recordOrder: order } = nodes;
  // The types whose answer depends on the client are of two kinds: steered types, and static RRsets
  // with hints that have a block. The latter have NO_POLICY. They get their entry from their
  // records, so `steered` leaves them out. The field `signed` is the block of a type, not a flag.
  const clientDependent = nodes.steered?.[node] ?? NO_TYPES;
  const hasBlocks =
    clientDependent !== NO_TYPES && clientDependent.some(({ signed }) => signed !== undefined);
  const steered = hasBlocks
    ? clientDependent.filter(({ policy }) => policy !== NO_POLICY)
    : clientDependent;
  const first = nodes.first[node]!;
  const end = nodes.end[node]!;

  // Count the types. RRSIGs get no entry: they are stored behind the RRset that they cover.
  // `signaturesStart` becomes the node's first RRSIG, or stays `end` if it has none.
  let typeCount = steered.length;
  let signaturesStart = end;
  for (let i = first, previousType = -1; i < end; i += 1) {
    const type = recordType(zone, i);
    if (type !== previousType && type !== Type.RRSIG) typeCount += 1;
    else if (type !== previousType) signaturesStart = i;
    previousType = type;
  }
  if (typeCount > NODE_TYPES_MAX)
    return zoneFault("TABLE_NODE_TOO_FULL", zone, first, `${typeCount} RR types`);

  // Only the labels in front of the apex are stored.
  const ownerSize = nodes.size[node]! - zone.apex.length;
  const nodeAt = skip(w, layout.NODE_SIZE + typeCount * layout.RRSET_REF_SIZE + ownerSize);
  align(w, 4);
  // One word for each type: the offset of its block from the node, or 0.
  const blockList = hasBlocks ? skip(w, typeCount * 4) : 0;
  put16(w, nodeAt + layout.NODE_FLAGS, nodes.flags[node]!);
  put8(w, nodeAt + layout.NODE_RRSET_COUNT, typeCount);
  put8(w, nodeAt + layout.NODE_OWNER_SIZE, ownerSize);
  const entriesAt = nodeAt + layout.NODE_SIZE;
  const labelsAt = entriesAt + typeCount * layout.RRSET_REF_SIZE;
  const { octets } = zone;
  const nameAt = nodes.at[node]!;
  for (let i = 0; i < ownerSize; i += 1) w.octets[labelsAt + i] = octets[nameAt + i]!;

  // Write one entry for each type in ascending order. Each round takes one static RRset, the
  // records [i, to), after the steered types that sort before it.
  let entryAt = entriesAt;
  let nextSteered = 0;
  for (let i = first; i < end; ) {
    const type = recordType(zone, i);
    for (; nextSteered < steered.length && steered[nextSteered]!.type < type; nextSteered += 1) {
      entryAt = putTypeEntry(
        w,
        entryAt,
        steered[nextSteered]!.type,
        RRSET_FLAG_STEERED,
        steered[nextSteered]!.policy,
      );
    }
    let to = i + 1;
    while (to < end && recordType(zone, to) === type) to += 1;
    if (type === Type.RRSIG) {
      i = to;
      continue;
    }

    const [rrsigFrom, rrsigTo] = signaturesFrom(zone, order, signaturesStart, end, type);
    // The offset of the written RRset; negative if it is too large.
    const rrsetAt =
      overflow === null
        ? putSigned(w, source, order, [i, to], [rrsigFrom, rrsigTo])
        : putWithoutOverflow(job, overflow, [i, to], [rrsigFrom, rrsigTo]);
    if (rrsetAt < 0) {
      return zoneFault("TABLE_RRSET_TOO_LARGE", zone, i, nameToText(octets, nameAt));
    }
    const hintsFlag = hintsFlagOf(source, i, to);
    if (hintsFlag !== 0) job.hinted = true;
    const flags =
      rrsetFlagsOf(source, i) | hintsFlag | (rrsigFrom < rrsigTo ? RRSET_FLAG_SIGNED : 0);
    entryAt = putTypeEntry(w, entryAt, type, flags, rrsetAt - shardAt);
    // RRSIGs are sorted by the type that they cover, so the next search can begin behind these.
    signaturesStart = rrsigTo;
    i = to;
  }

  // The steered types above the last static one.
  for (; nextSteered < steered.length; nextSteered += 1) {
    entryAt = putTypeEntry(
      w,
      entryAt,
      steered[nextSteered]!.type,
      RRSET_FLAG_STEERED,
      steered[nextSteered]!.policy,
    );
  }
  if (hasBlocks) putBlocks(w, nodeAt, blockList, clientDependent);
  return null;
}

/**
 * Appends the blocks to the node at `nodeAt`, whose RRsets are written. It flags the entry of each
 * type that has a block, and stores the block's offset in the list at `blockList`.
 */
function putBlocks(
  w: Writer,
  nodeAt: number,
  blockList: number,
  clientDependent: readonly SteeredType[],
): void {
  for (let i = 0; i < w.octets[nodeAt + layout.NODE_RRSET_COUNT]!; i += 1) {
    const entryAt = nodeAt + layout.NODE_SIZE + i * layout.RRSET_REF_SIZE;
    const type = w.view.getUint16(entryAt + layout.RRSET_REF_TYPE, true);
    const block = clientDependent.find((entry) => entry.type === type)?.signed;
    if (block === undefined) continue;
    const flags = w.view.getUint16(entryAt + layout.RRSET_REF_FLAGS, true);
    put16(w, entryAt + layout.RRSET_REF_FLAGS, flags | RRSET_FLAG_VARIANTS);
    put32(w, blockList + i * 4, putOctets(w, block) - nodeAt);
  }
}

/**
 * Fills the entry at `at`, and returns the offset of the next one. `data` is the offset of the
 * RRset in its shard, or the number of the policy for a steered type.
 */
function putTypeEntry(w: Writer, at: number, type: number, flags: number, data: number): number {
  put16(w, at + layout.RRSET_REF_TYPE, type);
  put16(w, at + layout.RRSET_REF_FLAGS, flags);
  put32(w, at + layout.RRSET_REF_DATA, data);
  return at + layout.RRSET_REF_SIZE;
}
