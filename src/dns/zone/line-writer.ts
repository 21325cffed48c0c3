// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the records of an incoming zone transfer as zone file lines. The output equals that of
 * `receivedRecordToLine` (master.ts), but goes straight into a buffer, because building a million strings
 * takes longer than compiling the records.
 */
import { type Field, ipv4, name as nameField } from "../protocol/fields.ts";
import { isPrivateType, typeText } from "../protocol/iana.ts";
import { nameToText } from "../protocol/names.ts";
import { rdataRow, validRdata } from "../protocol/rdata.ts";
import { createSink, reserve, type Sink } from "../protocol/sink.ts";
import { receivedRecordToLine } from "./master.ts";

/** One record: owner, TTL, type and RDATA. */
type Received = Parameters<typeof receivedRecordToLine>[0];

export interface LineWriter {
  /**
   * Writes one line. Returns false if the RDATA is not valid for its type; the line is written
   * anyway.
   */
  write(record: Received): boolean;
  /** Octets of all lines so far. */
  size(): number;
  /** Passes the buffered lines to `onPiece`. */
  flush(): void;
  /**
   * The buffer of lines. A caller that appends whole lines itself calls `flushIfFull` afterwards.
   */
  readonly sink: Sink;
  flushIfFull(): void;
}

/** The buffer is flushed when it holds this many octets. */
const PIECE_SIZE = 256 * 1024;
/** More than a name takes as text, with the numbers and mnemonics beside it. */
const FIELD_ROOM = 1100;
const [NEWLINE, SPACE, DOT, ZERO] = [0x0a, 0x20, 0x2e, 0x30];

/** 1 for the octets of a label that need no escape. */
const IS_PLAIN = Uint8Array.from({ length: 256 }, (_, octet) =>
  nameToText(Uint8Array.of(1, octet, 0)).length === 2 ? 1 : 0,
);

/** `onPiece` gets whole lines, in a buffer that is reused afterwards. */
export function createLineWriter(onPiece: (piece: Uint8Array) => void): LineWriter {
  // A sink is a growing buffer that is filled up to `at`. Its origin, here the root, is not used.
  const sink = createSink(new Uint8Array(1));
  let flushed = 0;
  const flush = (): void => {
    if (sink.at > 0) onPiece(sink.octets.subarray(0, sink.at));
    flushed += sink.at;
    sink.at = 0;
  };
  const flushIfFull = (): void => {
    if (sink.at >= PIECE_SIZE) flush();
  };

  // Consecutive records mostly share TTL and type, so that part of the line is cached as octets.
  let [lastTtl, lastType] = [-1, -1];
  const ttlAndType = createSink(new Uint8Array(1), 64);
  return {
    sink,
    flush,
    flushIfFull,
    size: () => flushed + sink.at,
    write(record) {
      const { owner, ttl, type, rdata } = record;
      // The codecs of the type's fields. Private and unknown types, and invalid RDATA, go the slow
      // way through a string.
      const fields = isPrivateType(type) ? undefined : rdataRow(type)?.fields;
      const isValid = validRdata(type, rdata);
      if (fields === undefined || !isValid) putText(sink, receivedRecordToLine(record));
      else {
        if (ttl !== lastTtl || type !== lastType) {
          [lastTtl, lastType, ttlAndType.at] = [ttl, type, 0];
          putText(ttlAndType, ` ${ttl} IN ${typeText(type)} `);
        }
        putName(sink, owner, 0);
        putSinkContents(sink, ttlAndType);
        putFields(sink, fields, rdata);
      }

      flushIfFull();
      return isValid;
    },
  };
}

/** Writes valid RDATA and the line end. */
function putFields(sink: Sink, fields: readonly Field[], rdata: Uint8Array): void {
  const start = sink.at;
  let offset = 0;
  for (const field of fields) {
    const size = field.size(rdata, offset, rdata.length, 0);
    const from = sink.at;
    if (field === nameField) putName(sink, rdata, offset);
    else if (field === ipv4) putAddress(sink, rdata, offset);
    else putText(sink, field.text(rdata, offset, size, 0));
    if (sink.at > from) sink.octets[sink.at++] = SPACE;
    offset += size;
  }

  // The newline replaces the space after the last field. If no field had text, there is no such
  // space.
  if (sink.at === start) sink.at += 1;
  sink.octets[sink.at - 1] = NEWLINE;
}

/** Writes ASCII text. Like the other `put` functions, it leaves room for one more octet. */
function putText(sink: Sink, text: string): void {
  reserve(sink, text.length + 1);
  const { octets, at } = sink;
  for (let i = 0; i < text.length; i += 1) octets[at + i] = text.charCodeAt(i);
  sink.at = at + text.length;
}

function putSinkContents(sink: Sink, { octets: from, at: size }: Sink): void {
  reserve(sink, size + 1);
  const { octets, at } = sink;
  for (let i = 0; i < size; i += 1) octets[at + i] = from[i]!;
  sink.at = at + size;
}

/**
 * Writes a name by copying its labels, or through `nameToText` if it is the root or needs escapes.
 */
function putName(sink: Sink, name: Uint8Array, from: number): void {
  reserve(sink, FIELD_ROOM);
  const { octets } = sink;
  let { at } = sink;
  // Copy the labels in the hope that none needs an escape. If one does, `sink.at` is not advanced,
  // and the copy is overwritten.
  let isPlain = name[from] === 0 ? 0 : 1;
  for (let i = from; name[i]! > 0; ) {
    const end = i + name[i]!;
    for (i += 1; i <= end; i += 1) {
      isPlain &= IS_PLAIN[name[i]!]!;
      octets[at++] = name[i]!;
    }
    octets[at++] = DOT;
  }

  if (isPlain === 1) sink.at = at;
  else putText(sink, nameToText(name, from));
}

/** Writes an IPv4 address in dotted decimal. */
function putAddress(sink: Sink, rdata: Uint8Array, from: number): void {
  reserve(sink, FIELD_ROOM);
  const { octets } = sink;
  let { at } = sink;
  for (let i = from; i < from + 4; i += 1) {
    const value = rdata[i]!;
    if (value >= 100) octets[at++] = ZERO + ((value / 100) | 0);
    if (value >= 10) octets[at++] = ZERO + (((value / 10) | 0) % 10);
    octets[at++] = ZERO + (value % 10);
    octets[at++] = DOT;
  }
  // Drop the last dot.
  sink.at = at - 1;
}
