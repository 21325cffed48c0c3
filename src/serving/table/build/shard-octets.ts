// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the octets of one shard for build-shard.ts: its slots, its overflow, then its nodes. A
 * "node" is one name with its RRsets.
 *
 * Words of this file:
 *   steered   A type whose answer a policy chooses for each query. It has no records here.
 *   hints     The addresses in an SVCB or HTTPS record that are filled in for each answer.
 *   variant   One of the RRsets that a steered type, or an RRset with hints, can give.
 *   block     The signatures of all variants of one type, made in advance.
 *   overflow  The records of an RRset that do not fit into a message. Only transfers send them.
 */
import type { Fault, FaultKey } from "../../../base/common/faults.ts";
import { fault } from "../../../base/common/faults.ts";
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
import { putOverflow } from "../overflow.ts";
import { hintsFlagOf, putSigned, RR_FIXED_SIZE, type RRsetSource, rrsetFlagsOf } from "../rrset.ts";
import { placeEntries } from "../slots.ts";
import {
  align,
  beginSegment,
  endSegment,
  put8,
  put16,
  put32,
  putOctets,
  skip,
  type Writer,
} from "./writer.ts";
import type { RangeNodes } from "./zone-draft.ts";
import { NO_POLICY, type SteeredType } from "./zone-nodes.ts";

/** The state of writing one range. */
export interface Job {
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
export function putShard(job: Job, from: number, to: number): Fault | null {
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

/** A fault at the line of `record`, or at the zone as a whole if it is −1. */
export function zoneFault(key: FaultKey, zone: ZoneValue, record: number, detail: string): Fault {
  if (record < 0) return fault(key, { file: zone.files[0] ?? "", line: 0, column: 0 }, detail);
  const place = { file: recordFile(zone, record), line: recordLine(zone, record), column: 0 };
  return fault(key, place, detail);
}
