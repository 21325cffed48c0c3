// SPDX-License-Identifier: Apache-2.0
/**
 * Parses a whole DNS message into objects, for the slow path, tools and tests.
 *
 * The kernel reads requests in place and never calls this. Here everything is unpacked: names in
 * RDATA of known types are decompressed, and EDNS is taken out of the additional section. So
 * callers need not know how the message was packed.
 *
 * Invariants
 *   M1  Nothing throws: an invalid message gives a MessageError with the position.
 *   M2  A compression pointer points before the name that it ends, so every walk ends.
 *   M3  Names in RDATA of known types are decompressed. Other RDATA is unchanged and unchecked, so
 *       that one invalid record does not spoil a whole transfer. Callers that need valid RDATA call
 *       `validRdata`.
 *
 * RFC 1035 §4.1; RFC 3597 §4 decompression; RFC 6891 §6.1 OPT; RFC 7871 §6 client subnet.
 */
import { name as nameField } from "./fields.ts";
import { Type, typeText } from "./iana.ts";
import { LABEL_SIZE_MAX, NAME_SIZE_MAX, nameToText } from "./names.ts";
import { rdataRow } from "./rdata.ts";
import { get16, get32 } from "./sink.ts";

export const HEADER_SIZE = 12;

export interface Header {
  readonly id: number;
  readonly qr: boolean;
  readonly opcode: number;
  readonly aa: boolean;
  readonly tc: boolean;
  readonly rd: boolean;
  readonly ra: boolean;
  readonly ad: boolean;
  readonly cd: boolean;
  /** Includes the upper bits from the OPT record, if there is one. */
  readonly rcode: number;
}

export interface Question {
  /** Case as sent. */
  readonly name: Uint8Array;
  readonly type: number;
  readonly class: number;
}

export interface ResourceRecord {
  readonly owner: Uint8Array;
  readonly type: number;
  readonly class: number;
  /** Seconds. */
  readonly ttl: number;
  /** Names in it uncompressed, if the type is known. */
  readonly rdata: Uint8Array;
}

/** The size of an EDNS option's code and length (RFC 6891 §6.1.2). */
export const OPTION_HEAD_SIZE = 4;

export interface EdnsOptionValue {
  readonly code: number;
  readonly data: Uint8Array;
}

export interface Edns {
  /** The UDP payload size in octets. */
  readonly payload: number;
  readonly version: number;
  readonly dnssecOk: boolean;
  readonly options: readonly EdnsOptionValue[];
}

/** Octets of options in OPT. */
export function optionsSize(options: readonly EdnsOptionValue[]): number {
  return options.reduce((sum, { data }) => sum + OPTION_HEAD_SIZE + data.length, 0);
}

export interface Message extends Header {
  readonly questions: readonly Question[];
  readonly answers: readonly ResourceRecord[];
  readonly authorities: readonly ResourceRecord[];
  /** Without OPT. */
  readonly additionals: readonly ResourceRecord[];
  readonly edns: Edns | null;
}

/** A parse error, and the offset at which it occurred. */
export interface MessageError {
  readonly error: string;
  readonly at: number;
}

export function isMessage(result: Message | MessageError): result is Message {
  return !("error" in result);
}

/** The read position in a message. `error` is "" until the first error. */
interface Cursor {
  readonly octets: Uint8Array;
  at: number;
  error: string;
}

/** Parses a message. Octets after the last record are an error. */
export function readMessage(octets: Uint8Array): Message | MessageError {
  return readMessageStreamingAnswers(octets, null);
}

/** Records that follow each other in a message. */
export interface RecordRun {
  readonly count: number;
  /** Where the next record begins. */
  readonly end: number;
}

/**
 * A fast reader that consumes up to `countMax` records from `at`, without passing them to `take`.
 * It stops at a record that it cannot prove well-formed, so it may consume none.
 */
export type ReadRun = (message: Uint8Array, at: number, countMax: number) => RecordRun;

/** Receives the answer records as they are parsed. */
interface AnswerConsumer {
  /** Takes a record whose octets are valid only during the call. */
  readonly take: (record: ResourceRecord) => void;
  /** Called first. `take` gets each record that it does not consume. */
  readonly readRun: ReadRun;
}

/**
 * Like `readMessage`, but passes the answer records to `consumer` in reused buffers, even if an
 * error follows. Two new arrays for each record would take a quarter of the time of a large
 * transfer.
 */
export function readMessageStreamingAnswers(
  octets: Uint8Array,
  consumer: AnswerConsumer | null,
): Message | MessageError {
  if (octets.length < HEADER_SIZE) return { error: "shorter than a header", at: octets.length };

  const cursor: Cursor = { octets, at: HEADER_SIZE, error: "" };
  const questions: Question[] = [];
  // The header has the counts of the four sections at offsets 4, 6, 8 and 10.
  for (let i = get16(octets, 4); i > 0 && cursor.error === ""; i -= 1) {
    const question = readQuestion(cursor);
    if (question !== null) questions.push(question);
  }

  if (consumer !== null) streamRecords(cursor, get16(octets, 6), consumer);
  const answers = consumer === null ? readRecords(cursor, get16(octets, 6)) : [];
  const authorities = readRecords(cursor, get16(octets, 8));
  const additionals = readRecords(cursor, get16(octets, 10));

  if (cursor.error === "" && cursor.at !== octets.length)
    cursor.error = "trailing bytes after the last record";
  const opts = additionals.filter((record) => record.type === Type.OPT);
  if (cursor.error === "" && opts.length > 1) cursor.error = "more than one OPT";
  const opt = opts[0];
  const edns = opt === undefined ? null : readEdns(cursor, opt);
  if (cursor.error !== "") return { error: cursor.error, at: cursor.at };

  const flags = get16(octets, 2);
  // The top octet of OPT's TTL holds the upper bits of the RCODE.
  const extendedRcode = opt === undefined ? 0 : opt.ttl >>> 24;
  return {
    id: get16(octets, 0),
    qr: (flags & 0x8000) !== 0,
    opcode: (flags >> 11) & 15,
    aa: (flags & 0x0400) !== 0,
    tc: (flags & 0x0200) !== 0,
    rd: (flags & 0x0100) !== 0,
    ra: (flags & 0x0080) !== 0,
    ad: (flags & 0x0020) !== 0,
    cd: (flags & 0x0010) !== 0,
    rcode: (extendedRcode << 4) | (flags & 15),
    questions,
    answers,
    authorities,
    additionals: additionals.filter((record) => record.type !== Type.OPT),
    edns,
  };
}

function readQuestion(cursor: Cursor): Question | null {
  const name = readName(cursor);
  if (name === null) return null;
  if (cursor.at + 4 > cursor.octets.length) return failAt(cursor, "a question is cut short");
  cursor.at += 4;
  return {
    name,
    type: get16(cursor.octets, cursor.at - 4),
    class: get16(cursor.octets, cursor.at - 2),
  };
}

/**
 * Stores the error in the cursor, unless it has an earlier one. Returns null for the caller to pass
 * on.
 */
function failAt(cursor: Cursor, error: string): null {
  if (cursor.error === "") cursor.error = error;
  return null;
}

function readRecords(cursor: Cursor, count: number): ResourceRecord[] {
  const records: ResourceRecord[] = [];
  for (let i = 0; i < count && cursor.error === ""; i += 1) {
    const record = readRecord(cursor, false);
    if (record !== null) records.push(record);
  }
  return records;
}

/**
 * Passes `count` records to the consumer. In each round `readRun` consumes as many as it can. If
 * that is none, one record is parsed here and given to `take`.
 */
function streamRecords(cursor: Cursor, count: number, { take, readRun }: AnswerConsumer): void {
  for (let left = count; left > 0 && cursor.error === ""; ) {
    const run = readRun(cursor.octets, cursor.at, left);
    cursor.at = run.end;
    left -= Math.max(1, run.count);
    const record = run.count === 0 ? readRecord(cursor, true) : null;
    if (record !== null) take(record);
  }
}

/** Reusable arrays for streamed records, indexed by size. */
type Spares = (Uint8Array | undefined)[];
const spareOwners: Spares = Array.from({ length: NAME_SIZE_MAX + 1 });
const spareRdatas: Spares = Array.from({ length: NAME_SIZE_MAX + 1 });

/** Copies `octets[at, end)`, into the reusable array of that size if there is one. */
function copySpan(octets: Uint8Array, at: number, end: number, spares: Spares | null): Uint8Array {
  const size = end - at;
  if (spares === null || size >= spares.length) return octets.slice(at, end);
  spares[size] ??= new Uint8Array(size);
  const spare = spares[size];
  for (let i = 0; i < size; i += 1) spare[i] = octets[at + i]!;
  return spare;
}

function readRecord(cursor: Cursor, reusesBuffers: boolean): ResourceRecord | null {
  const owner = readName(cursor, reusesBuffers ? spareOwners : null);
  if (owner === null) return null;
  const { octets } = cursor;
  // Type, class, TTL and RDLENGTH take ten octets.
  if (cursor.at + 10 > octets.length) return failAt(cursor, "a record is cut short");

  const type = get16(octets, cursor.at);
  const cls = get16(octets, cursor.at + 2);
  const ttl = get32(octets, cursor.at + 4);
  const size = get16(octets, cursor.at + 8);
  cursor.at += 10;
  if (cursor.at + size > octets.length) return failAt(cursor, "RDATA is cut short");

  const rdata = expandRdata(cursor, type, cursor.at + size, reusesBuffers ? spareRdatas : null);
  if (rdata !== null) return { owner, type, class: cls, ttl, rdata };
  cursor.error += `, in ${nameToText(owner)} ${typeText(type)}`;
  return null;
}

/**
 * Returns the RDATA up to `end` with its names decompressed (RFC 3597 §4), and moves the cursor
 * there. A malformed field with all that follows it, and any trailing octets, are copied unchanged.
 */
function expandRdata(
  cursor: Cursor,
  type: number,
  end: number,
  spares: Spares | null,
): Uint8Array | null {
  const start = cursor.at;
  // The type number of ALIAS is for private use, so in a message its data is opaque.
  const row = type === Type.ALIAS ? undefined : rdataRow(type);
  // RFC 2136 §2.4, §2.5: in an UPDATE, empty RDATA of any type asks for or deletes an RRset.
  if (row === undefined || start === end || !row.fields.includes(nameField)) {
    cursor.at = end;
    return copySpan(cursor.octets, start, end, spares);
  }

  const parts: Uint8Array[] = [];
  for (const field of row.fields) {
    const from = cursor.at;
    if (field === nameField) {
      const name = readName(cursor);
      if (name === null) return null;
      parts.push(name);
    } else {
      const size = field.size(cursor.octets, from, end, start);
      if (size < 0) break;
      cursor.at += size;
      parts.push(cursor.octets.subarray(from, cursor.at));
    }
    if (cursor.at > end) return failAt(cursor, "a name ends outside its RDATA");
  }

  parts.push(cursor.octets.subarray(cursor.at, end));
  cursor.at = end;
  return concat(parts);
}

export function concat(parts: readonly Uint8Array[]): Uint8Array {
  const out = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    out.set(part, at);
    at += part.length;
  }
  return out;
}

/** Reads the name at `at`, following compression pointers. Returns null if it is malformed. */
export function nameAt(octets: Uint8Array, at: number): Uint8Array | null {
  return readName({ octets, at, error: "" });
}

/**
 * The buffer in which `readName` assembles a name. It is reused, since a transfer has millions of
 * names.
 */
const nameScratch = new Uint8Array(NAME_SIZE_MAX);

/** Reads the name at the cursor, following pointers, and leaves the cursor behind it. */
function readName(cursor: Cursor, spares: Spares | null = null): Uint8Array | null {
  const { octets } = cursor;
  let size = 0;
  let offset = cursor.at;
  let afterFirstPointer = -1;
  // Where the current run of labels began. A pointer must point before it, which rules out loops
  // (M2).
  let lowest = cursor.at;
  // Each round follows a pointer or copies a label. The empty label of the root ends the name.
  for (;;) {
    if (offset >= octets.length) return failAt(cursor, "a name is cut short");
    const length = octets[offset]!;
    // A pointer has its two top bits set, and an offset in the other 14.
    if (length >= 0xc0) {
      if (offset + 1 >= octets.length) return failAt(cursor, "a pointer is cut short");
      const target = get16(octets, offset) & 0x3fff;
      if (afterFirstPointer < 0) afterFirstPointer = offset + 2;
      if (target >= lowest) return failAt(cursor, "a compression pointer does not point backwards");
      lowest = target;
      offset = target;
      continue;
    }

    if (length > LABEL_SIZE_MAX) return failAt(cursor, "a label of unknown kind");
    if (offset + 1 + length > octets.length) return failAt(cursor, "a label is cut short");
    if (size + 1 + length > NAME_SIZE_MAX) return failAt(cursor, "a name longer than 255 octets");
    for (let i = 0; i <= length; i += 1) nameScratch[size + i] = octets[offset + i]!;
    size += 1 + length;
    offset += 1 + length;
    if (length === 0) break;
  }

  cursor.at = afterFirstPointer < 0 ? offset : afterFirstPointer;
  return copySpan(nameScratch, 0, size, spares);
}

function readEdns(cursor: Cursor, opt: ResourceRecord): Edns | null {
  if (opt.owner.length !== 1) return failAt(cursor, "the owner of OPT is not the root");
  const options: EdnsOptionValue[] = [];
  const { rdata } = opt;
  for (let at = 0; at < rdata.length; ) {
    if (at + 4 > rdata.length) return failAt(cursor, "an EDNS option is cut short");
    const end = at + 4 + get16(rdata, at + 2);
    if (end > rdata.length) return failAt(cursor, "an EDNS option is cut short");
    options.push({ code: get16(rdata, at), data: rdata.slice(at + 4, end) });
    at = end;
  }

  // In OPT the class holds the payload size, and the TTL holds the version and the DO bit.
  return {
    payload: opt.class,
    version: (opt.ttl >>> 16) & 0xff,
    dnssecOk: (opt.ttl & 0x8000) !== 0,
    options,
  };
}

/**
 * A client subnet (RFC 7871 §6). `source` and `scope` are prefix lengths. `address` is padded with
 * zeros to 4 or 16 octets.
 */
export interface ClientSubnet {
  /** 1 is IPv4, 2 is IPv6. */
  readonly family: 1 | 2;
  readonly source: number;
  readonly scope: number;
  readonly address: Uint8Array;
}

/** The client subnet in an option's data; null if it is malformed by RFC 7871 §6. */
export function readClientSubnet(data: Uint8Array): ClientSubnet | null {
  if (data.length < 4) return null;
  const family = get16(data, 0);
  if (family !== 1 && family !== 2) return null;

  const width = family === 1 ? 4 : 16;
  const source = data[2]!;
  const scope = data[3]!;
  const size = Math.ceil(source / 8);
  if (source > width * 8 || scope > width * 8 || data.length !== 4 + size) return null;
  const spareBits = size * 8 - source;
  // The bits of the last octet that lie beyond the source prefix must be zero.
  if (size > 0 && (data[3 + size]! & ((1 << spareBits) - 1)) !== 0) return null;

  const address = new Uint8Array(width);
  address.set(data.subarray(4));
  return { family, source, scope, address };
}
