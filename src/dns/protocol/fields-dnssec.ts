// SPDX-License-Identifier: Apache-2.0
/**
 * Codecs (see `Field` in `fields.ts`) for the RDATA fields of DNSSEC records: algorithms, covered
 * types, type bitmaps and signature times. Each codec has three functions. `read` parses tokens
 * from `index` on into the sink (the output buffer), and returns the index of the next token.
 * `size` validates the wire form in `octets[at, end)`, and returns its size. Both return -1 on
 * error, as does `refuse`, which stores the message. `text` prints a valid wire form.
 *
 * Dates are converted by arithmetic on the proleptic Gregorian calendar, because this code must not
 * depend on the runtime's clock or time zone.
 *
 * RFC 4034 §3.2 times, §4.1.2 bitmaps, appendix A algorithms; RFC 4398 §2.1 certificate types.
 */
import { expectToken, type Field, tokenNumber, tokenText, u8, u16, u32 } from "./fields.ts";
import { typeNumber, typeText } from "./iana.ts";
import { put8, put16, put32, refuse } from "./sink.ts";
import type { TokenList } from "./tokens.ts";

/** A number for which a mnemonic may be written. Printed as the number, which all parsers accept. */
function mnemonicField(
  base: Field,
  width: 1 | 2,
  numberByMnemonic: Readonly<Record<string, number>>,
): Field {
  const max = width === 1 ? 0xff : 0xffff;
  return {
    ...base,
    kind: `mnemonic${width * 8}`,
    read(tokens, index, sink) {
      if (!expectToken(tokens, index, sink, "a number or mnemonic")) return -1;
      let value = tokenNumber(tokens, index, max);
      if (value < 0) value = numberByMnemonic[tokenText(tokens, index).toUpperCase()] ?? -1;
      if (value < 0) return refuse(sink, index, "neither a number in range nor a known mnemonic");
      if (width === 1) put8(sink, value);
      else put16(sink, value);
      return index + 1;
    },
  };
}

const ALGORITHMS = {
  RSAMD5: 1,
  DH: 2,
  DSA: 3,
  RSASHA1: 5,
  "DSA-NSEC3-SHA1": 6,
  NSEC3DSA: 6,
  "RSASHA1-NSEC3-SHA1": 7,
  NSEC3RSASHA1: 7,
  RSASHA256: 8,
  RSASHA512: 10,
  "ECC-GOST": 12,
  ECCGOST: 12,
  ECDSAP256SHA256: 13,
  ECDSAP384SHA384: 14,
  ED25519: 15,
  ED448: 16,
  INDIRECT: 252,
  PRIVATEDNS: 253,
  PRIVATEOID: 254,
} as const;

const CERTIFICATES = {
  PKIX: 1,
  SPKI: 2,
  PGP: 3,
  IPKIX: 4,
  ISPKI: 5,
  IPGP: 6,
  ACPKIX: 7,
  IACPKIX: 8,
  URI: 253,
  OID: 254,
} as const;

/** Digest types of DS records, as BIND spells them (RFC 4034 §A.2, RFC 4509, RFC 5933, RFC 6605). */
const DIGESTS = {
  "SHA-1": 1,
  SHA1: 1,
  "SHA-256": 2,
  SHA256: 2,
  GOST: 3,
  "SHA-384": 4,
  SHA384: 4,
} as const;

export const digestType = mnemonicField(u8, 1, DIGESTS);
export const algorithm = mnemonicField(u8, 1, ALGORITHMS);
export const certificate = mnemonicField(u16, 2, CERTIFICATES);

/** The scheme of DSYNC: how a child zone announces new data (RFC 9859 §2.1). */
export const scheme = mnemonicField(u8, 1, { NOTIFY: 1 });

/** An RR type by mnemonic or TYPEnnn. */
export const coveredType: Field = {
  ...u16,
  kind: "coveredType",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "a type")) return -1;
    const type = typeNumber(tokenText(tokens, index));
    if (type < 0) return refuse(sink, index, "not an RR type");
    put16(sink, type);
    return index + 1;
  },
  text: (octets, at) => typeText((octets[at]! << 8) | octets[at + 1]!),
};

/**
 * Counts the days from 1970-01-01 to a date. Years start in March here, so that the leap day comes
 * last. An era is 400 years (146,097 days), and 1970-01-01 is day 719,468.
 */
function daysSinceEpoch(year: number, month: number, day: number): number {
  const marchYear = month > 2 ? year : year - 1;
  const era = Math.floor(marchYear / 400);
  const yearOfEra = marchYear - era * 400;
  // From March on, the lengths of the months repeat every five months, which have 153 days.
  const dayOfYear = Math.floor((153 * (month + (month > 2 ? -3 : 9)) + 2) / 5) + day - 1;
  const dayOfEra =
    yearOfEra * 365 + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100) + dayOfYear;
  return era * 146_097 + dayOfEra - 719_468;
}

/**
 * Formats seconds since 1970 as YYYYMMDDHHmmSS in UTC. The date is the inverse of `daysSinceEpoch`.
 */
export function timeText(secs: number): string {
  const days = Math.floor(secs / 86_400) + 719_468;
  const era = Math.floor(days / 146_097);
  const dayOfEra = days - era * 146_097;
  // Remove the leap days, so that every year has 365 days. There is one every 4 years (1460 days),
  // except every 100 years (36,524 days), and one on the last day of the era.
  const yearOfEra = Math.floor(
    (dayOfEra -
      Math.floor(dayOfEra / 1460) +
      Math.floor(dayOfEra / 36_524) -
      Math.floor(dayOfEra / 146_096)) /
      365,
  );
  const dayOfYear =
    dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const monthFromMarch = Math.floor((5 * dayOfYear + 2) / 153);
  const day = dayOfYear - Math.floor((153 * monthFromMarch + 2) / 5) + 1;
  const month = monthFromMarch < 10 ? monthFromMarch + 3 : monthFromMarch - 9;
  const year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0);

  const twoDigits = (n: number): string => String(n).padStart(2, "0");
  const secsOfDay = secs % 86_400;
  const clock =
    twoDigits(Math.floor(secsOfDay / 3600)) +
    twoDigits(Math.floor(secsOfDay / 60) % 60) +
    twoDigits(secsOfDay % 60);
  return String(year).padStart(4, "0") + twoDigits(month) + twoDigits(day) + clock;
}

const MONTH_DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31] as const;

function daysInMonth(year: number, month: number): number {
  const leap = year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
  return month === 2 && leap ? 29 : (MONTH_DAYS[month - 1] ?? 0);
}

/**
 * Seconds since 1970 from a token YYYYMMDDHHmmSS, or a decimal number of at most ten digits; -1 if
 * neither, or a date that does not exist. A date after 2106 wraps around: times are serial numbers of 32
 * bits (RFC 4034 §3.1.5).
 */
export function tokenTime(tokens: TokenList, index: number): number {
  const start = tokens.start[index]!;
  const size = tokens.end[index]! - start;
  if (size <= 10) return tokenNumber(tokens, index, 0xffff_ffff);
  if (size !== 14 || tokenNumber(tokens, index, 99_999_999_999_999) < 0) return -1;

  const { octets } = tokens;
  // 0x30 is the digit `0`.
  const readTwoDigits = (at: number): number =>
    (octets[start + at]! - 0x30) * 10 + octets[start + at + 1]! - 0x30;
  const year = readTwoDigits(0) * 100 + readTwoDigits(2);
  const month = readTwoDigits(4);
  const day = readTwoDigits(6);
  const hour = readTwoDigits(8);
  const minute = readTwoDigits(10);
  const second = readTwoDigits(12);

  if (day < 1 || day > daysInMonth(year, month)) return -1;
  if (hour > 23 || minute > 59 || second > 59) return -1;
  const secs = daysSinceEpoch(year, month, day) * 86_400 + hour * 3600 + minute * 60 + second;
  return secs >= 0 ? secs % 0x1_0000_0000 : -1;
}

/**
 * A signature time (RFC 4034 §3.2). A signed zone has two per RRset, so parsing allocates no
 * string.
 */
export const time: Field = {
  ...u32,
  kind: "time",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "a time")) return -1;
    const secs = tokenTime(tokens, index);
    if (secs < 0) return refuse(sink, index, "not a time of the form YYYYMMDDHHmmSS");
    put32(sink, secs);
    return index + 1;
  },
  /** `u32.text` serves to read the four octets as a number. */
  text: (octets, at) => timeText(Number(u32.text(octets, at, 4, at))),
};

/**
 * The type bitmap of NSEC, NSEC3 and CSYNC, up to the end of the RDATA (RFC 4034 §4.1.2). A window
 * covers the 256 types with the same high octet. On the wire it is that octet, a size of 1 to 32,
 * and so many octets with one bit for each type, highest bit first. Windows ascend, and none ends
 * in a zero octet.
 */
export const typeBitmap: Field = {
  kind: "typeBitmap",
  read(tokens, index, sink) {
    const windows = new Map<number, Uint8Array>();
    for (let i = index; i < tokens.count; i += 1) {
      const type = typeNumber(tokenText(tokens, i));
      if (type < 0) return refuse(sink, i, "not an RR type");
      let bits = windows.get(type >> 8);
      if (bits === undefined) windows.set(type >> 8, (bits = new Uint8Array(32)));
      bits[(type & 0xff) >> 3]! |= 0x80 >> (type & 7);
    }

    for (const [window, bits] of [...windows].sort((a, b) => a[0] - b[0])) {
      let size = 32;
      while (bits[size - 1] === 0) size -= 1;
      put8(sink, window);
      put8(sink, size);
      for (let i = 0; i < size; i += 1) put8(sink, bits[i]!);
    }
    return tokens.count;
  },
  size(octets, at, end) {
    let previousWindow = -1;
    let i = at;
    while (i < end) {
      const window = octets[i]!;
      const size = octets[i + 1] ?? 0;
      if (window <= previousWindow || size < 1 || size > 32 || i + 2 + size > end) return -1;
      if (octets[i + 1 + size] === 0) return -1;
      previousWindow = window;
      i += 2 + size;
    }
    return end - at;
  },
  text(octets, at, size) {
    const types: string[] = [];
    for (let i = at; i < at + size; i += 2 + octets[i + 1]!) {
      for (let bit = 0; bit < octets[i + 1]! * 8; bit += 1) {
        if ((octets[i + 2 + (bit >> 3)]! & (0x80 >> (bit & 7))) !== 0) {
          types.push(typeText((octets[i]! << 8) | bit));
        }
      }
    }
    return types.join(" ");
  },
};
