// SPDX-License-Identifier: Apache-2.0
/**
 * Looks for a text in names and in the data of records, where they lie in the table.
 *
 * A search that finds little reads every record of a zone. Unpacking and printing a million of them takes
 * seconds, so the common types are compared as octets. That also finds a text across the strings of a TXT
 * record. Case never matters.
 */
import { domainToASCII } from "node:url";
import { ipv6Text } from "../../../base/common/address.ts";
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
import { copyEnd } from "../../../serving/table/build/name-ends.ts";
import type { TableViews } from "../../../serving/table/reader.ts";
import { RR_FIXED_SIZE } from "../../../serving/table/rrset.ts";
import { readRRset } from "../../../serving/table/shard-nodes.ts";

/** The labels of a name in front of the apex. */
export interface OwnerPlace {
  octets: Uint8Array;
  at: number;
  size: number;
}

export interface Matcher {
  /** The match must begin in front of the apex, or a part of the zone's name would find everything. */
  inName(owner: OwnerPlace): boolean;
  /** `at`: the template of an RRset. */
  inData(views: TableViews, at: number, owner: OwnerPlace): boolean;
  inText(text: string): boolean;
}

const [SPACE, DOT, ZERO, BACKSLASH, POINTER] = [0x20, 0x2e, 0x30, 0x5c, 0xc0];

/** Types whose data is a name, by how many numbers of two octets stand before it. */
const NUMBERS_BEFORE_NAME: ReadonlyMap<number, number> = new Map([
  [Type.NS, 0],
  [Type.CNAME, 0],
  [Type.DNAME, 0],
  [Type.PTR, 0],
  [Type.MX, 1],
  [Type.SRV, 3],
]);

export function createMatcher(find: string, apex: Uint8Array): Matcher {
  const bare = find.replace(/^"(.+)"$/s, "$1").toLowerCase();
  const texts = [bare, ...(isAscii(bare) ? [] : [domainToASCII(bare)])].filter((one) => one !== "");
  const needles = [...texts, ...(isAscii(find) ? [] : [find])].map(octetsOf);
  const [mayBeV4, mayBeV6] = [/^[\d.]+$/.test(bare), /^[\da-f:.]+$/.test(bare)];
  const room = new Uint8Array(RDATA_SIZE_MAX + NAME_SIZE_MAX);
  const inRoom = (from: number, end: number, before = end): boolean => {
    for (const needle of needles) if (contains(room, from, end, before, needle)) return true;
    return false;
  };
  const inText = (text: string): boolean => texts.some((one) => text.toLowerCase().includes(one));
  const isApex = (): boolean => {
    room.set(apex);
    const size = dotLabels(room, 0) - 1;
    return bare === "@" || needles.some(({ length }) => length >= size - 1 && inRoom(1, size + 1));
  };
  return {
    inText,
    inName({ octets, at, size }) {
      if (size === 0) return isApex();
      for (let i = 0; i < size; i += 1) room[i] = octets[at + i]!;
      for (let i = 0; i < apex.length; i += 1) room[size + i] = apex[i]!;
      return inRoom(1, dotLabels(room, 0), size);
    },
    inData(views, at, owner) {
      const { u8, u16 } = views;
      const first = at + layout.RRSET_SIZE;
      const type = get16(u8, first + 2);
      if ((type === Type.A && !mayBeV4) || (type === Type.AAAA && !mayBeV6)) return false;
      const numbers = NUMBERS_BEFORE_NAME.get(type);
      const isStrings = type === Type.TXT || type === Type.SPF;
      if (type !== Type.A && type !== Type.AAAA && !isStrings && numbers === undefined) {
        const { rdatas } = readRRset(views, at, wholeName(owner, apex), apex);
        return rdatas.some((rdata) => inText(rdataToText(type, rdata)));
      }
      for (let left = u16[(at + layout.RRSET_COUNT) >> 1]!, end = first; left > 0; left -= 1) {
        const from = end + RR_FIXED_SIZE;
        end = from + get16(u8, from - 2);
        let size = 0;
        if (type === Type.AAAA && ipv6Text(u8, from).includes(bare)) return true;
        if (type === Type.A) size = putAddress(room, u8, from);
        else if (isStrings) size = putStrings(room, u8, from, end);
        else if (numbers !== undefined) {
          for (let i = 0; i < numbers; i += 1)
            size = putNumber(room, size, get16(u8, from + 2 * i), SPACE);
          size = putName(room, size, { u8, first, at: from + 2 * numbers }, owner, apex);
        }
        if (inRoom(0, size)) return true;
      }
      return false;
    },
  };
}

export function wholeName({ octets, at, size }: OwnerPlace, apex: Uint8Array): Uint8Array {
  const name = new Uint8Array(size + apex.length);
  name.set(octets.subarray(at, at + size));
  name.set(apex, size);
  return name;
}

/** In lower case, with the escapes of a zone file resolved. */
function octetsOf(text: string): Uint8Array {
  const written = new TextEncoder().encode(text);
  const octets: number[] = [];
  for (let i = 0; i < written.length; i += 1) {
    const escaped = written[i] === BACKSLASH ? escapedOctet(written, i + 1, written.length) : -1;
    octets.push(escaped < 0 ? written[i]! : escaped);
    if (escaped >= 0) i += escapeSize(written[i + 1]!);
  }
  const needle = Uint8Array.from(octets);
  lowerInPlace(needle, 0, needle.length);
  return needle;
}

/** Whether `needle` lies in `text[from, end)`, and begins before `before`. */
function contains(text: Uint8Array, from: number, end: number, before: number, needle: Uint8Array) {
  for (let at = from, last = Math.min(before - 1, end - needle.length); at <= last; at += 1) {
    let same = 0;
    for (; same < needle.length; same += 1) {
      const octet = text[at + same]!;
      if ((octet >= 0x41 && octet <= 0x5a ? octet + 0x20 : octet) !== needle[same]) break;
    }
    if (same === needle.length) return true;
  }
  return false;
}

/** Puts dots in the place of the sizes of the name at `at`. Like the following ones, it returns the end. */
function dotLabels(room: Uint8Array, at: number): number {
  for (let i = at; ; ) {
    const size = room[i]!;
    room[i] = DOT;
    if (size === 0) return i + 1;
    i += 1 + size;
  }
}

function putNumber(room: Uint8Array, to: number, value: number, before: number): number {
  room[to] = before;
  let end = to + 2;
  for (let limit = 10; limit <= value; limit *= 10) end += 1;
  for (let at = end - 1, rest = value; at > to; at -= 1, rest = (rest / 10) | 0)
    room[at] = ZERO + (rest % 10);
  return end;
}

function putAddress(room: Uint8Array, u8: Uint8Array, from: number): number {
  let to = 0;
  for (let i = 0; i < 4; i += 1) to = putNumber(room, to, u8[from + i]!, i === 0 ? SPACE : DOT);
  return to;
}

function putStrings(room: Uint8Array, u8: Uint8Array, from: number, end: number): number {
  let to = 0;
  for (let at = from; at < end; at += 1 + u8[at]!)
    for (let i = 1; i <= u8[at]!; i += 1) room[to++] = u8[at + i]!;
  return to;
}

/** The name at `at` of the template whose first record is at `first`. */
function putName(
  room: Uint8Array,
  to: number,
  { u8, first, at }: { u8: Uint8Array; first: number; at: number },
  owner: OwnerPlace,
  apex: Uint8Array,
): number {
  let end = at;
  while (u8[end]! > 0 && u8[end]! < POINTER) end += 1 + u8[end]!;
  for (let i = 0; i <= end - at; i += 1) room[to + i] = u8[at + i]!;
  if (u8[end]! > 0) {
    const labels = owner.octets.subarray(owner.at, owner.at + owner.size);
    copyEnd(u8, first, end, labels, apex, room, to + end - at);
  }
  const size = dotLabels(room, to);
  room[to] = SPACE;
  return size;
}
