// SPDX-License-Identifier: Apache-2.0
/**
 * Accessors for the records of a parsed zone (value.ts), and the `RRset` type with its order and
 * keys.
 *
 * The accessors keep the word arithmetic of `value.ts` in one place. They allocate nothing, except
 * those that return a view. `zoneOfRRsets` builds a zone that arrives as records and not as text,
 * as in transfers and tests.
 */

import { Type } from "../protocol/iana.ts";
import { compareNames, lowerInPlace, lowerName } from "../protocol/names.ts";
import { equalRdata } from "../protocol/rdata.ts";
import { createSink, get16, reserve } from "../protocol/sink.ts";
import {
  RECORD_FILE_RDATA_SIZE,
  RECORD_LINE,
  RECORD_OWNER,
  RECORD_RDATA,
  RECORD_SIZE_TYPE,
  RECORD_TTL,
  RECORD_WORDS,
  type ZoneValue,
} from "./value.ts";

/** RFC 2181 §8: a TTL has 31 bits. */
export const TTL_MAX = 0x7fff_ffff;

export function recordType(zone: ZoneValue, record: number): number {
  return zone.records[record * RECORD_WORDS + RECORD_SIZE_TYPE]! & 0xffff;
}

/** The TTL in force, in seconds. Any TTL above 2^31 - 1 counts as zero (RFC 2181 §8). */
export function recordTtl(zone: ZoneValue, record: number): number {
  const ttl = zone.records[record * RECORD_WORDS + RECORD_TTL]!;
  return ttl > TTL_MAX ? 0 : ttl;
}

/** Offset of the owner in `zone.octets`. */
export function recordOwnerAt(zone: ZoneValue, record: number): number {
  return zone.records[record * RECORD_WORDS + RECORD_OWNER]!;
}

export function recordOwnerSize(zone: ZoneValue, record: number): number {
  return zone.records[record * RECORD_WORDS + RECORD_SIZE_TYPE]! >>> 16;
}

/** Offset of the RDATA in `zone.octets`. */
export function recordRdataAt(zone: ZoneValue, record: number): number {
  return zone.records[record * RECORD_WORDS + RECORD_RDATA]!;
}

export function recordRdataSize(zone: ZoneValue, record: number): number {
  return zone.records[record * RECORD_WORDS + RECORD_FILE_RDATA_SIZE]! & 0xffff;
}

/** A view of the owner. */
export function recordOwner(zone: ZoneValue, record: number): Uint8Array {
  const at = recordOwnerAt(zone, record);
  return zone.octets.subarray(at, at + recordOwnerSize(zone, record));
}

/** A view of the RDATA. */
export function recordRdata(zone: ZoneValue, record: number): Uint8Array {
  const at = recordRdataAt(zone, record);
  return zone.octets.subarray(at, at + recordRdataSize(zone, record));
}

/** The file that contains the record. */
export function recordFile(zone: ZoneValue, record: number): string {
  return zone.files[zone.records[record * RECORD_WORDS + RECORD_FILE_RDATA_SIZE]! >>> 16] ?? "";
}

/** The record's line in its file, counted from 1. */
export function recordLine(zone: ZoneValue, record: number): number {
  return zone.records[record * RECORD_WORDS + RECORD_LINE]!;
}

/** The type that an RRSIG covers: the first field of its RDATA (RFC 4034 §3.1). */
export function coveredType(zone: ZoneValue, record: number): number {
  return get16(zone.octets, recordRdataAt(zone, record));
}

/** All records of one owner and type, as a value of its own. RDATA in canonical order. */
export interface RRset {
  /** Lower case. */
  readonly owner: Uint8Array;
  readonly type: number;
  /** Seconds. */
  readonly ttl: number;
  readonly rdatas: readonly Uint8Array[];
  /** It has the type number of ALIAS, and is served as data (aliases.ts). */
  readonly isOpaque?: true;
}

/** Returns the covered type of an RRSIG set, and the type itself of any other RRset. */
export function coveredBy({ type, rdatas }: RRset): number {
  return type === Type.RRSIG ? get16(rdatas[0]!, 0) : type;
}

/**
 * Canonical order: by owner (RFC 4034 §6.1), then by type, and RRSIGs by the type that they cover.
 */
export function compareRRsets(a: RRset, b: RRset): number {
  return (
    compareNames(a.owner, b.owner) ||
    a.type - b.type ||
    (a.type === Type.RRSIG ? get16(a.rdatas[0]!, 0) - get16(b.rdatas[0]!, 0) : 0)
  );
}

/** A map key for an RRset within a zone. All RRSIGs of one owner have the same key. */
export function rrsetKey({ owner, type }: Pick<RRset, "owner" | "type">): string {
  return `${type} ${String.fromCharCode(...owner)}`;
}

/**
 * Like `rrsetKey`, but RRSIGs get a key for each covered type, since each such set has its own TTL
 * (RFC 4034 §3). Pass `covered` if the RRset has no RDATA to read it from.
 */
export function signedKey(
  rrset: Pick<RRset, "owner" | "type"> & { readonly rdatas?: readonly Uint8Array[] },
  covered: number = rrset.type === Type.RRSIG ? get16(rrset.rdatas![0]!, 0) : 0,
): string {
  return rrset.type === Type.RRSIG ? `${covered}/${rrsetKey(rrset)}` : rrsetKey(rrset);
}

/** Whether two RRsets of one owner and type hold the same records, in whatever order. */
export function equalRecords(a: RRset, b: RRset): boolean {
  if (a.rdatas.length !== b.rdatas.length) return false;
  const { type } = a;
  return a.rdatas.every((rdata) => b.rdatas.some((other) => equalRdata(type, other, rdata)));
}

/** Builds a zone value from RRsets. `file` is the name that faults use for their source. */
export function zoneOfRRsets(apex: Uint8Array, rrsets: Iterable<RRset>, file = ""): ZoneValue {
  const sink = createSink(apex);
  const words: number[] = [];
  const put = (octets: Uint8Array): number => {
    reserve(sink, octets.length);
    sink.octets.set(octets, sink.at);
    sink.at += octets.length;
    return sink.at - octets.length;
  };

  let previousOwner: Uint8Array | null = null;
  let ownerAt = 0;
  for (const { owner, type, ttl, rdatas } of rrsets) {
    if (owner !== previousOwner) {
      ownerAt = put(owner);
      lowerInPlace(sink.octets, ownerAt, owner.length);
      previousOwner = owner;
    }
    for (const rdata of rdatas) {
      const sizeType = ((owner.length << 16) | type) >>> 0;
      // The six words of a record (value.ts). File index and line are 0.
      words.push(ownerAt, sizeType, ttl, put(rdata), rdata.length, 0);
    }
  }

  return {
    apex: lowerName(apex),
    octets: sink.octets.slice(0, sink.at),
    records: Uint32Array.from(words),
    recordCount: words.length / RECORD_WORDS,
    files: [file],
  };
}

/**
 * Copies a zone into SharedArrayBuffers of the exact size, which other threads can read without
 * another copy.
 */
export function packZone(zone: ZoneValue): ZoneValue {
  const octets = new Uint8Array(new SharedArrayBuffer(zone.octets.length));
  octets.set(zone.octets);
  const size = zone.recordCount * RECORD_WORDS;
  const records = new Uint32Array(new SharedArrayBuffer(size * 4));
  records.set(zone.records.subarray(0, size));
  return { ...zone, octets, records };
}

/** Octets of memory that a zone takes. */
export function valueSize({ octets, records }: ZoneValue): number {
  return octets.length + records.byteLength;
}
