// SPDX-License-Identifier: Apache-2.0
/**
 * Collects the records of an incoming transfer as a zone value (value.ts) while line-writer.ts
 * writes their text. So the first compilation need not scan that text.
 *
 * Invariants
 *   R1  The value equals what the zone file scanner would read from the text, line numbers
 *       included. A text in which the scanner would find a fault (invalid RDATA, or a record
 *       outside of the zone) gets no value and is scanned. So all findings come from the scanner.
 */
import { Class } from "../protocol/iana.ts";
import { isSubdomainAt } from "../protocol/names.ts";
import type { Checkpoint } from "./checkpoints.ts";
import { PIECE_SIZE } from "./chunks.ts";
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
  /**
   * A mark is a record with the text offset of its line. There is one about every PIECE_SIZE
   * octets. `checkpointsOf` turns marks into checkpoints: offsets with the scanner's state, from
   * which an edit of the text can be scanned. Those would be much slower to send between threads.
   */
  readonly marks: readonly { readonly record: number; readonly at: number }[];
}

export interface Collector {
  readonly apex: Uint8Array;
  /** The owners and RDATA. */
  octets: Uint8Array;
  /** Used part of `octets`. */
  size: number;
  /** RECORD_WORDS words for each record, with offsets into `octets`. */
  records: Uint32Array;
  recordCount: number;
  readonly marks: { readonly record: number; readonly at: number }[];
  /** Position in the text from which the next line gets a mark. */
  nextMarkAt: number;
}

/**
 * Buffers of at least this size are shared memory. The garbage collector does not count that, so
 * smaller ones are ordinary memory while they grow, and `collectedValue` copies them once at the
 * end.
 */
const SHARED_SIZE_MIN = 1024 * 1024;
/**
 * The growth factor of the buffers. It is large, because unwritten pages cost nothing but each copy
 * does.
 */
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
export function collectReceivedRecord(
  collector: Collector,
  { owner, type, ttl, rdata }: Omit<RRset, "rdatas"> & { readonly rdata: Uint8Array },
  textAt: number,
): boolean {
  if (!isSubdomainAt(owner, 0, owner.length, collector.apex)) return false;

  makeRoom(collector, owner.length + rdata.length);
  const { records, recordCount } = collector;
  markRecord(collector, textAt);

  const at = recordCount * RECORD_WORDS;
  records[at + RECORD_OWNER] = putOwner(collector, owner);
  records[at + RECORD_SIZE_TYPE] = (owner.length << 16) | type;
  records[at + RECORD_TTL] = ttl;
  records[at + RECORD_RDATA] = putOctets(collector, rdata);
  // The high half of this word is the file index, which is 0.
  records[at + RECORD_FILE_RDATA_SIZE] = rdata.length;
  records[at + RECORD_LINE] = recordCount + 1;
  collector.recordCount += 1;
  return true;
}

/** Gives the next record, whose line begins at `textAt`, a mark if one is due. */
export function markRecord(collector: Collector, textAt: number): void {
  if (textAt < collector.nextMarkAt) return;
  collector.marks.push({ record: collector.recordCount, at: textAt });
  collector.nextMarkAt = textAt + PIECE_SIZE;
}

/** Returns the offset of the owner. Consecutive records share it, as in a scanned zone. */
function putOwner(collector: Collector, owner: Uint8Array): number {
  const { octets, records } = collector;
  const previousRecordAt = (collector.recordCount - 1) * RECORD_WORDS;
  // The previous owner can be shared only if there is one, and it has the same size and octets.
  if (previousRecordAt < 0 || records[previousRecordAt + RECORD_SIZE_TYPE]! >>> 16 !== owner.length)
    return putOctets(collector, owner);

  const at = records[previousRecordAt + RECORD_OWNER]!;
  for (let i = 0; i < owner.length; i += 1)
    if (octets[at + i] !== owner[i]) return putOctets(collector, owner);
  return at;
}

/**
 * Appends octets and returns their offset. It loops, because `set` is slow for a few octets and for
 * shared memory.
 */
function putOctets(collector: Collector, part: Uint8Array): number {
  const { octets, size } = collector;
  for (let i = 0; i < part.length; i += 1) octets[size + i] = part[i]!;
  collector.size = size + part.length;
  return size;
}

/** Grows the buffers for one more record of `size` octets. */
function makeRoom(collector: Collector, size: number): void {
  if (collector.size + size > collector.octets.length) {
    const next = new Uint8Array(allocateBuffer(GROWTH * (collector.size + size)));
    next.set(collector.octets);
    collector.octets = next;
  }
  if (collector.recordCount * RECORD_WORDS === collector.records.length) {
    const next = new Uint32Array(allocateBuffer(GROWTH * collector.records.byteLength));
    next.set(collector.records);
    collector.records = next;
  }
}

function allocateBuffer(size: number): ArrayBufferLike {
  return size < SHARED_SIZE_MIN ? new ArrayBuffer(size) : new SharedArrayBuffer(size);
}

/**
 * Returns the collected zone in shared memory. `file` is the name that findings use for its text.
 */
export function collectedValue(collector: Collector, file: string): ReceivedValue {
  const { apex, recordCount, marks } = collector;
  const octets = collector.octets.subarray(0, collector.size);
  const records = collector.records.subarray(0, recordCount * RECORD_WORDS);
  const zone = { apex, octets, records, recordCount, files: [file] };

  const isShared = [octets, records].every(({ buffer }) => buffer instanceof SharedArrayBuffer);
  return { zone: isShared ? zone : packZone(zone), marks };
}

/** Derives the scanner's state at each mark, for later edits of the text. */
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
