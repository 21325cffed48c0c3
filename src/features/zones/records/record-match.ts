// SPDX-License-Identifier: Apache-2.0
/**
 * Matches a search text against owner names and record data, directly in the binary table that is
 * served.
 *
 * A search with few results reads every record of a zone. Decoding and printing a million records
 * takes seconds, so the common types are written as text into one reused buffer, and compared as
 * octets. That also finds a text that spans the strings of a TXT record. The comparison ignores
 * case.
 */
import { domainToASCII } from "node:url";
import { ipv6Text, normaliseAddress } from "../../../base/common/address.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { isAscii } from "../../../dns/formats/record-data.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import {
  escapedOctet,
  escapeSize,
  lowerInPlace,
  NAME_SIZE_MAX,
} from "../../../dns/protocol/names.ts";
import { rdataToText } from "../../../dns/protocol/rdata.ts";
import { get16, RDATA_SIZE_MAX } from "../../../dns/protocol/sink.ts";
import { expandNameEnd } from "../../../serving/table/build/name-ends.ts";
import type { TableViews } from "../../../serving/table/reader.ts";
import { RR_FIXED_SIZE } from "../../../serving/table/rrset.ts";
import { readRRset } from "../../../serving/table/shard-nodes.ts";

/**
 * An owner name without the apex, as wire-format labels: `size` octets from offset `at` in
 * `octets`.
 */
export interface OwnerPlace {
  octets: Uint8Array;
  at: number;
  size: number;
}

export interface Matcher {
  /**
   * Whether the owner name contains the text. A match must begin before the apex. Otherwise a part
   * of the zone's name would match every name.
   */
  inName(owner: OwnerPlace): boolean;
  /**
   * Whether the data of any record of an RRset contains the text. `at` is the offset of the RRset's
   * template, which holds its records in wire format.
   */
  inData(views: TableViews, at: number, owner: OwnerPlace): boolean;
  inText(text: string): boolean;
}

/** ASCII codes, and the first octet of a compression pointer (RFC 1035 §4.1.4). */
const [SPACE, DOT, ZERO, BACKSLASH, POINTER] = [0x20, 0x2e, 0x30, 0x5c, 0xc0];

/** The types whose RDATA ends in a name, and the count of 16-bit numbers before that name. */
const NUMBERS_BEFORE_NAME: ReadonlyMap<number, number> = new Map([
  [Type.NS, 0],
  [Type.CNAME, 0],
  [Type.DNAME, 0],
  [Type.PTR, 0],
  [Type.MX, 1],
  [Type.SRV, 3],
]);

export function createMatcher(find: string, apex: Uint8Array): Matcher {
  // Quotes around the whole text are dropped.
  const searchText = find.replace(/^"(.+)"$/s, "$1").toLowerCase();
  // An IPv6 address is also searched as it is printed, and a non-ASCII text in its Punycode form.
  const printed = isAscii(searchText)
    ? (normaliseAddress(searchText) ?? searchText)
    : domainToASCII(searchText);
  const texts = [...new Set([searchText, printed])].filter((text) => text !== "");
  // A needle is a search text as octets. Only ASCII is compared without case, so a non-ASCII text
  // is also searched as it was typed.
  const needles = [...texts, ...(isAscii(find) ? [] : [find])].map(textToNeedle);
  const [mayBeV4, mayBeV6] = [/^[\d.]+$/.test(searchText), /^[\da-f:.]+$/.test(searchText)];

  const buffer = new Uint8Array(RDATA_SIZE_MAX + NAME_SIZE_MAX);
  // Whether a needle occurs in `buffer[from, end)` and begins before the offset `before`.
  const inBuffer = (from: number, end: number, before = end): boolean => {
    for (const needle of needles) if (contains(buffer, from, end, before, needle)) return true;
    return false;
  };
  const inText = (text: string): boolean =>
    texts.some((needle) => text.toLowerCase().includes(needle));
  // The apex matches only `@` or its whole name, with or without the final dot. The buffer gets
  // ".example.org.", and `size` is the length without the first dot.
  const matchesApex = (): boolean => {
    buffer.set(apex);
    const size = replaceLengthsWithDots(buffer, 0) - 1;
    return (
      searchText === "@" ||
      needles.some(({ length }) => length >= size - 1 && inBuffer(1, size + 1))
    );
  };

  return {
    inText,
    inName({ octets, at, size }) {
      if (size === 0) return matchesApex();
      for (let i = 0; i < size; i += 1) buffer[i] = octets[at + i]!;
      for (let i = 0; i < apex.length; i += 1) buffer[size + i] = apex[i]!;
      // The buffer now gets a text such as ".www.example.org.". Offset 1 skips its first dot.
      return inBuffer(1, replaceLengthsWithDots(buffer, 0), size);
    },
    inData(views, at, owner) {
      const { u8, u16 } = views;
      const firstRecord = at + layout.RRSET_SIZE;
      // A record begins with a two-octet pointer to its owner, followed by its type.
      const type = get16(u8, firstRecord + 2);
      if ((type === Type.A && !mayBeV4) || (type === Type.AAAA && !mayBeV6)) return false;

      const numberCount = NUMBERS_BEFORE_NAME.get(type);
      const isStrings = type === Type.TXT || type === Type.SPF;
      // Uncommon types are decoded and printed.
      if (type !== Type.A && type !== Type.AAAA && !isStrings && numberCount === undefined) {
        const { rdatas } = readRRset(views, at, ownerPlaceToName(owner, apex), apex);
        return rdatas.some((rdata) => inText(rdataToText(type, rdata)));
      }

      // Write the data of each record into the buffer as text, and search it. The records follow
      // each other, so each begins at the `end` of the previous one.
      for (
        let recordsLeft = u16[(at + layout.RRSET_COUNT) >> 1]!, end = firstRecord;
        recordsLeft > 0;
        recordsLeft -= 1
      ) {
        const rdataStart = end + RR_FIXED_SIZE;
        // RDLENGTH is in the two octets before the data.
        end = rdataStart + get16(u8, rdataStart - 2);
        let size = 0;
        if (type === Type.AAAA && ipv6Text(u8, rdataStart).includes(printed)) return true;
        if (type === Type.A) size = putAddress(buffer, u8, rdataStart);
        else if (isStrings) size = putStrings(buffer, u8, rdataStart, end);
        else if (numberCount !== undefined) {
          for (let i = 0; i < numberCount; i += 1)
            size = putNumber(buffer, size, get16(u8, rdataStart + 2 * i), SPACE);
          size = putName(
            buffer,
            size,
            { u8, first: firstRecord, at: rdataStart + 2 * numberCount },
            owner,
            apex,
          );
        }
        if (inBuffer(0, size)) return true;
      }
      return false;
    },
  };
}

/** Copies the labels, and appends the apex. */
export function ownerPlaceToName({ octets, at, size }: OwnerPlace, apex: Uint8Array): Uint8Array {
  const name = new Uint8Array(size + apex.length);
  name.set(octets.subarray(at, at + size));
  name.set(apex, size);
  return name;
}

/** Converts a search text to lower-case octets, and resolves the escapes of a zone file. */
function textToNeedle(text: string): Uint8Array {
  const written = new TextEncoder().encode(text);
  const octets: number[] = [];
  for (let i = 0; i < written.length; i += 1) {
    // -1 if no valid escape, such as `\.` or `\032`, begins here.
    const escaped = written[i] === BACKSLASH ? escapedOctet(written, i + 1, written.length) : -1;
    octets.push(escaped < 0 ? written[i]! : escaped);
    if (escaped >= 0) i += escapeSize(written[i + 1]!);
  }

  const needle = Uint8Array.from(octets);
  lowerInPlace(needle, 0, needle.length);
  return needle;
}

/**
 * Whether `needle` occurs in `text[from, end)`, ignoring case, and begins before the offset
 * `before`.
 */
function contains(text: Uint8Array, from: number, end: number, before: number, needle: Uint8Array) {
  for (let at = from, last = Math.min(before - 1, end - needle.length); at <= last; at += 1) {
    let matchedCount = 0;
    for (; matchedCount < needle.length; matchedCount += 1) {
      const octet = text[at + matchedCount]!;
      // 0x41 to 0x5a are A to Z, and adding 0x20 gives the lower case.
      if ((octet >= 0x41 && octet <= 0x5a ? octet + 0x20 : octet) !== needle[matchedCount]) break;
    }
    if (matchedCount === needle.length) return true;
  }
  return false;
}

/**
 * Replaces the length octets of the name at `at` with dots. Like the functions below, it returns
 * the offset after the text.
 */
function replaceLengthsWithDots(buffer: Uint8Array, at: number): number {
  for (let i = at; ; ) {
    const size = buffer[i]!;
    buffer[i] = DOT;
    if (size === 0) return i + 1;
    i += 1 + size;
  }
}

/** Writes a separator, and then `value` in decimal. */
function putNumber(buffer: Uint8Array, to: number, value: number, separator: number): number {
  buffer[to] = separator;
  let end = to + 2;
  // Count the digits, and then write them from the last to the first.
  for (let limit = 10; limit <= value; limit *= 10) end += 1;
  for (let at = end - 1, rest = value; at > to; at -= 1, rest = (rest / 10) | 0)
    buffer[at] = ZERO + (rest % 10);
  return end;
}

function putAddress(buffer: Uint8Array, u8: Uint8Array, from: number): number {
  let to = 0;
  for (let i = 0; i < 4; i += 1) to = putNumber(buffer, to, u8[from + i]!, i === 0 ? SPACE : DOT);
  return to;
}

function putStrings(buffer: Uint8Array, u8: Uint8Array, from: number, end: number): number {
  let to = 0;
  for (let at = from; at < end; at += 1 + u8[at]!)
    for (let i = 1; i <= u8[at]!; i += 1) buffer[to++] = u8[at + i]!;
  return to;
}

/**
 * Writes a space and the text of the name at offset `at`, which may be compressed. `first` is the
 * offset of the template's first record.
 */
function putName(
  buffer: Uint8Array,
  to: number,
  { u8, first, at }: { u8: Uint8Array; first: number; at: number },
  owner: OwnerPlace,
  apex: Uint8Array,
): number {
  // Copy the labels up to the root label or a compression pointer. A pointer is then expanded.
  let end = at;
  while (u8[end]! > 0 && u8[end]! < POINTER) end += 1 + u8[end]!;
  for (let i = 0; i <= end - at; i += 1) buffer[to + i] = u8[at + i]!;
  if (u8[end]! > 0) {
    const labels = owner.octets.subarray(owner.at, owner.at + owner.size);
    expandNameEnd(u8, first, end, labels, apex, buffer, to + end - at);
  }

  const size = replaceLengthsWithDots(buffer, to);
  buffer[to] = SPACE;
  return size;
}
