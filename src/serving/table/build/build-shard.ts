// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the shards of a zone: slots, nodes, RRsets, digest; range by range (zone-draft.ts).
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
  createSource,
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
  type DealtNodes,
  dealNodes,
  draftOf,
  gatherRange,
  type RangeNodes,
  type ZoneDraft,
} from "./zone-draft.ts";
import { NO_POLICY, type SteeredType, type ZoneNodes } from "./zone-nodes.ts";

/** The octets of some shards, one behind the other. */
export interface ShardRange {
  readonly octets: Uint8Array;
  /** Where each ends in `octets`. */
  readonly ends: Uint32Array;
  readonly digests: Uint8Array;
  /** Some RRset has hints (layout/table.ts T6). */
  readonly hinted: boolean;
}

/** What the shards are made of beside their nodes. */
export interface ShardInput {
  readonly zone: ZoneValue;
  readonly digest: Digest;
  /** Digests of the shards in force; of a new shard that equals the known one no octets are given. */
  readonly known?: Uint8Array;
}

/** Octets of a range that are copied out of the room they were written in: less than a full one has. */
const COPY_SIZE_MAX = 64 * 1024;

/** Octets that a zone's shards mostly take: more is made room for when it is needed. */
export function roomFor(records: number, nodes: number): number {
  return records * 40 + nodes * 48 + 4096;
}

/** Writes the shards of one range, into `memory` (zeros) as far as it suffices, and verifies them. */
export function buildRange(
  input: ShardInput,
  draft: ZoneDraft,
  pieces: readonly DealtNodes[],
  range: number,
  memory: Uint8Array | null = null,
): ShardRange | Fault {
  const { digest, known } = input;
  const { apex } = input.zone;
  const nodes = gatherRange(input.zone, draft, pieces, range);
  const count = 2 ** (draft.bits - draft.rangeBits);
  const first = range * count;
  const ends = new Uint32Array(count);
  const digests = new Uint8Array(count * DIGEST_SIZE);
  const room = roomFor(nodes.zone.recordCount, nodes.count);
  const w = writerOver(memory ?? scratchOctets(room));
  const job: Job = { w, nodes, source: createSource(nodes.zone), hinted: false };
  const context = {
    apexHash: nameHash(apex, 0, apex.length),
    apexSize: apex.length,
    policyCount: draft.nodes.policies.length,
    shardBits: draft.bits,
  };
  const knownSize = DIGEST_SIZE * 2 ** draft.bits;
  let views = viewsOf(w.octets);
  for (let shard = first, from = 0; shard < first + count; shard += 1) {
    const start = w.at;
    let to = from;
    while (to < nodes.count && shardOf(nodes.mixed[to]!, draft.bits) === shard) to += 1;
    const wrong = putShard(job, from, to);
    if (wrong !== null) return wrong;
    const octets = w.octets.subarray(start, w.at);
    const value = leafDigest(octets, digest);
    octets.set(value, layout.SEGMENT_DIGEST);
    digests.set(value, (shard - first) * DIGEST_SIZE);
    if (known?.length === knownSize && equalDigests(known, shard * DIGEST_SIZE, value, 0)) {
      octets.fill(0);
      w.at = start;
    } else {
      if (views.u8.buffer !== w.octets.buffer) views = viewsOf(w.octets);
      const part = { views, ref: start, length: w.at - start };
      const found = checkShard(part, { ...context, shard });
      if (found !== null) return found;
    }
    ends[shard - first] = w.at;
    from = to;
  }
  // Of a small zone the octets alone are kept, of a large one a copy would cost more than the room.
  const written = w.octets.subarray(0, w.at);
  const octets = w.at < COPY_SIZE_MAX ? written.slice() : written;
  return { octets, ends, digests, hinted: job.hinted };
}

/** One shard by itself: that of all `nodes`. `input.zone` holds their records. */
export function buildShard(
  input: ShardInput & { readonly index: ZoneIndex },
  whole: ZoneNodes,
): BuiltSegment | Fault {
  const { zone, index } = input;
  const draft = { ...draftOf(whole), rangeBits: 0 };
  const nodes = gatherRange(zone, draft, [dealNodes(zone, index, draft, 0, whole.count)], 0);
  const w = createWriter(roomFor(zone.recordCount, nodes.count));
  const job: Job = { w, nodes, source: createSource(nodes.zone), hinted: false };
  const wrong = putShard(job, 0, nodes.count);
  return wrong ?? sealLeaf(w, input.digest);
}

/** A fault at the line of `record`, or at the zone as a whole if it is −1. */
export function zoneFault(key: FaultKey, zone: ZoneValue, record: number, detail: string): Fault {
  if (record < 0) return fault(key, { file: zone.files[0] ?? "", line: 0, column: 0 }, detail);
  const place = { file: recordFile(zone, record), line: recordLine(zone, record), column: 0 };
  return fault(key, place, detail);
}

/** A range that is written. */
interface Job {
  readonly w: Writer;
  readonly nodes: RangeNodes;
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
  // A slot knows its node; nodes are written in their own order, so each must know its slot.
  if (slotOf.length < to - from) slotOf = new Uint32Array((to - from) * 2);
  for (let slot = 0; slot < slotCount; slot += 1) {
    const i = entries[slot]!;
    if (i >= 0) slotOf[i - from] = slots + slot * layout.SLOT_SIZE;
  }
  const beyond = putRecordsBeyond(job, from, to);
  for (let node = from; node < to; node += 1) {
    const slot = slotOf[node - from]!;
    put32(w, slot + layout.SLOT_HASH, nodes.hash[node]!);
    put32(w, slot + layout.SLOT_TARGET, w.at - start);
    const wrong = putNode(job, start, node, beyond);
    if (wrong !== null) return wrong;
  }
  endSegment(w, start);
  return null;
}

/** Records of a shard that are in no template; null for none. */
type Beyond = ReadonlySet<number> | null;

/** T9 of layout/table.ts, for nodes [from, to). */
function putRecordsBeyond({ w, nodes }: Job, from: number, to: number): Beyond {
  const { zone, recordOrder } = nodes;
  const rrsets: RRset[] = [];
  const all = new Set<number>();
  for (let node = from; node < to; node += 1) {
    const end = nodes.end[node]!;
    let size = 0;
    for (let i = nodes.first[node]!; i < end; i += 1)
      size += RR_FIXED_SIZE + recordRdataSize(zone, i);
    if (size <= rrsetSizeMax(NAME_SIZE_MAX)) continue;
    const owner = zone.octets.subarray(nodes.at[node]!, nodes.at[node]! + nodes.size[node]!);
    for (let i = nodes.first[node]!, next = i; i < end; i = next) {
      const type = recordType(zone, i);
      while (next < end && recordType(zone, next) === type) next += 1;
      const records = recordOrder.subarray(i, next);
      const beyond = type === Type.RRSIG ? [] : recordsBeyond(zone, records, owner.length);
      if (beyond.length === 0 || beyond.length === records.length) continue;
      for (const record of beyond) all.add(record);
      const rdatas = beyond.map((record) => recordRdata(zone, record));
      rrsets.push({ owner, type, ttl: lowestTtl(zone, records), rdatas });
    }
  }
  putOverflow(w, zone.apex, rrsets);
  return all.size === 0 ? null : all;
}

function lowestTtl(zone: ZoneValue, records: Uint32Array): number {
  return records.reduce((ttl, record) => Math.min(ttl, recordTtl(zone, record)), TTL_MAX);
}

/** As putSigned, without the records that are in the overflow. */
function putWithout(
  { w, nodes: { zone, recordOrder }, source }: Job,
  beyond: ReadonlySet<number>,
  run: readonly [number, number],
  signatures: readonly [number, number],
): number {
  const records = recordOrder.subarray(...run);
  const kept = records.filter((record) => !beyond.has(record));
  const order = Uint32Array.from([...kept, ...recordOrder.subarray(...signatures)]);
  const ttl = lowestTtl(zone, records);
  return putSigned(w, source, order, [0, kept.length], [kept.length, order.length], ttl);
}

const NONE: readonly SteeredType[] = [];

/** Writes a node, its refs and its own labels; then its RRsets and blocks of variants. */
function putNode(job: Job, start: number, node: number, beyond: Beyond): Fault | null {
  const { w, nodes, source } = job;
  const { zone, recordOrder: order } = nodes;
  const tailored = nodes.steered?.[node] ?? NONE;
  const hasBlocks = tailored !== NONE && tailored.some(({ signed }) => signed !== undefined);
  const steered = hasBlocks ? tailored.filter(({ policy }) => policy !== NO_POLICY) : tailored;
  const first = nodes.first[node]!;
  const end = nodes.end[node]!;
  let count = steered.length;
  let signed = end;
  for (let i = first, last = -1; i < end; i += 1) {
    const type = recordType(zone, i);
    if (type !== last && type !== Type.RRSIG) count += 1;
    else if (type !== last) signed = i;
    last = type;
  }
  if (count > NODE_TYPES_MAX)
    return zoneFault("TABLE_NODE_TOO_FULL", zone, first, `${count} RR types`);
  const ownerSize = nodes.size[node]! - zone.apex.length;
  const here = skip(w, layout.NODE_SIZE + count * layout.RRSET_REF_SIZE + ownerSize);
  align(w, 4);
  const list = hasBlocks ? skip(w, count * 4) : 0;
  put16(w, here + layout.NODE_FLAGS, nodes.flags[node]!);
  put8(w, here + layout.NODE_RRSET_COUNT, count);
  put8(w, here + layout.NODE_OWNER_SIZE, ownerSize);
  const refs = here + layout.NODE_SIZE;
  const owner = refs + count * layout.RRSET_REF_SIZE;
  const { octets } = zone;
  const nameAt = nodes.at[node]!;
  for (let i = 0; i < ownerSize; i += 1) w.octets[owner + i] = octets[nameAt + i]!;

  let ref = refs;
  let next = 0;
  for (let i = first; i < end; ) {
    const type = recordType(zone, i);
    for (; next < steered.length && steered[next]!.type < type; next += 1) {
      ref = putRef(w, ref, steered[next]!.type, RRSET_FLAG_STEERED, steered[next]!.policy);
    }
    let to = i + 1;
    while (to < end && recordType(zone, to) === type) to += 1;
    if (type === Type.RRSIG) {
      i = to;
      continue;
    }
    const [from, signedTo] = signaturesFrom(zone, order, signed, end, type);
    const rrset =
      beyond === null
        ? putSigned(w, source, order, [i, to], [from, signedTo])
        : putWithout(job, beyond, [i, to], [from, signedTo]);
    if (rrset < 0) {
      return zoneFault("TABLE_RRSET_TOO_LARGE", zone, i, nameToText(octets, nameAt));
    }
    const hints = hintsFlagOf(source, i, to);
    if (hints !== 0) job.hinted = true;
    const flags = rrsetFlagsOf(source, i) | hints | (from < signedTo ? RRSET_FLAG_SIGNED : 0);
    ref = putRef(w, ref, type, flags, rrset - start);
    signed = signedTo;
    i = to;
  }
  for (; next < steered.length; next += 1) {
    ref = putRef(w, ref, steered[next]!.type, RRSET_FLAG_STEERED, steered[next]!.policy);
  }
  if (hasBlocks) putBlocks(w, here, list, tailored);
  return null;
}

/** T10 of layout/table.ts, for the node at `node`, whose RRsets are written. */
function putBlocks(w: Writer, node: number, list: number, tailored: readonly SteeredType[]): void {
  for (let i = 0; i < w.octets[node + layout.NODE_RRSET_COUNT]!; i += 1) {
    const ref = node + layout.NODE_SIZE + i * layout.RRSET_REF_SIZE;
    const type = w.view.getUint16(ref + layout.RRSET_REF_TYPE, true);
    const block = tailored.find((one) => one.type === type)?.signed;
    if (block === undefined) continue;
    const flags = w.view.getUint16(ref + layout.RRSET_REF_FLAGS, true);
    put16(w, ref + layout.RRSET_REF_FLAGS, flags | RRSET_FLAG_VARIANTS);
    put32(w, list + i * 4, putOctets(w, block) - node);
  }
}

function putRef(w: Writer, at: number, type: number, flags: number, data: number): number {
  put16(w, at + layout.RRSET_REF_TYPE, type);
  put16(w, at + layout.RRSET_REF_FLAGS, flags);
  put32(w, at + layout.RRSET_REF_DATA, data);
  return at + layout.RRSET_REF_SIZE;
}
