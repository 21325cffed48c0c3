// SPDX-License-Identifier: Apache-2.0
/**
 * The file format of a zone's journal, from which IXFRs are served: the changes from each version
 * to the next, append-only.
 *
 *   AZJRNL1\n │ entry entry …
 *   entry   = size u32 │ checksum 8 │ payload
 *   payload = from u32 │ to u32 │ mark 16 │ removed u32 │ added u32 │ records: both lists, each SOA first
 *   record  = owner │ type u16 │ TTL u32 │ size u16 │ RDATA
 *
 * Every entry has a checksum, because a power failure may interrupt a write: everything behind the
 * last valid entry is cut off. The mark identifies the exact content of the zone after the entry.
 * If a zone was changed while the server was not running, it does not continue the journal, even if
 * the serials fit.
 *
 * Invariants
 *   J1  Entries are a chain: each begins with the version at which the previous one ends, and its
 *       serial is newer (RFC 1982).
 *   J2  No input makes the reader throw, or read beyond its end.
 *
 * Numbers are in network order.
 */
import { concat } from "../../dns/protocol/message.ts";
import { nameSize } from "../../dns/protocol/names.ts";
import { get16, get32 } from "../../dns/protocol/sink.ts";
import { serialNewer, soaSerial } from "../../dns/zone/serial.ts";
import type { TransferRecord, TransferStep } from "./receive.ts";

/** `AZJRNL1` and a line feed. */
export const JOURNAL_HEAD: Uint8Array = new Uint8Array([65, 90, 74, 82, 78, 76, 49, 10]);
/** Octets of the digest that marks a version. */
export const MARK_SIZE = 16;
/** Octets of an entry in front of its payload. */
const ENTRY_HEAD_SIZE = 12;
const CHECKSUM_SIZE = 8;
const PAYLOAD_HEAD_SIZE = 8 + MARK_SIZE + 8;

/** A hash function with at least 8 octets of output. */
export type Checksum = (octets: Uint8Array) => Uint8Array;

/** The position of an entry, and the serials before and after it. */
export interface JournalEntry {
  readonly from: number;
  readonly to: number;
  readonly mark: Uint8Array;
  /** Its offset in the file, and its size including its head. */
  readonly at: number;
  readonly size: number;
}

export interface JournalIndex {
  readonly entries: readonly JournalEntry[];
  /** The end of the last valid entry. The file is to be truncated there. */
  readonly size: number;
  /** There are octets behind `size`, or the file's head is invalid. */
  readonly damaged: boolean;
}

/** One step as an entry. */
export function encodeEntry(step: TransferStep, mark: Uint8Array, checksum: Checksum): Uint8Array {
  const records = [step.from, ...step.removed, step.to, ...step.added];
  const parts = records.map(encodeRecord);

  const head = new Uint8Array(PAYLOAD_HEAD_SIZE);
  const view = new DataView(head.buffer);
  view.setUint32(0, soaSerial(step.from.rdata));
  view.setUint32(4, soaSerial(step.to.rdata));
  head.set(mark.subarray(0, MARK_SIZE), 8);
  // Each count includes the SOA that begins its list.
  view.setUint32(8 + MARK_SIZE, step.removed.length + 1);
  view.setUint32(12 + MARK_SIZE, step.added.length + 1);

  const payload = concat([head, ...parts]);
  const size = new Uint8Array(4);
  new DataView(size.buffer).setUint32(0, payload.length);
  return concat([size, checksum(payload).subarray(0, CHECKSUM_SIZE), payload]);
}

function encodeRecord({ owner, type, ttl, rdata }: TransferRecord): Uint8Array {
  const fixed = new Uint8Array(8);
  const view = new DataView(fixed.buffer);
  view.setUint16(0, type);
  view.setUint32(2, ttl);
  view.setUint16(6, rdata.length);
  return concat([owner, fixed, rdata]);
}

/** Indexes all valid entries of a journal. An empty file is a valid journal without entries. */
export function readJournal(octets: Uint8Array, checksum: Checksum): JournalIndex {
  if (octets.length === 0) return { entries: [], size: 0, damaged: false };
  const hasValidHead =
    octets.length >= JOURNAL_HEAD.length && JOURNAL_HEAD.every((octet, i) => octets[i] === octet);
  if (!hasValidHead) return { entries: [], size: 0, damaged: true };
  return readEntries(octets, JOURNAL_HEAD.length, checksum);
}

/** Indexes all valid entries from `start` on. The caller has checked the file's head. */
export function readEntries(octets: Uint8Array, start: number, checksum: Checksum): JournalIndex {
  const entries: JournalEntry[] = [];
  let offset = start;
  // Stops at the end of the file, at a damaged entry, or at one that does not continue the chain
  // (J1).
  for (;;) {
    const entry = readEntryHead(octets, offset, checksum);
    const last = entries.at(-1);
    if (entry === null || (last !== undefined && last.to !== entry.from)) break;
    if (!serialNewer(entry.to, entry.from)) break;
    entries.push(entry);
    offset += entry.size;
  }
  return { entries, size: offset, damaged: offset !== octets.length };
}

/**
 * Whether the octets from `at`, behind the last valid entry, are only an interrupted write: the
 * entry reaches the end of the file, or lacks a valid size.
 */
export function isTorn(octets: Uint8Array, at: number): boolean {
  if (at + ENTRY_HEAD_SIZE > octets.length) return true;
  const size = get32(octets, at);
  return size < PAYLOAD_HEAD_SIZE || at + ENTRY_HEAD_SIZE + size >= octets.length;
}

/** The entry at `at`, without its records; null if it is cut off or its checksum is wrong. */
function readEntryHead(octets: Uint8Array, at: number, checksum: Checksum): JournalEntry | null {
  if (at + ENTRY_HEAD_SIZE + PAYLOAD_HEAD_SIZE > octets.length) return null;
  const size = get32(octets, at);
  const start = at + ENTRY_HEAD_SIZE;
  if (size < PAYLOAD_HEAD_SIZE || size > octets.length - start) return null;

  const sum = checksum(octets.subarray(start, start + size));
  for (let i = 0; i < CHECKSUM_SIZE; i += 1) if (octets[at + 4 + i] !== sum[i]) return null;
  return {
    from: get32(octets, start),
    to: get32(octets, start + 4),
    mark: new Uint8Array(octets.subarray(start + 8, start + 8 + MARK_SIZE)),
    at,
    size: ENTRY_HEAD_SIZE + size,
  };
}

/** Decodes the octets of one entry; null if they are not a valid entry. */
export function decodeEntry(octets: Uint8Array, checksum: Checksum): TransferStep | null {
  const entry = readEntryHead(octets, 0, checksum);
  if (entry === null || entry.size !== octets.length) return null;

  // The two counts follow the two serials (8 octets) and the mark.
  const counts = ENTRY_HEAD_SIZE + 8 + MARK_SIZE;
  const removedCount = get32(octets, counts);
  const addedCount = get32(octets, counts + 4);
  const records: TransferRecord[] = [];
  let offset = ENTRY_HEAD_SIZE + PAYLOAD_HEAD_SIZE;
  while (offset < octets.length) {
    const decoded = decodeRecord(octets, offset);
    if (decoded === null) return null;
    records.push(decoded.record);
    offset = decoded.end;
  }

  if (removedCount < 1 || addedCount < 1) return null;
  if (removedCount + addedCount !== records.length) return null;
  const [from, to] = [records[0]!, records[removedCount]!];
  // A SOA ends with five 32-bit numbers.
  if (from.rdata.length < 20 || to.rdata.length < 20) return null;
  return {
    from,
    to,
    removed: records.slice(1, removedCount),
    added: records.slice(removedCount + 1),
  };
}

function decodeRecord(
  octets: Uint8Array,
  at: number,
): { record: TransferRecord; end: number } | null {
  const size = nameSize(octets, at, octets.length);
  const ownerEnd = at + size;
  // Type, TTL and size take 8 octets.
  if (size < 0 || ownerEnd + 8 > octets.length) return null;
  const end = ownerEnd + 8 + get16(octets, ownerEnd + 6);
  if (end > octets.length) return null;
  const record = {
    owner: new Uint8Array(octets.subarray(at, ownerEnd)),
    type: get16(octets, ownerEnd),
    ttl: get32(octets, ownerEnd + 2),
    rdata: new Uint8Array(octets.subarray(ownerEnd + 8, end)),
  };
  return { record, end };
}

/** Which of the entries lead from `serial` to the newest version; null if they do not reach back. */
export function entriesFrom(
  entries: readonly JournalEntry[],
  serial: number,
): readonly JournalEntry[] | null {
  const first = entries.findIndex(({ from }) => from === serial);
  return first < 0 ? null : entries.slice(first);
}

/**
 * How many of the oldest entries must be dropped to keep the limits on octets and versions. Once a
 * limit is exceeded, the journal shrinks to three quarters of both, since each drop rewrites the
 * file.
 */
export function countSurplusEntries(
  entries: readonly JournalEntry[],
  octetsMax: number,
  versionsMax: number,
): number {
  const octets = entries.reduce((sum, { size }) => sum + size, 0);
  if (octets <= octetsMax && entries.length <= versionsMax) return 0;

  // Goes back from the newest entry, until either lowered limit is reached.
  let keptOctets = 0;
  let firstKept = entries.length;
  while (firstKept > 0 && entries.length - firstKept < versionsMax * 0.75) {
    keptOctets += entries[firstKept - 1]!.size;
    if (keptOctets > octetsMax * 0.75) break;
    firstKept -= 1;
  }
  return firstKept;
}
