// SPDX-License-Identifier: Apache-2.0
/**
 * Reads, prints and checks RDATA, by the table of RR types in rdata-rows.ts.
 *
 * There is one row per type. It lists the codecs of the type's fields (`Field` in `fields.ts`),
 * each of which can `read` tokens of text into the sink (the output buffer), find the `size` of its
 * wire form, and print its `text`. Reading text, printing, checking wire form, canonical form,
 * compression of names and names that need additional data are functions over the row. So a new
 * type is one row, and cases in `rdata.test.ts`. Types without a row are "opaque": they have only
 * the form of RFC 3597.
 *
 * Invariants
 *   R1  Everything that writeRdata accepts is valid by validRdata, and rdataToText of it reads back
 *       to the same octets. There are two exceptions to validity: hints of SVCB that are still to
 *       be filled in (svcb.ts V4), and octets in the form of RFC 3597, which the caller must check.
 *   R2  No function throws, whatever the input: malformed RDATA is printed in the form of RFC 3597.
 *
 * RFC 3597 §4 compression only in types of RFC 1035, §5 `\#`; RFC 4034 §6.2 with RFC 6840 §5.1
 * canonical form.
 */
import { sameOctets } from "../../base/common/octets.ts";
import { expectToken, type Field, name, strings, tokenNumber, u8, u16, u32 } from "./fields.ts";
import { hexText, readHex } from "./fields-code.ts";
import { digestType } from "./fields-dnssec.ts";
import { nodeNumber } from "./fields-rare.ts";
import { isPrivateType, TYPE_CLA, TYPE_IPN, Type, typeText } from "./iana.ts";
import { lowerInPlace } from "./names.ts";
import { formText } from "./rdata-forms.ts";
import { RDATA_ROWS, type RdataRow } from "./rdata-rows.ts";
import { beginRdata, RDATA_SIZE_MAX, refuse, type Sink } from "./sink.ts";
import { endsInParam, hasAutoHint } from "./svcb.ts";
import { TOKEN_QUOTED, type TokenList } from "./tokens.ts";

/** Types whose own text is accepted, but which are otherwise opaque: see `TYPE_SYNONYMS`. */
const INPUT_FIELDS = new Map<number, readonly Pick<Field, "read">[]>([
  [TYPE_CLA, [strings]],
  [TYPE_IPN, [nodeNumber]],
]);

const rowByType = new Map<number, RdataRow>(RDATA_ROWS.map((row) => [row.type, row]));
/** Nearly all type numbers are small, and an array finds their rows without hashing. */
const SMALL_TYPES = 512;
const smallRows: readonly (RdataRow | undefined)[] = Array.from({ length: SMALL_TYPES }, (_, i) =>
  rowByType.get(i),
);

/** The row of a type; undefined if its RDATA is opaque. */
export function rdataRow(type: number): RdataRow | undefined {
  return type < SMALL_TYPES ? smallRows[type] : rowByType.get(type);
}

/**
 * Reads the RDATA of a record from `tokens[index ..]` into the sink. Returns its size, and the sink
 * ends behind it; or -1 with the sink's error set and nothing written.
 */
export function writeRdata(type: number, tokens: TokenList, index: number, sink: Sink): number {
  beginRdata(sink);
  const next = readFields(type, tokens, index, sink);
  const size = sink.at - sink.start;

  if (next >= 0 && next < tokens.count)
    refuse(sink, next, "there is more data than the type allows");
  else if (next >= 0 && size > RDATA_SIZE_MAX) {
    refuse(sink, index, "RDATA longer than 65535 octets");
  } else if (next >= 0) return size;
  sink.at = sink.start;
  return -1;
}

/**
 * Reads the fields of the type, or the generic form. Returns the index of the next token, or -1.
 */
function readFields(type: number, tokens: TokenList, index: number, sink: Sink): number {
  if (isGeneric(tokens, index)) return readGeneric(tokens, index, sink);
  const fields = rdataRow(type)?.fields ?? INPUT_FIELDS.get(type);
  if (fields === undefined) {
    return refuse(
      sink,
      index,
      `${typeText(type)} must be written in the generic form of RFC 3597: \\# LENGTH HEX`,
    );
  }

  let next = index;
  for (let i = 0; i < fields.length; i += 1) {
    const firstToken = next;
    next = fields[i]!.read(tokens, firstToken, sink);
    if (next >= 0) continue;
    // If tokens ran out or a number is invalid, a field was probably left out: add a hint on the
    // syntax.
    if (firstToken >= tokens.count || NUMERIC_FIELDS.has(fields[i]!)) sink.error += formText(type);
    return -1;
  }
  return next;
}

const NUMERIC_FIELDS: ReadonlySet<Pick<Field, "read">> = new Set([u8, u16, u32, digestType]);

/** Whether the token is an unquoted `\#`. */
export function isGeneric(tokens: TokenList, index: number): boolean {
  if (index >= tokens.count) return false;
  const at = tokens.start[index]!;
  // 0x5c is the backslash, and 0x23 is `#`.
  if (tokens.octets[at] !== 0x5c || tokens.end[index]! - at !== 2) return false;
  return tokens.octets[at + 1] === 0x23 && (tokens.flags[index]! & TOKEN_QUOTED) === 0;
}

/**
 * Reads the generic form `\# size hex` (RFC 3597 §5). It does not check the octets against the
 * type.
 */
function readGeneric(tokens: TokenList, index: number, sink: Sink): number {
  if (!expectToken(tokens, index + 1, sink, "the size")) return -1;
  const size = tokenNumber(tokens, index + 1, RDATA_SIZE_MAX);
  if (size < 0) return refuse(sink, index + 1, "not a size of 0 to 65535");

  const next = readHex(tokens, index + 2, tokens.count, sink);
  if (next < 0) return -1;
  const actualSize = sink.at - sink.start;
  if (actualSize !== size)
    return refuse(
      sink,
      index + 1,
      `the data has ${actualSize} bytes, but its size is given as ${size}`,
    );
  return next;
}

/** Whether `octets[at, end)` does not match the fields of the type. */
function isMalformedRdata(type: number, octets: Uint8Array, at: number, end: number): boolean {
  const row = rdataRow(type);
  if (row === undefined) return false;
  let i = at;
  for (const field of row.fields) {
    const size = field.size(octets, i, end, at);
    if (size < 0) return true;
    i += size;
  }
  return i !== end;
}

/** The text of an RDATA; in the form of RFC 3597 if the type is opaque or the octets do not fit. */
export function rdataToText(type: number, rdata: Uint8Array): string {
  const row = rdataRow(type);
  if (row === undefined || isMalformedRdata(type, rdata, 0, rdata.length))
    return genericText(rdata);

  const parts: string[] = [];
  let offset = 0;
  for (const field of row.fields) {
    // The last argument is the offset at which the RDATA begins.
    const size = field.size(rdata, offset, rdata.length, 0);
    const text = field.text(rdata, offset, size, 0);
    if (text !== "") parts.push(text);
    offset += size;
  }
  return parts.join(" ");
}

/** `\# size hex` (RFC 3597 §5). */
export function genericText(rdata: Uint8Array): string {
  const digits = hexText(rdata, 0, rdata.length);
  return digits === "" ? "\\# 0" : `\\# ${rdata.length} ${digits}`;
}

/** Whether the octets have the shape of the type, names uncompressed. Opaque types always do. */
export function validRdata(type: number, rdata: Uint8Array): boolean {
  if (rdata.length > RDATA_SIZE_MAX) return false;
  // Other servers may use a private type number for any data.
  if (!isPrivateType(type) && isMalformedRdata(type, rdata, 0, rdata.length)) return false;
  return !awaitsHints(type, rdata);
}

/**
 * Types whose RDATA Azimuth interprets when it builds zones and answers, so that it must be valid.
 */
const INTERPRETED_TYPES: ReadonlySet<number> = new Set([
  Type.A,
  Type.AAAA,
  Type.SOA,
  Type.RRSIG,
  Type.NSEC,
  Type.NSEC3,
  Type.NSEC3PARAM,
]);

/**
 * Whether RDATA that `validRdata` refuses can still be served unchanged (RFC 3597 §3). That holds
 * if Azimuth needs only the names in it, and these are well-formed. It never holds for a type that
 * ends in a name, since no opaque part remains.
 */
export function servesAsOpaque(type: number, rdata: Uint8Array): boolean {
  if (INTERPRETED_TYPES.has(type)) return false;
  const fields = rdataRow(type)?.fields ?? [];
  const lastNameField = fields.lastIndexOf(name);
  if (lastNameField < 0) return true;
  if (lastNameField === fields.length - 1) return false;

  // The fields up to the last name must be well-formed. What follows may be anything.
  let offset = 0;
  for (const field of fields.slice(0, lastNameField + 1)) {
    const size = field.size(rdata, offset, rdata.length, 0);
    if (size < 0) return false;
    offset += size;
  }

  // The parameters of SVCB and HTTPS are walked in search of `auto` hints. So their lengths must
  // add up, and no hint may be empty, which would mean `auto`.
  const isService = type === Type.SVCB || type === Type.HTTPS;
  return !isService || (endsInParam(rdata) && !hasAutoHint(rdata));
}

/**
 * Whether SVCB or HTTPS RDATA has an automatic address hint, which must be filled in before it is
 * sent.
 */
export function awaitsHints(type: number, rdata: Uint8Array): boolean {
  return (type === Type.SVCB || type === Type.HTTPS) && hasAutoHint(rdata);
}

/** A name inside RDATA. */
export interface RdataName {
  readonly at: number;
  readonly size: number;
  readonly compressible: boolean;
}

/**
 * The names in `rdata`, in order. Gateways of IPSECKEY and AMTRELAY are not among them: they are
 * neither compressed, nor lower-cased, nor looked up. Empty if the octets are malformed.
 */
export function rdataNames(type: number, rdata: Uint8Array): readonly RdataName[] {
  const row = rdataRow(type);
  if (row === undefined || !row.fields.includes(name)) return [];

  const names: RdataName[] = [];
  let offset = 0;
  for (const field of row.fields) {
    const size = field.size(rdata, offset, rdata.length, 0);
    if (size < 0) return [];
    if (field === name) names.push({ at: offset, size, compressible: row.compressible });
    offset += size;
  }
  return names;
}

/** Whether the type has names that canonical form converts to lower case. */
export function lowersNames(type: number): boolean {
  const row = rdataRow(type);
  return row?.lowered === true && row.fields.includes(name);
}

/** A copy with names lower-cased as RFC 4034 §6.2 and RFC 6840 §5.1 require. */
export function canonicalRdata(type: number, rdata: Uint8Array): Uint8Array {
  const copy = rdata.slice();
  if (lowersNames(type)) {
    for (const { at, size } of rdataNames(type, rdata)) lowerInPlace(copy, at, size);
  }
  return copy;
}

/** Whether two RDATA are copies of each other: the same octets in canonical form (RFC 4034 §6.3). */
export function equalRdata(type: number, a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length || !lowersNames(type)) return sameOctets(a, b);
  return sameOctets(canonicalRdata(type, a), canonicalRdata(type, b));
}

/**
 * The name whose addresses belong into ADDITIONAL, as offset and size within `rdata`; null if the
 * type has none. For SVCB and HTTPS the root means the owner of the record.
 */
export function rdataTarget(type: number, rdata: Uint8Array): { at: number; size: number } | null {
  const row = rdataRow(type);
  if (row === undefined || row.target < 0) return null;

  let offset = 0;
  for (const [i, field] of row.fields.entries()) {
    const size = field.size(rdata, offset, rdata.length, 0);
    if (size < 0) return null;
    if (i === row.target) return { at: offset, size };
    offset += size;
  }
  return null;
}
