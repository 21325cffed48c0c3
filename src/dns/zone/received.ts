// SPDX-License-Identifier: Apache-2.0
/**
 * Collects the records of a transfer as a zone value while line-writer.ts writes their text, so that
 * nobody has to scan that text for the first compilation.
 *
 * Invariants
 *   R1  A value has the records and lines that the scanner reads from the text, and the scanner has no
 *       finding there. So findings have one source: a zone with invalid RDATA, or with a record outside
 *       of it, gets no value.
 */
import { Class } from "../protocol/iana.ts";
import { isSubdomainAt } from "../protocol/names.ts";
import { PIECE_SIZE } from "./chunks.ts";
import type { Checkpoint } from "./edit.ts";
import { packZone, type RRset, recordOwner, recordTtl } from "./records.ts";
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

export interface ReceivedValue {
  /** In shared memory. */
  readonly zone: ZoneValue;
  /** Some records, and where their lines begin. They cross threads much faster than checkpoints. */
  readonly marks: readonly { readonly record: number; readonly at: number }[];
}

export interface Collector {
  readonly apex: Uint8Array;
  octets: Uint8Array;
  /** Used part of `octets`. */
  size: number;
  records: Uint32Array;
  recordCount: number;
  readonly marks: { readonly record: number; readonly at: number }[];
  /** Position in the text from which the next line gets a mark. */
  nextMarkAt: number;
}

/** Octets from which memory is shared. The engine does not count that, so small zones must leave none. */
const SHARED_SIZE_MIN = 1024 * 1024;
/** Pages that are not written cost nothing, but each copy does. */
const GROWTH = 4;

/** `apex` is in lower case. */
export function createCollector(apex: Uint8Array): Collector {
  const [octets, records] = [new Uint8Array(1024), new Uint32Array(32 * RECORD_WORDS)];
  return { apex, octets, size: 0, records, recordCount: 0, marks: [], nextMarkAt: 0 };
}

/**
 * Adds a record with a lower-case owner and valid RDATA, whose line begins at `textAt`. False if it is
 * outside of the zone (R1).
 */
export function collect(
  c: Collector,
  { owner, type, ttl, rdata }: Omit<RRset, "rdatas"> & { readonly rdata: Uint8Array },
  textAt: number,
): boolean {
  if (!isSubdomainAt(owner, 0, owner.length, c.apex)) return false;
  makeRoom(c, owner.length + rdata.length);
  const { records, recordCount } = c;
  markRecord(c, textAt);
  const at = recordCount * RECORD_WORDS;
  records[at + RECORD_OWNER] = putOwner(c, owner);
  records[at + RECORD_SIZE_TYPE] = (owner.length << 16) | type;
  records[at + RECORD_TTL] = ttl;
  records[at + RECORD_RDATA] = put(c, rdata);
  records[at + RECORD_FILE_RDATA_SIZE] = rdata.length;
  records[at + RECORD_LINE] = recordCount + 1;
  c.recordCount += 1;
  return true;
}

/** Gives the next record, whose line begins at `textAt`, a mark if one is due. */
export function markRecord(c: Collector, textAt: number): void {
  if (textAt < c.nextMarkAt) return;
  c.marks.push({ record: c.recordCount, at: textAt });
  c.nextMarkAt = textAt + PIECE_SIZE;
}

/** Neighbours share their owner, as in a scanned zone. */
function putOwner(c: Collector, owner: Uint8Array): number {
  const { octets, records } = c;
  const last = (c.recordCount - 1) * RECORD_WORDS;
  if (last < 0 || records[last + RECORD_SIZE_TYPE]! >>> 16 !== owner.length) return put(c, owner);
  const at = records[last + RECORD_OWNER]!;
  for (let i = 0; i < owner.length; i += 1) if (octets[at + i] !== owner[i]) return put(c, owner);
  return at;
}

/** Returns the position. A loop, because `set` is slow for a few octets and for shared memory. */
function put(c: Collector, part: Uint8Array): number {
  const { octets, size } = c;
  for (let i = 0; i < part.length; i += 1) octets[size + i] = part[i]!;
  c.size = size + part.length;
  return size;
}

/** For one more record of so many octets. */
function makeRoom(c: Collector, size: number): void {
  if (c.size + size > c.octets.length) {
    const next = new Uint8Array(bufferOf(GROWTH * (c.size + size)));
    next.set(c.octets);
    c.octets = next;
  }
  if (c.recordCount * RECORD_WORDS === c.records.length) {
    const next = new Uint32Array(bufferOf(GROWTH * c.records.byteLength));
    next.set(c.records);
    c.records = next;
  }
}

function bufferOf(size: number): ArrayBufferLike {
  return size < SHARED_SIZE_MIN ? new ArrayBuffer(size) : new SharedArrayBuffer(size);
}

/** `file` is the name of the text in findings. */
export function collectedValue(c: Collector, file: string): ReceivedValue {
  const { apex, recordCount, marks } = c;
  const octets = c.octets.subarray(0, c.size);
  const records = c.records.subarray(0, recordCount * RECORD_WORDS);
  const zone = { apex, octets, records, recordCount, files: [file] };
  const isShared = [octets, records].every(({ buffer }) => buffer instanceof SharedArrayBuffer);
  return { zone: isShared ? zone : packZone(zone), marks };
}

/** What the scanner knows at each mark, for later edits of the text. */
export function checkpointsOf({ zone, marks }: ReceivedValue): readonly Checkpoint[] {
  return marks.map(({ record, at }) => ({
    at,
    context: {
      origin: zone.apex,
      ttlDefault: null,
      ttlLast: record === 0 ? null : recordTtl(zone, record - 1),
      owner: record === 0 ? null : recordOwner(zone, record - 1).slice(),
      class: Class.IN,
    },
  }));
}
