// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the RDATA of one record from the text that an API client sends.
 *
 * The syntax is that of a zone file, except for what would silently change the value, such as a
 * comment or a relative name.
 *
 * Invariant
 *   D1  A value is read as its sender meant it, or is refused.
 */
import { domainToASCII } from "node:url";
import { Type } from "../protocol/iana.ts";
import {
  escapedOctet,
  escapeSize,
  labelCount,
  nameFromText,
  nameToText,
  ROOT_NAME,
} from "../protocol/names.ts";
import { rdataNames } from "../protocol/rdata.ts";
import { rdataFromText, tokensFromText } from "../protocol/rdata-text.ts";
import { RDATA_SIZE_MAX } from "../protocol/sink.ts";
import { TOKEN_QUOTED } from "../protocol/tokens.ts";

type ParsedRdata = { readonly rdata: Uint8Array } | { readonly error: string };

/** RFC 1035 §3.3. */
const STRING_SIZE_MAX = 255;
const BACKSLASH = 0x5c;
/** Begins with a quote, or is in the form of RFC 3597; either may be in parentheses. */
const ZONE_FILE_TEXT = /^[\s(]*(?:"|\\#\s)/;
/** Parsing with this origin and with the root gives different results for a relative name. */
const OTHER_ORIGIN = nameFromText("x.")!;

/**
 * Parses the text. All names count as absolute, also without their final dot. An error is the rest
 * of a sentence about the value, such as "is too long for a record".
 */
export function readRecordData(type: number, text: string): ParsedRdata {
  if (!text.isWellFormed()) return { error: "is not valid Unicode" };

  const isText = type === Type.TXT || type === Type.SPF;
  if (isText && !ZONE_FILE_TEXT.test(text)) return plainTextToRdata(text);
  if (hasComment(text)) return { error: COMMENT };
  if (isText && leavesQuotes(text)) return { error: INNER_QUOTE };

  const parsed = rdataFromText(type, text, ROOT_NAME);
  const error = "error" in parsed ? null : checkNames(type, text, parsed.rdata);
  return error === null ? parsed : { error };
}

const COMMENT = "has a ; outside of quotes, which begins a comment: put the text in quotes";
const INNER_QUOTE = 'has text outside of its quotes: write a quote inside a text as \\"';
const LOST_BACKSLASH = "has a backslash before a letter, which would be lost: write it twice";

/** Whether quoted strings are followed by bare words, as in `"say "hi" there"`. */
function leavesQuotes(text: string): boolean {
  const tokens = tokensFromText(text);
  if (tokens === null) return false;

  const isQuoted = (flags: number): boolean => (flags & TOKEN_QUOTED) !== 0;
  const flags = tokens.flags.subarray(0, tokens.count);
  return isQuoted(flags[0]!) && !flags.every(isQuoted);
}

/** Returns why a name in the data is not the one that the sender meant, or null. */
function checkNames(type: number, text: string, rdata: Uint8Array): string | null {
  for (const [i, name] of extractNames(type, rdata).entries()) {
    if (!isAscii(text) && name.some((octet) => octet > 127)) return describeNonAsciiName(text);
    if (hasOriginSign(text, name)) return ORIGIN_SIGN;
    // `mail.example.org` without its dot is taken as absolute. A single label such as `mail`, or
    // `@`, was probably meant relative to the zone.
    if (labelCount(name) > 1 || !isRelative(type, text, i)) continue;
    // A name of one octet is the root, which is what `@` was read as.
    const written = name.length === 1 ? "@" : nameToText(name).slice(0, -1);
    return `has the relative name ${written}: write the whole name`;
  }
  return null;
}

export const ORIGIN_SIGN = "has @ as a label: for the apex write the name of the zone alone";

/**
 * Whether the first label is an unescaped `@`. Clients that append the zone to every name turn the
 * apex into `@.example.org`.
 */
export function hasOriginSign(text: string, name: Uint8Array): boolean {
  // The wire name begins with a label of length 1 that holds `@` (0x40).
  return name[0] === 1 && name[1] === 0x40 && /(?:^|\s)@\./.test(text);
}

export const isAscii = (text: string): boolean => !/\P{ASCII}/u.test(text);

/** Returns the error message for a text with an internationalised name. */
export function describeNonAsciiName(text: string): string {
  const ascii = domainToASCII(text.split(/\s+/).find((word) => !isAscii(word)) ?? "");
  return `has a name that is not ASCII: write it in Punycode${ascii === "" ? "" : `, ${ascii}`}`;
}

/**
 * Splits a text into strings of 255 octets, which readers of SPF, DKIM and DMARC join again
 * (RFC 7208 §3.3).
 */
function plainTextToRdata(text: string): ParsedRdata {
  if (/\\[a-z]/i.test(text.replaceAll("\\\\", ""))) return { error: LOST_BACKSLASH };

  const octets = resolveEscapes(new TextEncoder().encode(text));
  // The number of strings. Each takes one more octet for its length.
  const count = Math.max(1, Math.ceil(octets.length / STRING_SIZE_MAX));
  if (octets.length + count > RDATA_SIZE_MAX) return { error: "is too long for a record" };

  const rdata = new Uint8Array(octets.length + count);
  for (let i = 0; i < count; i += 1) {
    const part = octets.subarray(i * STRING_SIZE_MAX, (i + 1) * STRING_SIZE_MAX);
    rdata[i * (STRING_SIZE_MAX + 1)] = part.length;
    rdata.set(part, i * (STRING_SIZE_MAX + 1) + 1);
  }
  return { rdata };
}

/** Resolves escapes (RFC 1035 §5.1). A backslash that begins no valid escape is kept. */
export function resolveEscapes(text: Uint8Array): Uint8Array {
  const octets = new Uint8Array(text.length);
  let size = 0;
  for (let offset = 0; offset < text.length; offset += 1) {
    const escaped = text[offset] === BACKSLASH ? escapedOctet(text, offset + 1, text.length) : -1;
    octets[size++] = escaped < 0 ? text[offset]! : escaped;
    if (escaped >= 0) offset += escapeSize(text[offset + 1]!);
  }
  return octets.subarray(0, size);
}

/** Whether the text has a semicolon outside of all tokens. */
function hasComment(text: string): boolean {
  const tokens = text.includes(";") ? tokensFromText(text) : null;
  if (tokens === null) return false;

  const { octets, start, end, count } = tokens;
  const outside = octets.slice();
  // Blank out the tokens, so that any semicolon (0x3b) that remains begins a comment.
  for (let i = 0; i < count; i += 1) outside.fill(0, start[i], end[i]);
  return outside.includes(0x3b);
}

function extractNames(type: number, rdata: Uint8Array): readonly Uint8Array[] {
  return rdataNames(type, rdata).map(({ at, size }) => rdata.subarray(at, at + size));
}

/**
 * Whether the name with this index was written without its final dot. The text is parsed under two
 * origins, and only a relative name changes its size.
 */
function isRelative(type: number, text: string, index: number): boolean {
  const [sizeUnderRoot, sizeUnderOther] = [ROOT_NAME, OTHER_ORIGIN].map((origin) => {
    const read = rdataFromText(type, text, origin);
    return "rdata" in read ? extractNames(type, read.rdata)[index]?.length : undefined;
  });
  return sizeUnderOther !== undefined && sizeUnderRoot !== sizeUnderOther;
}
