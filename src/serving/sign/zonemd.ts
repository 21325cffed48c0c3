// SPDX-License-Identifier: Apache-2.0
/**
 * Adds a ZONEMD to a zone, signed or not (RFC 8976 §3).
 *
 * The apex gets a placeholder first, so that the chain lists the type. When all else is signed, the digest is
 * computed from the finished segments, which are what a transfer sends. Then the apex is written once more.
 */
import type { Fault } from "../../base/common/faults.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { coveredBy, type RRset } from "../../dns/zone/records.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import {
  type AddRecord,
  ALGORITHM_SHA384,
  digestZone,
  SCHEME_SIMPLE,
  ZONEMD_HEAD_SIZE,
} from "../../dns/zone/zonemd.ts";
import { type BuiltZone, shardOctets } from "../table/build/build-zone.ts";
import type { BuiltSegment } from "../table/build/writer.ts";
import { readDenial } from "../table/denial-entries.ts";
import { editShard } from "../table/edit/write-nodes.ts";
import { viewsOf } from "../table/reader.ts";
import { readShard, type ShardNode } from "../table/shard-nodes.ts";
import { apexKey } from "../table/table-image.ts";
import { zoneNode } from "../table/zone-records.ts";
import { createBatch, signBatch, signRRset } from "./batch.ts";
import { type Basis, sliceOfShard, type Tools } from "./draft.ts";
import { locateSegments } from "./edit-chain.ts";
import { findSignedRecords } from "./node.ts";
import { verifySignedShard } from "./parts.ts";
import { makeSigningFault } from "./refusal.ts";
import { type Place, type Source, shardOfName, type ZoneInTable } from "./source.ts";

const SHA384_SIZE = 48;

/** Why the zone cannot have a ZONEMD of ours; null if it can. */
export function findZonemdObstacle({ apex, policies, hinted, signed }: BuiltZone): Fault | null {
  const report = (reason: string): Fault =>
    makeSigningFault("ZONEMD_NOT_MADE", `${nameToText(apex)} gets no ZONEMD, because ${reason}`);

  if (signed) return report("it is signed elsewhere");
  if (policies.length > 0) return report("it has steered names or ALIAS records");
  return hinted ? report("it has automatic hints") : null;
}

export function servesZonemd({ views, header }: ZoneInTable): boolean {
  return zoneNode(views, header, header.apex)?.rrsets.has(Type.ZONEMD) === true;
}

/** Removes the ZONEMD of the source, which the first change would make wrong. */
export function dropZonemd(apex: ShardNode): ShardNode {
  const rrsets = new Map(apex.rrsets);
  rrsets.delete(Type.ZONEMD);
  return { ...apex, rrsets };
}

/**
 * Adds a ZONEMD whose digest is all zeros. Its RDATA is the serial (4 octets), the scheme, the hash
 * algorithm and the digest.
 */
export function addPlaceholder(apex: ShardNode): ShardNode {
  const { owner, ttl, rdatas } = apex.rrsets.get(Type.SOA)!;
  const rdata = new Uint8Array(ZONEMD_HEAD_SIZE + SHA384_SIZE);
  new DataView(rdata.buffer).setUint32(0, soaSerial(rdatas[0]!));
  rdata.set([SCHEME_SIMPLE, ALGORITHM_SHA384], 4);

  const placeholder = { owner, type: Type.ZONEMD, ttl, rdatas: [rdata] };
  return { ...apex, rrsets: new Map(apex.rrsets).set(Type.ZONEMD, placeholder) };
}

export interface DigestInput {
  readonly source: Source;
  /** With the placeholder. Segments without octets are those of `inForce`. */
  readonly zone: BuiltZone;
  /** The published zone. */
  readonly inForce: ZoneInTable | null;
  /** The keys and validity periods to sign with; null if the zone is not signed. */
  readonly basis: Basis | null;
}

/** The shard of the apex, with the digest in the place of the placeholder. */
export function writeZonemd(input: DigestInput, tools: Tools): BuiltSegment {
  const { source, zone, basis } = input;
  const { apex, policies } = zone;
  const shard = shardOfName(source, apex);
  const { views, ref } = locateShard(input, shard);
  const node = readShard(views, ref, apex).get(apexKey(apex))!;

  const placeholder = node.rrsets.get(Type.ZONEMD)!;
  const rdata = Uint8Array.from(placeholder.rdatas[0]!);
  const digest = digestZone(apex, (add) => listRecords(input, add), tools.createHash("sha384"));
  rdata.set(digest, ZONEMD_HEAD_SIZE);
  const zonemd = { ...placeholder, rdatas: [rdata] };

  const rrsets = new Map(node.rrsets).set(Type.ZONEMD, zonemd);
  // Only the RRSIGs of the ZONEMD are made again. An unsigned zone has none, so `basis` is not
  // needed then.
  const signatures = node.signatures.map((set) =>
    coveredBy(set) === Type.ZONEMD ? signZonemd(basis!, shard, zonemd, tools) : set,
  );
  const edit = { name: apex, node: { ...node, rrsets, signatures } };
  const target = { apex, policies, digest: tools.digest };
  return verifySignedShard(source, shard, editShard(target, views, ref, [edit]));
}

function locateShard({ zone, inForce }: DigestInput, shard: number): Place {
  const octets = shardOctets(zone.shards, shard);
  if (octets.length > 0) return { views: viewsOf(octets), ref: 0 };
  return { views: inForce!.views, ref: inForce!.header.shardRefs[shard]! };
}

/**
 * Passes every record of the zone to `add`: those of the shards, then the NSEC3 records, which only
 * the denial segments have.
 */
function listRecords(input: DigestInput, add: AddRecord): void {
  const { apex, shardBits, denial } = input.zone;
  const addAll = (rrsets: Iterable<RRset>): void => {
    for (const { owner, type, ttl, rdatas } of rrsets)
      for (const rdata of rdatas) add(owner, type, ttl, rdata);
  };

  for (let shard = 0; shard < 1 << shardBits; shard += 1) {
    const { views, ref } = locateShard(input, shard);
    for (const { rrsets, signatures } of readShard(views, ref, apex).values()) {
      addAll(rrsets.values());
      addAll(signatures);
    }
  }

  const places = input.inForce
    ? locateSegments(denial.segments, input.inForce)
    : denial.segments.map(({ octets }) => ({ views: viewsOf(octets), ref: 0 }));
  for (const { views, ref } of places) addAll(readDenial(views, ref, apex));
}

/**
 * Signs the ZONEMD. If it is unchanged, it keeps its published signature, since a new one would
 * change the zone under the same serial.
 */
function signZonemd(basis: Basis, shard: number, zonemd: RRset, { signer }: Tools): RRset {
  const { before, zoneSigners, windows } = basis;
  const old = before && zoneNode(before.views, before.header, zonemd.owner);
  const reusable = findSignedRecords(old, Type.ZONEMD);

  const batch = createBatch(zonemd.owner);
  const rdatas = signRRset(
    batch,
    zonemd,
    zoneSigners,
    windows[sliceOfShard(basis, shard)]!,
    reusable,
  );
  signBatch(batch, signer);
  return { ...zonemd, type: Type.RRSIG, rdatas };
}
