// SPDX-License-Identifier: Apache-2.0
/**
 * Field codecs: how the parts of RDATA are read from tokens, measured on the wire, and printed.
 *
 * The RDATA of some sixty types consists of some twenty kinds of field. There are three functions
 * per kind, and a row of kinds per type (`rdata-rows.ts`). So no type needs a parser of its own, and
 * everything that can be read can be printed. This file has the common kinds; `fields-code.ts`,
 * `fields-dnssec.ts`, `fields-place.ts`, `fields-rare.ts` and `svcb.ts` have the rest. A token is
 * one word or quoted string of the text. The sink is the output buffer: `sink.at` is its end, and
 * `sink.limit` is where the RDATA would exceed 65535 octets. `refuse` stores an error in it and
 * returns -1.
 *
 * Invariants
 *   F1  `read` takes tokens from `index` on, writes at the sink's end and returns the index after
 *       the last token taken, or -1 with the sink's error set. It never throws.
 *   F2  `size` looks at `octets[at, end)` only and returns the octets that the field takes, or -1.
 *   F3  `text` is called on fields that `size` accepted, and gives what `read` reads back to the
 *       same octets.
 */
import { ipv4Text, ipv6Text, writeIPv4, writeIPv6 } from "../../base/common/address.ts";
import {
  escapedOctet,
  escapeSize,
  nameErrorText,
  nameSize,
  nameToText,
  writeName,
} from "./names.ts";
import { get16, get32, put8, put16, put32, refuse, type Sink } from "./sink.ts";
import { TOKEN_ESCAPED, type TokenList } from "./tokens.ts";

export interface Field {
  readonly kind: string;
  /** Parses tokens into the sink, and returns the next token's index or -1 (F1). */
  read(tokens: TokenList, index: number, sink: Sink): number;
  /**
   * Returns the field's size on the wire, or -1 (F2). `rdata` is the offset of the RDATA, since
   * some fields depend on earlier ones.
   */
  size(octets: Uint8Array, at: number, end: number, rdata: number): number;
  /** Formats a field that `size` accepted (F3). */
  text(octets: Uint8Array, at: number, size: number, rdata: number): string;
}

/** Whether there is a token at `index`; if not, reports an error. */
export function expectToken(tokens: TokenList, index: number, sink: Sink, what: string): boolean {
  if (index < tokens.count) return true;
  refuse(sink, index, `${what} is missing`);
  return false;
}

/** The text of a token as a string, escapes left in place. For rare fields and for messages. */
export function tokenText(tokens: TokenList, index: number): string {
  return new TextDecoder().decode(tokens.octets.subarray(tokens.start[index]!, tokens.end[index]!));
}

/** A token as a decimal number of at most `max`; -1 if it is none. */
export function tokenNumber(tokens: TokenList, index: number, max: number): number {
  const end = tokens.end[index]!;
  let value = 0;
  let at = tokens.start[index]!;
  if (at >= end) return -1;
  for (; at < end; at += 1) {
    // 0x30 is the digit `0`.
    const digit = tokens.octets[at]! - 0x30;
    if (digit < 0 || digit > 9) return -1;
    value = value * 10 + digit;
    if (value > max) return -1;
  }
  return value;
}

/** Returns the seconds of a TTL unit letter (s, m, h, d or w, in either case), or -1. */
function unitSecs(octet: number): number {
  // Setting the bit 0x20 makes a letter lower case. The cases are s, m, h, d and w, in this order.
  switch (octet | 0x20) {
    case 0x73:
      return 1;
    case 0x6d:
      return 60;
    case 0x68:
      return 3600;
    case 0x64:
      return 86_400;
    case 0x77:
      return 604_800;
    default:
      return -1;
  }
}

/** A token as a TTL: seconds, or numbers with units such as `1h30m`; -1 if it is none. */
export function tokenTtl(tokens: TokenList, index: number): number {
  const end = tokens.end[index]!;
  // `total` sums the finished pairs of number and unit, and `units` counts them. `value` and
  // `digits` describe the number that is being read.
  let total = 0;
  let value = 0;
  let digits = 0;
  let units = 0;
  for (let at = tokens.start[index]!; at < end; at += 1) {
    const octet = tokens.octets[at]!;
    const digit = octet - 0x30;
    if (digit >= 0 && digit <= 9) {
      value = value * 10 + digit;
      digits += 1;
      if (value > 0xffff_ffff) return -1;
      continue;
    }
    const secs = unitSecs(octet);
    if (secs < 0 || digits === 0) return -1;
    total += value * secs;
    value = 0;
    digits = 0;
    units += 1;
  }

  // Refuse an empty token, and also `1h30`: a bare number after a unit could mean minutes or
  // seconds.
  if (digits === 0 ? units === 0 : units > 0) return -1;
  total += value;
  return total > 0xffff_ffff ? -1 : total;
}

function integerField(kind: string, width: 1 | 2 | 4, max: number): Field {
  return {
    kind,
    read(tokens, index, sink) {
      if (!expectToken(tokens, index, sink, "a number")) return -1;
      const value = tokenNumber(tokens, index, max);
      if (value < 0) return refuse(sink, index, `not a number of 0 to ${max}`);
      if (width === 1) put8(sink, value);
      else if (width === 2) put16(sink, value);
      else put32(sink, value);
      return index + 1;
    },
    size: (_octets, at, end) => (at + width <= end ? width : -1),
    text(octets, at) {
      if (width === 1) return String(octets[at]);
      return String(width === 2 ? get16(octets, at) : get32(octets, at));
    },
  };
}

export const u8 = integerField("u8", 1, 0xff);
export const u16 = integerField("u16", 2, 0xffff);
export const u32 = integerField("u32", 4, 0xffff_ffff);

/** Seconds that may be written with units, as the timers of SOA are. */
export const period: Field = {
  ...u32,
  kind: "period",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "a period")) return -1;
    const value = tokenTtl(tokens, index);
    if (value < 0) return refuse(sink, index, "not a period in seconds or units");
    put32(sink, value);
    return index + 1;
  },
};

export const ipv4: Field = {
  kind: "ipv4",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "an IPv4 address")) return -1;
    const { start, end, octets } = tokens;
    if (!writeIPv4(octets, start[index]!, end[index]!, sink.octets, sink.at)) {
      return refuse(sink, index, "not an IPv4 address");
    }
    sink.at += 4;
    return index + 1;
  },
  size: (_octets, at, end) => (at + 4 <= end ? 4 : -1),
  text: (octets, at) => ipv4Text(octets, at),
};

export const ipv6: Field = {
  kind: "ipv6",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "an IPv6 address")) return -1;
    const { start, end, octets } = tokens;
    if (!writeIPv6(octets, start[index]!, end[index]!, sink.octets, sink.at)) {
      return refuse(sink, index, "not an IPv6 address");
    }
    sink.at += 16;
    return index + 1;
  },
  size: (_octets, at, end) => (at + 16 <= end ? 16 : -1),
  text: (octets, at) => ipv6Text(octets, at),
};

export const name: Field = {
  kind: "name",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "a name")) return -1;
    const { start, end, octets } = tokens;
    const size = writeName(octets, start[index]!, end[index]!, sink.origin, sink.octets, sink.at);
    if (size < 0) return refuse(sink, index, nameErrorText(size));
    sink.at += size;
    return index + 1;
  },
  size: (octets, at, end) => nameSize(octets, at, end),
  text: (octets, at) => nameToText(octets, at),
};

/**
 * Writes the octets of a token with its escapes resolved. At most `max` octets; returns how many,
 * or -1 with the sink's error set.
 */
export function writeDecoded(tokens: TokenList, index: number, sink: Sink, max: number): number {
  const { octets } = tokens;
  const start = tokens.start[index]!;
  const end = tokens.end[index]!;
  const out = sink.octets;
  const from = sink.at;
  if ((tokens.flags[index]! & TOKEN_ESCAPED) === 0) {
    if (end - start > max) return refuse(sink, index, `longer than ${max} octets`);
    for (let i = start; i < end; i += 1) out[from + i - start] = octets[i]!;
    sink.at = from + end - start;
    return end - start;
  }

  let to = from;
  for (let i = start; i < end; i += 1) {
    let octet = octets[i]!;
    // A backslash.
    if (octet === 0x5c) {
      octet = escapedOctet(octets, i + 1, end);
      if (octet < 0) return refuse(sink, index, "a bad escape");
      i += escapeSize(octets[i + 1]!);
    }
    if (to - from >= max) return refuse(sink, index, `longer than ${max} octets`);
    out[to] = octet;
    to += 1;
  }
  sink.at = to;
  return to - from;
}

/** An unprintable octet becomes `\DDD`. A quote (0x22) or a backslash (0x5c) gets a backslash in front. */
const QUOTED_OCTETS = Array.from({ length: 256 }, (_, octet) => {
  if (octet < 0x20 || octet >= 0x7f) return `\\${String(octet).padStart(3, "0")}`;
  return (octet === 0x22 || octet === 0x5c ? "\\" : "") + String.fromCharCode(octet);
});

/** Formats octets as a quoted string, with the escapes of a zone file (RFC 1035 §5.1). */
export function quotedText(octets: Uint8Array, at: number, size: number): string {
  // A string that is made with `+=` keeps each step, and would take 32 octets for each character.
  const texts: string[] = [];
  for (let i = at; i < at + size; i += 1) texts.push(QUOTED_OCTETS[octets[i]!]!);
  return `"${texts.join("")}"`;
}

/** Writes a token as one character-string. Its length octet is filled in last. */
function readString(tokens: TokenList, index: number, sink: Sink): number {
  const at = sink.at;
  sink.at += 1;
  const size = writeDecoded(tokens, index, sink, 255);
  if (size < 0) return -1;
  sink.octets[at] = size;
  return index + 1;
}

function stringSize(octets: Uint8Array, at: number, end: number): number {
  if (at >= end) return -1;
  const size = 1 + octets[at]!;
  return at + size <= end ? size : -1;
}

/** One character-string: a length octet and up to 255 octets. */
export const string: Field = {
  kind: "string",
  read(tokens, index, sink) {
    return expectToken(tokens, index, sink, "a string") ? readString(tokens, index, sink) : -1;
  },
  size: stringSize,
  text: (octets, at, size) => quotedText(octets, at + 1, size - 1),
};

/**
 * Splits a token that may exceed 255 octets into several strings. Readers of DKIM and SPF join them
 * again without a space (RFC 6376 §3.6.2.2, RFC 7208 §3.3).
 */
function readLongText(tokens: TokenList, index: number, sink: Sink): number {
  const { at, octets } = sink;
  // Every 255 octets need one more for their length.
  const size = writeDecoded(tokens, index, sink, Math.floor(((sink.limit - at) * 255) / 256));
  if (size < 0) return -1;

  const count = Math.max(1, Math.ceil(size / 255));
  // The text lies in the sink in one piece. Move each part of 255 octets up to make room for the
  // length octets, the last part first, so that none is overwritten.
  for (let i = count - 1; i >= 0; i -= 1) {
    const from = i * 255;
    const to = Math.min(size, from + 255);
    octets.copyWithin(at + i * 256 + 1, at + from, at + to);
    octets[at + i * 256] = to - from;
  }
  sink.at = at + size + count;
  return index + 1;
}

/** Character-strings up to the end of the RDATA, at least `countMin` of them. */
function stringListField(kind: string, countMin: number): Field {
  return {
    kind,
    read(tokens, index, sink) {
      if (countMin > 0 && !expectToken(tokens, index, sink, "a string")) return -1;
      for (let i = index; i < tokens.count; i += 1) {
        if (sink.at > sink.limit) return refuse(sink, i, "RDATA longer than 65535 octets");
        const isLong = tokens.end[i]! - tokens.start[i]! > 255;
        const next = isLong ? readLongText(tokens, i, sink) : readString(tokens, i, sink);
        if (next < 0) return -1;
      }
      return tokens.count;
    },
    size(octets, at, end) {
      if (countMin > 0 && at >= end) return -1;
      let i = at;
      while (i < end) {
        const size = stringSize(octets, i, end);
        if (size < 0) return -1;
        i += size;
      }
      return end - at;
    },
    text(octets, at, size) {
      const parts: string[] = [];
      for (let i = at; i < at + size; i += 1 + octets[i]!) {
        parts.push(quotedText(octets, i + 1, octets[i]!));
      }
      return parts.join(" ");
    },
  };
}

export const strings = stringListField("strings", 1);
export const stringsOptional = stringListField("stringsOptional", 0);

/** The rest of the RDATA, as one string without a length octet (CAA value, URI target). */
export const restText: Field = {
  kind: "restText",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "a string")) return -1;
    return writeDecoded(tokens, index, sink, sink.limit - sink.at) < 0 ? -1 : index + 1;
  },
  size: (_octets, at, end) => end - at,
  text: (octets, at, size) => quotedText(octets, at, size),
};

/** Whether the octet is one of `0` to `9`, `a` to `z` or `A` to `Z`. */
function isAlphanumeric(octet: number): boolean {
  const lower = octet | 0x20;
  return (octet >= 0x30 && octet <= 0x39) || (lower >= 0x61 && lower <= 0x7a);
}

/** The tag of CAA: a length octet, then letters and digits (RFC 8659 §4.1). */
export const tag: Field = {
  kind: "tag",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "a tag")) return -1;
    const at = sink.at;
    if (readString(tokens, index, sink) < 0) return -1;
    return tag.size(sink.octets, at, sink.at, at) < 0
      ? refuse(sink, index, "not a tag of letters and digits")
      : index + 1;
  },
  size(octets, at, end) {
    const size = stringSize(octets, at, end);
    if (size < 2) return -1;
    for (let i = at + 1; i < at + size; i += 1) if (!isAlphanumeric(octets[i]!)) return -1;
    return size;
  },
  text: (octets, at, size) => String.fromCharCode(...octets.subarray(at + 1, at + size)),
};
