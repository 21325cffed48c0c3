// SPDX-License-Identifier: Apache-2.0
/**
 * The digest of a zone for its ZONEMD record, by the scheme SIMPLE (RFC 8976 §3.3), and its verification (§4).
 *
 * Neither a zone value nor the table has its records in canonical order. So each record is written into one
 * buffer, in a form whose order by octets is canonical, and only the offsets are sorted:
 *
 *   key of the owner │ 0 │ type │ RDATA
 *
 * In the key of an owner the labels go from right to left, and each ends with 0. The octets 0 and 1
 * are escaped as `1 1` and `1 2`. So `www.example.org.` is `org 0 example 0 www 0`. No label begins
 * with 0, so the records of a name come before those of its children.
 */
import { compareOctets, sameOctets } from "../../base/common/octets.ts";
import { Type } from "../protocol/iana.ts";
import { equalName, nameSize } from "../protocol/names.ts";
import { canonicalRdata, lowersNames } from "../protocol/rdata.ts";
import { createSink, get16, get32, reserve, type Sink } from "../protocol/sink.ts";
import { recordOwner, recordRdata, recordTtl, recordType } from "./records.ts";
import { soaSerial } from "./serial.ts";
import type { ZoneValue } from "./value.ts";

export const SCHEME_SIMPLE = 1;
export const ALGORITHM_SHA384 = 1;
/** The hash functions by algorithm number (RFC 8976 §5.3). */
const HASH_NAMES: Readonly<Record<number, HashName>> = { 1: "sha384", 2: "sha512" };
/** The size of serial, scheme and algorithm, which precede the digest. */
export const ZONEMD_HEAD_SIZE = 6;
/** Octets that are hashed at a time. */
const CHUNK_SIZE = 64 * 1024;

type HashName = "sha384" | "sha512";

export type CreateHash = (name: HashName) => {
  update(octets: Uint8Array): unknown;
  digest(): Uint8Array;
};

/** `owner` is in lower case. */
export type AddRecord = (owner: Uint8Array, type: number, ttl: number, rdata: Uint8Array) => void;

/** Why the zone does not match its ZONEMD; null if it does. */
export function verifyZonemd(zone: ZoneValue, createHash: CreateHash): string | null {
  const listRecords = (add: AddRecord): void => {
    for (let i = 0; i < zone.recordCount; i += 1)
      add(recordOwner(zone, i), recordType(zone, i), recordTtl(zone, i), recordRdata(zone, i));
  };

  let serial = -1;
  const zonemds: Uint8Array[] = [];
  listRecords((owner, type, _ttl, rdata) => {
    if ((type !== Type.SOA && type !== Type.ZONEMD) || !equalName(owner, zone.apex)) return;
    if (type === Type.SOA) serial = soaSerial(rdata);
    else if (!zonemds.some((other) => sameOctets(other, rdata))) zonemds.push(rdata);
  });
  if (zonemds.length === 0) return "the zone has no ZONEMD";

  // The RDATA begins with the serial (four octets), the scheme and the hash algorithm.
  const supported = zonemds.filter(
    (rdata) => rdata[4] === SCHEME_SIMPLE && rdata[5]! in HASH_NAMES,
  );
  if (supported.length === 0) return "no ZONEMD has the scheme SIMPLE with SHA-384 or SHA-512";
  if (new Set(supported.map((rdata) => rdata[5])).size < supported.length)
    return "two ZONEMD records have the same scheme and algorithm";

  const current = supported.filter((rdata) => get32(rdata, 0) === serial);
  if (current.length === 0)
    return `the ZONEMD is for serial ${get32(supported[0]!, 0)}, but the SOA has ${serial}`;

  const matches = (rdata: Uint8Array): boolean => {
    const digest = digestZone(zone.apex, listRecords, createHash(HASH_NAMES[rdata[5]!]!));
    return sameOctets(digest, rdata.subarray(ZONEMD_HEAD_SIZE));
  };
  return current.some(matches) ? null : `the records of serial ${serial} do not match the ZONEMD`;
}

/**
 * Computes the digest. `listRecords` may give the records in any order, with duplicates, and with
 * the ZONEMD itself.
 */
export function digestZone(
  apex: Uint8Array,
  listRecords: (add: AddRecord) => void,
  hash: ReturnType<CreateHash>,
): Uint8Array {
  const { keys, owners, rows, count } = collectRecords(apex, listRecords);
  // The size of a record's sort key, which ends where that of the next record begins.
  const sizeOf = (i: number): number => rows[(i + 1) * ROW_SIZE]! - rows[i * ROW_SIZE]!;
  const compare = (a: number, b: number): number =>
    compareOctets(keys, rows[a * ROW_SIZE]!, sizeOf(a), keys, rows[b * ROW_SIZE]!, sizeOf(b));
  const order = Uint32Array.from({ length: count }, (_, i) => i).sort(compare);

  const chunk = createSink(apex);
  const flush = (): void => {
    hash.update(chunk.octets.subarray(0, chunk.at));
    chunk.at = 0;
  };
  chunk.at = 0;
  for (const [position, i] of order.entries()) {
    // A duplicate is hashed only once.
    if (position > 0 && compare(order[position - 1]!, i) === 0) continue;

    const row = i * ROW_SIZE;
    const [typeAt, ownerAt, ttl] = [rows[row + 1]!, rows[row + 2]!, rows[row + 3]!];
    const rdata = keys.subarray(typeAt + 2, rows[row + ROW_SIZE]);
    // The record in wire form: owner, type, class IN (`0, 1`), TTL, RDLENGTH and RDATA.
    append(chunk, owners.subarray(ownerAt, ownerAt + nameSize(owners, ownerAt, owners.length)));
    append(chunk, [keys[typeAt]!, keys[typeAt + 1]!, 0, 1]);
    append(chunk, [ttl >>> 24, ttl >>> 16, ttl >>> 8, ttl, rdata.length >> 8, rdata.length]);
    append(chunk, rdata);
    if (chunk.at >= CHUNK_SIZE) flush();
  }
  flush();
  return hash.digest();
}

/**
 * The numbers in `rows` for each record: the offsets of its sort key and of its type in `keys`, the
 * offset of its owner in `owners`, and its TTL.
 */
const ROW_SIZE = 4;

/**
 * Writes the sort key (owner, type and RDATA) of each record into `keys`, and its owner as it is
 * into `owners`. `rows` says where they are.
 */
function collectRecords(apex: Uint8Array, listRecords: (add: AddRecord) => void) {
  const [keys, owners] = [createSink(apex), createSink(apex)];
  const rows: number[] = [];

  listRecords((owner, type, ttl, rdata) => {
    // §3.3.1.1: the digest cannot cover itself, or its signatures.
    const covered = type === Type.RRSIG ? get16(rdata, 0) : type;
    if (covered === Type.ZONEMD && equalName(owner, apex)) return;

    const keyAt = keys.at;
    appendNameKey(keys, owner, 0);
    append(keys, [0, type >> 8, type]);
    rows.push(keyAt, keys.at - 2, owners.at, ttl);
    append(keys, lowersNames(type) ? canonicalRdata(type, rdata) : rdata);
    append(owners, owner);
  });

  const count = rows.length / ROW_SIZE;
  // One more offset marks the end of the last key.
  rows.push(keys.at);
  return { keys: keys.octets, owners: owners.octets, rows, count };
}

/** Appends the sort key of the labels from `at` on, last label first. */
function appendNameKey(sink: Sink, name: Uint8Array, at: number): void {
  if (name[at] === 0) return;
  const end = at + 1 + name[at]!;
  appendNameKey(sink, name, end);

  reserve(sink, 2 * (end - at));
  for (let i = at + 1; i < end; i += 1) {
    const octet = name[i]!;
    if (octet <= 1) sink.octets[sink.at++] = 1;
    sink.octets[sink.at++] = octet <= 1 ? octet + 1 : octet;
  }
  sink.octets[sink.at++] = 0;
}

/** Appends octets. Of a larger number only the low octet is written. */
function append(sink: Sink, octets: ArrayLike<number>): void {
  reserve(sink, octets.length);
  sink.octets.set(octets, sink.at);
  sink.at += octets.length;
}
