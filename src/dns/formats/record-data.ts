// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the data of a record as a client of the API writes it.
 *
 * The syntax is that of a zone file, but its comments and relative names would change a value
 * without a word to the client.
 *
 * Invariant
 *   D1  A value is read as its sender meant it, or has a doubt, or is refused.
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

/** `doubt`: why the sender probably meant something else. */
type Read = { readonly rdata: Uint8Array; readonly doubt?: string } | { readonly error: string };

/** RFC 1035 §3.3. */
const STRING_SIZE_MAX = 255;
const BACKSLASH = 0x5c;
/** Begins with a quote, or is in the form of RFC 3597; either may be in parentheses. */
const ZONE_FILE_TEXT = /^[\s(]*(?:"|\\#\s)/;
/** Any other origin than the root shows which names are relative. */
const OTHER_ORIGIN = nameFromText("x.")!;

export function readRecordData(type: number, text: string): Read {
  const isOneText = (type === Type.TXT || type === Type.SPF) && !ZONE_FILE_TEXT.test(text);
  const read = isOneText ? oneText(text) : rdataFromText(type, text, ROOT_NAME);
  if ("error" in read) return !isOneText && hasComment(text) ? { error: COMMENT } : read;
  if (!text.isWellFormed()) return { ...read, doubt: "is not valid Unicode" };
  const doubt = isOneText ? null : doubtOf(type, text, read.rdata);
  return doubt === null ? read : { ...read, doubt };
}

const COMMENT = "has a ; outside of quotes, which begins a comment: put the text in quotes";

function doubtOf(type: number, text: string, rdata: Uint8Array): string | null {
  if (hasComment(text)) return COMMENT;
  for (const [i, name] of namesIn(type, rdata).entries()) {
    if (!isAscii(text) && name.some((octet) => octet > 127)) return notAscii(text);
    if (hasOriginSign(text, name)) return ORIGIN_SIGN;
    if (labelCount(name) > 1 || !isRelative(type, text, i)) continue;
    const written = name.length === 1 ? "@" : nameToText(name).slice(0, -1);
    return `has the relative name ${written}: write the whole name`;
  }
  return null;
}

export const ORIGIN_SIGN = "has @ as a label: for the apex write the name of the zone alone";

/** Clients that append the zone to every name make `@.example.org` of the apex. `\@` is a label. */
export function hasOriginSign(text: string, name: Uint8Array): boolean {
  return name[0] === 1 && name[1] === 0x40 && /(?:^|\s)@\./.test(text);
}

export const isAscii = (text: string): boolean => !/\P{ASCII}/u.test(text);

/** The refusal of a text that has an international name. */
export function notAscii(text: string): string {
  const ascii = domainToASCII(text.split(/\s+/).find((word) => !isAscii(word)) ?? "");
  return `has a name that is not ASCII: write it in Punycode${ascii === "" ? "" : `, ${ascii}`}`;
}

/** Strings of 255 octets, which readers of SPF, DKIM and DMARC join again (RFC 7208 §3.3). */
function oneText(text: string): Read {
  const octets = unescaped(new TextEncoder().encode(text));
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

/** RFC 1035 §5.1. A backslash that begins no valid escape stands for itself. */
function unescaped(text: Uint8Array): Uint8Array {
  const octets = new Uint8Array(text.length);
  let size = 0;
  for (let at = 0; at < text.length; at += 1) {
    const escaped = text[at] === BACKSLASH ? escapedOctet(text, at + 1, text.length) : -1;
    octets[size++] = escaped < 0 ? text[at]! : escaped;
    if (escaped >= 0) at += escapeSize(text[at + 1]!);
  }
  return octets.subarray(0, size);
}

/** Whether a semicolon stands outside of all tokens. */
function hasComment(text: string): boolean {
  const tokens = text.includes(";") ? tokensFromText(text) : null;
  if (tokens === null) return false;
  const { octets, start, end, count } = tokens;
  const outside = octets.slice();
  for (let i = 0; i < count; i += 1) outside.fill(0, start[i], end[i]);
  return outside.includes(0x3b);
}

function namesIn(type: number, rdata: Uint8Array): readonly Uint8Array[] {
  return rdataNames(type, rdata).map(({ at, size }) => rdata.subarray(at, at + size));
}

/** Whether the name with this index was written without its final dot. */
function isRelative(type: number, text: string, index: number): boolean {
  const [one, other] = [ROOT_NAME, OTHER_ORIGIN].map((origin) => {
    const read = rdataFromText(type, text, origin);
    return "rdata" in read ? namesIn(type, read.rdata)[index]?.length : undefined;
  });
  return other !== undefined && one !== other;
}
