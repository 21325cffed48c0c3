// SPDX-License-Identifier: Apache-2.0
/**
 * The wire form of a secondary zone, in which it is received, saved and compiled: its records one
 * after the other, as in a message, with lower-case owners and without compression.
 *
 * A difference is appended in the same form. For each owner that it changes, it has a record of
 * type ANY, which deletes the earlier records of that owner (RFC 2136 §2.5.3), and then the new ones.
 *
 * Invariant
 *   as-scanned  The value of a regular zone equals what the zone file scanner reads from its text, with one
 *               record on each line. Any other zone is scanned as text, so all findings come from the scanner.
 *
 * Its readers in C++ are native/src/zones/record_run.hh and `scan_wire` of small_zone.hh.
 */
import { Class, isMetaType, Type } from "../protocol/iana.ts";
import { isSubdomainAt, LABEL_SIZE_MAX, NAME_SIZE_MAX, ROOT_NAME } from "../protocol/names.ts";
import { validRdata } from "../protocol/rdata.ts";
import { createSink, get16, get32, put16, put32, reserve, type Sink } from "../protocol/sink.ts";
import { hashOwners } from "./chunks.ts";
import { receivedRecordToLine } from "./master.ts";
import type { MakeBuffer } from "./owner-index.ts";
import { type RRset, recordOwner, recordRdata, recordTtl, recordType } from "./records.ts";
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

/** Type, class, TTL and the length of the RDATA, at the offsets 0, 2, 4 and 8. */
const HEAD_SIZE = 10;

export interface WireRecord extends Omit<RRset, "rdatas"> {
  readonly rdata: Uint8Array;
}

/** Creates the buffer for a zone. Most zones fit into its first size. */
export const createWire = (): Sink => createSink(ROOT_NAME, 1024);

/** A view of the records that were written. */
export const wireOf = ({ octets, at }: Sink): Uint8Array => octets.subarray(0, at);

export function putWireRecord(sink: Sink, { owner, type, ttl, rdata }: WireRecord): void {
  reserve(sink, owner.length + HEAD_SIZE + rdata.length);
  sink.octets.set(owner, sink.at);
  sink.at += owner.length;
  put16(sink, type);
  put16(sink, Class.IN);
  put32(sink, ttl);
  put16(sink, rdata.length);
  sink.octets.set(rdata, sink.at);
  sink.at += rdata.length;
}

export function putWireRRsets(sink: Sink, rrsets: Iterable<RRset>): void {
  for (const { owner, type, ttl, rdatas } of rrsets)
    for (const rdata of rdatas) putWireRecord(sink, { owner, type, ttl, rdata });
}

export function putWireValue(sink: Sink, zone: ZoneValue): void {
  for (let i = 0; i < zone.recordCount; i += 1) putWireRecord(sink, readRecord(zone, i));
}

export function putWireDeletion(sink: Sink, owner: Uint8Array): void {
  putWireRecord(sink, { owner, type: Type.ANY, ttl: 0, rdata: new Uint8Array(0) });
}

/** `changes` has each changed owner, with all RRsets that it has afterwards. */
export function encodeDifference(
  changes: readonly { readonly owner: Uint8Array; readonly after: readonly RRset[] }[],
): Uint8Array {
  const sink = createWire();
  for (const { owner, after } of changes) {
    putWireDeletion(sink, owner);
    putWireRRsets(sink, after);
  }
  return wireOf(sink);
}

/**
 * Returns the records that remain after all differences, as a value that points into `wire`. It is
 * valid only if `isRegularZone` holds. Null if the octets are no records.
 */
export function readWireZone(
  wire: Uint8Array,
  { apex, file }: { readonly apex: Uint8Array; readonly file: string },
  make: MakeBuffer = (size) => new ArrayBuffer(size),
): ZoneValue | null {
  const recordCount = countRecords(wire);
  if (recordCount < 0) return null;

  const records = new Uint32Array(make(recordCount * RECORD_WORDS * 4));
  const deletions: number[] = [];
  for (let i = 0, at = 0; i < recordCount; i += 1) {
    const head = skipName(wire, at);
    const word = i * RECORD_WORDS;
    const type = get16(wire, head);
    const rdataSize = get16(wire, head + 8);
    records[word + RECORD_OWNER] = at;
    records[word + RECORD_SIZE_TYPE] = ((head - at) << 16) | type;
    records[word + RECORD_TTL] = get32(wire, head + 4);
    records[word + RECORD_RDATA] = head + HEAD_SIZE;
    records[word + RECORD_FILE_RDATA_SIZE] = rdataSize;
    records[word + RECORD_LINE] = i + 1;
    if (type === Type.ANY) deletions.push(i);
    at = head + HEAD_SIZE + rdataSize;
  }

  const zone = { apex, octets: wire, records, recordCount, files: [file] };
  return deletions.length === 0 ? zone : applyDeletions(zone, deletions);
}

/** Returns -1 if a record is malformed. */
function countRecords(wire: Uint8Array): number {
  let [count, at] = [0, 0];
  for (; at < wire.length; count += 1) {
    const head = skipName(wire, at);
    if (head < 0 || head + HEAD_SIZE > wire.length || get16(wire, head + 2) !== Class.IN) return -1;
    at = head + HEAD_SIZE + get16(wire, head + 8);
  }
  return at === wire.length ? count : -1;
}

/** Returns the end of a name, or -1 if it is malformed or has an upper-case letter. */
function skipName(wire: Uint8Array, from: number): number {
  for (let at = from; at < wire.length && at - from < NAME_SIZE_MAX; ) {
    const size = wire[at]!;
    if (size === 0) return at + 1;
    if (size > LABEL_SIZE_MAX) return -1;
    for (const end = (at += 1) + size; at < end; at += 1)
      if (wire[at]! >= 0x41 && wire[at]! <= 0x5a) return -1;
  }
  return -1;
}

/** Removes each deletion, and the earlier records of its owner. It reuses the words of `zone`. */
function applyDeletions(zone: ZoneValue, deletions: readonly number[]): ZoneValue {
  const { records } = zone;
  const hashes = new Int32Array(zone.recordCount);
  hashOwners(zone, hashes);

  const keyOf = (record: number): string => String.fromCharCode(...recordOwner(zone, record));
  // The hashes save a string for each record whose owner has not changed.
  const changedHashes = new Set(deletions.map((record) => hashes[record]));
  const lastDeletions = new Map(deletions.map((record) => [keyOf(record), record]));

  let count = 0;
  for (let i = 0; i < zone.recordCount; i += 1) {
    if (changedHashes.has(hashes[i]) && i <= (lastDeletions.get(keyOf(i)) ?? -1)) continue;
    for (let word = 0; word < RECORD_WORDS; word += 1)
      records[count * RECORD_WORDS + word] = records[i * RECORD_WORDS + word]!;
    count += 1;
  }
  return { ...zone, records: records.subarray(0, count * RECORD_WORDS), recordCount: count };
}

/** Whether all records are inside of the zone and have valid data, so that the scanner has no finding. */
export function isRegularZone(zone: ZoneValue): boolean {
  const { apex, octets, records } = zone;
  for (let i = 0; i < zone.recordCount; i += 1) {
    const at = records[i * RECORD_WORDS + RECORD_OWNER]!;
    const ownerSize = records[i * RECORD_WORDS + RECORD_SIZE_TYPE]! >>> 16;
    const type = recordType(zone, i);
    if (isMetaType(type) || !isSubdomainAt(octets, at, ownerSize, apex)) return false;
    if (!validRdata(type, recordRdata(zone, i))) return false;
  }
  return true;
}

/** Yields the records of `readWireZone` as the lines of a master file, in ASCII. */
export function* generateWireLines(zone: ZoneValue): Generator<string> {
  for (let i = 0; i < zone.recordCount; i += 1) yield receivedRecordToLine(readRecord(zone, i));
}

export function wireZoneToText(zone: ZoneValue): Uint8Array {
  const sink = createWire();
  for (const line of generateWireLines(zone)) {
    reserve(sink, line.length);
    for (let k = 0; k < line.length; k += 1) sink.octets[sink.at + k] = line.charCodeAt(k);
    sink.at += line.length;
  }
  return wireOf(sink);
}

function readRecord(zone: ZoneValue, record: number): WireRecord {
  return {
    owner: recordOwner(zone, record),
    type: recordType(zone, record),
    ttl: recordTtl(zone, record),
    rdata: recordRdata(zone, record),
  };
}
