// SPDX-License-Identifier: Apache-2.0
/**
 * Compiles a parsed zone into its shards and the fields of its header. It runs in the compiler
 * threads. The result can be passed to the control thread, which places it in the table (patch.ts).
 * The steps:
 *
 *   prepareZone   nodes                                            once
 *   dealNodes     pieces of the zone by range (zone-draft.ts)      by any threads, in any order
 *   buildRange    the shards of a range (build-shard.ts)           by any threads, in any order
 *   joinRanges    the zone                                         once
 *
 * A "node" is a name of the zone with its RRsets, and a "shard" a hash table of some of the nodes.
 * A "range" is a run of consecutive shards, and a "piece" a run of the zone's nodes. All shards of
 * a range are in one buffer: a million owners make four thousand shards, and as many buffers would
 * cost more than their content. The header is not completed here, since it has offsets that only
 * the table's allocator can assign, and policy numbers that only the steering segment knows.
 *
 * Invariants
 *   B1  Equal zone values and steered owners give equal octets, whatever the order of records and
 *       owners in the value: nodes are sorted by (mixed hash, hash, name).
 *   B2  The mixed hash of an owner is its name's hash after `mixHash`. Its top shardBits bits
 *       choose the shard, and its low bits the first slot to try: two independent parts of one
 *       number.
 *   B3  Steered types name policies by their place in the zone's own sorted list, so a new policy
 *       elsewhere changes no shard.
 *   B4  The octets do not depend on how shards were divided into ranges.
 */

import type { Fault } from "../../../base/common/faults.ts";
import { bad, good, type Result } from "../../../base/common/result.ts";
import { scratchOctets } from "../../../base/common/slab.ts";
import { SEGMENT_KIND_ZONE_SHARD } from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { nameToText } from "../../../dns/protocol/names.ts";
import { get32 } from "../../../dns/protocol/sink.ts";
import {
  findRRset,
  indexZone,
  type MakeBuffer,
  type ZoneIndex,
} from "../../../dns/zone/owner-index.ts";
import { type RRset, recordRdata, TTL_MAX, zoneOfRRsets } from "../../../dns/zone/records.ts";
import { soaSerial } from "../../../dns/zone/serial.ts";
import { findDenialForm, findSignatureRange, withoutNsec3 } from "../../../dns/zone/signed.ts";
import type { Steered } from "../../../dns/zone/steered.ts";
import type { ZoneValue } from "../../../dns/zone/value.ts";
import { DIGEST_SIZE, type Digest } from "../digest.ts";
import { createRRsetSource, putSigned } from "../rrset.ts";
import type { SignedFacts } from "../signed-facts.ts";
import { type BuiltDenial, buildDenial, NO_DENIAL } from "./build-denial.ts";
import { buildRange, type ShardRange } from "./build-shard.ts";
import { zoneFault } from "./shard-octets.ts";
import {
  beginSegment,
  createWriter,
  endSegment,
  put32,
  sealLeaf,
  skip,
  writerOver,
} from "./writer.ts";
import {
  createZoneDraft,
  dealNodes,
  type MakeWords,
  ownWords,
  type ZoneDraft,
} from "./zone-draft.ts";
import { gatherNodes } from "./zone-nodes.ts";

/**
 * The 2^shardBits shard segments, concatenated in `parts`. A part is the buffer of one range, and
 * each has the same number of shards.
 */
export interface BuiltShards {
  readonly parts: readonly Uint8Array[];
  /**
   * Shard i takes [at[i], at[i + 1]) of the concatenated parts. It is empty if it equals the
   * published shard.
   */
  readonly at: Uint32Array;
  /** DIGEST_SIZE octets per shard, including the shards that were left out. */
  readonly digests: Uint8Array;
  /**
   * The builder has verified the shards (open-shard.ts). Never true of shards that were read from
   * disk.
   */
  readonly verified: boolean;
}

/** The octets of shard `i`; none if it was left out. */
export function shardOctets({ parts, at }: BuiltShards, i: number): Uint8Array {
  const perPart = (at.length - 1) / parts.length;
  const part = Math.floor(i / perPart);
  // `at` counts over all parts, so the start of this part is subtracted.
  const from = at[part * perPart]!;
  return parts[part]!.subarray(at[i]! - from, at[i + 1]! - from);
}

/** A zone ready to be placed. Plain data over ArrayBuffers. */
export interface BuiltZone {
  /** Lower-case wire form. */
  readonly apex: Uint8Array;
  readonly serial: number;
  /** Nodes, empty non-terminals included. */
  readonly ownerCount: number;
  /** The zone has 2^shardBits shards. */
  readonly shardBits: number;
  readonly shards: BuiltShards;
  /**
   * The SOA with the TTL of negative answers, followed by its signatures, in the table's format for
   * RRsets. Empty for a zone without data.
   */
  readonly negativeSoa: Uint8Array;
  /** The SOA is signed. */
  readonly signed: boolean;
  /** Some SVCB or HTTPS RRset has address hints that are filled in for each answer. */
  readonly hinted: boolean;
  /** The NSEC or NSEC3 chain. */
  readonly denial: BuiltDenial;
  /** Ids of the policies that the zone uses, sorted. */
  readonly policies: readonly string[];
  /** Only if Azimuth has signed it. */
  readonly signing?: BuiltSigning | undefined;
}

export interface BuiltSigning {
  /** The unsigned zone. */
  readonly source: BuiltZone;
  /** What it was signed with. */
  readonly facts: SignedFacts;
  /** How many signatures this server has made for this version; the others were reused. */
  readonly made?: number;
}

export interface ZoneInput {
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  /** The names and types that policies answer for. */
  readonly steered: Steered;
  readonly digest: Digest;
  /**
   * Digests of the published shards. A new shard that equals the published one is returned without
   * octets.
   */
  readonly known?: Uint8Array;
}

/** Builds a checked zone. Faults: no SOA, an RRset or node beyond its bound, colliding names. */
export function buildZone(input: ZoneInput): Result<BuiltZone> {
  // The shards are built without the NSEC3 records. Those go into the denial segments below.
  const nodeInput = { ...input, ...selectNodeRecords(input.zone, input.index) };
  const draft = prepareZone(nodeInput);
  // Only a fault has a `key`.
  if ("key" in draft) return bad([draft]);

  // On a single thread, one piece has all nodes.
  const pieces = [dealNodes(nodeInput.zone, nodeInput.index, draft, 0, draft.nodes.count)];
  const ranges: ShardRange[] = [];
  for (let i = 0; i < 2 ** draft.rangeBits; i += 1) {
    const range = buildRange(nodeInput, draft, pieces, i);
    if ("key" in range) return bad([range]);
    ranges.push(range);
  }

  const denial = buildDenial(input.zone, input.index, input.digest);
  if ("key" in denial) return bad([denial]);
  return good(joinRanges(nodeInput, draft, ranges, denial));
}

/** The part of a zone that becomes nodes: everything but its NSEC3 chain. */
export function selectNodeRecords(
  zone: ZoneValue,
  index: ZoneIndex,
  make?: MakeBuffer,
): { readonly zone: ZoneValue; readonly index: ZoneIndex } {
  return findDenialForm(zone, index)?.kind === "nsec3" ? withoutNsec3(zone, make) : { zone, index };
}

/**
 * Lists the nodes of a zone, and decides its numbers of shards and ranges. Returns a fault if it
 * has no SOA. `makeWords` allocates the arrays, in shared memory if other threads are to read them.
 */
export function prepareZone(
  input: Pick<ZoneInput, "zone" | "index" | "steered">,
  makeWords: MakeWords = ownWords,
): ZoneDraft | Fault {
  const { zone, index } = input;
  const apex = index.find(zone.apex, 0, zone.apex.length);
  if (findRRset(zone, index, apex, Type.SOA) < 0) {
    // −1: the fault concerns no single record.
    return zoneFault("TABLE_NO_SOA", zone, -1, nameToText(zone.apex));
  }
  return createZoneDraft(gatherNodes(zone, index, input.steered, makeWords));
}

/** Assembles the zone from all its ranges, which have equally many shards and are in order. */
export function joinRanges(
  { zone, index }: Pick<ZoneInput, "zone" | "index">,
  draft: ZoneDraft,
  ranges: readonly ShardRange[],
  denial: BuiltDenial = NO_DENIAL,
): BuiltZone {
  const count = 2 ** draft.bits;
  const at = new Uint32Array(count + 1);
  const digests = new Uint8Array(count * DIGEST_SIZE);

  // The `ends` of a range count from its own start, and `at` from the start of the first range.
  let shard = 0;
  for (const range of ranges) {
    const from = at[shard]!;
    digests.set(range.digests, shard * DIGEST_SIZE);
    for (const end of range.ends) {
      shard += 1;
      at[shard] = from + end;
    }
  }

  const apex = index.find(zone.apex, 0, zone.apex.length);
  return {
    apex: zone.apex.slice(),
    ...describeSoa(zone, index, apex),
    hinted: ranges.some((range) => range.hinted),
    denial,
    ownerCount: draft.nodes.count,
    shardBits: draft.bits,
    shards: { parts: ranges.map((range) => range.octets), at, digests, verified: true },
    policies: draft.nodes.policies,
  };
}

/**
 * The placeholder of a zone that is configured and has no data: one empty shard, no SOA. Its header
 * has the flag EXPIRED, so that its names are not answered from an enclosing zone.
 */
export function buildEmptyZone(apex: Uint8Array, digest: Digest): BuiltZone {
  const w = createWriter(64);
  const start = beginSegment(w, SEGMENT_KIND_ZONE_SHARD, layout.ZONE_SHARD_SIZE);
  put32(w, start + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SLOT_COUNT, 1);
  skip(w, layout.SLOT_SIZE);
  endSegment(w, start);
  const shard = sealLeaf(w, digest);

  return {
    apex: apex.slice(),
    serial: 0,
    ownerCount: 0,
    shardBits: 0,
    shards: {
      parts: [shard.octets],
      at: Uint32Array.of(0, shard.octets.length),
      digests: shard.digest.slice(),
      verified: false,
    },
    negativeSoa: new Uint8Array(0),
    signed: false,
    hinted: false,
    denial: NO_DENIAL,
    policies: [],
  };
}

export type SoaFields = Pick<BuiltZone, "serial" | "negativeSoa" | "signed">;

/** What a zone header takes from these RRsets: a SOA, and its signatures if it has any. */
export function soaFields(apex: Uint8Array, soa: readonly RRset[]): SoaFields {
  const zone = zoneOfRRsets(apex, soa);
  // The apex is the only owner here, so its index is 0.
  return describeSoa(zone, indexZone(zone), 0);
}

/** Like `soaFields`, for a whole zone. `apex` is the index of the SOA's owner. */
function describeSoa(zone: ZoneValue, index: ZoneIndex, apex: number): SoaFields {
  const soa = findRRset(zone, index, apex, Type.SOA);
  const negative = writerOver(scratchOctets(512));
  const rdata = recordRdata(zone, index.order[soa]!);
  // The last field of the SOA, MINIMUM, limits the TTL of negative answers (RFC 2308 §3).
  const minimum = Math.min(get32(rdata, rdata.length - 4), TTL_MAX);
  const signatures = findSignatureRange(zone, index, apex, Type.SOA);
  // Writes the one SOA record and its signatures, with a TTL of at most `minimum`.
  putSigned(negative, createRRsetSource(zone), index.order, [soa, soa + 1], signatures, minimum);
  return {
    serial: soaSerial(rdata),
    negativeSoa: negative.octets.slice(0, negative.at),
    signed: signatures[0] < signatures[1],
  };
}
