// SPDX-License-Identifier: Apache-2.0
/**
 * The wire format of the TSIG record: finds it at the end of a message, parses it, writes it, and
 * encodes the parts that its MAC covers. `tsig.ts` computes and checks the MAC. Section numbers
 * refer to RFC 8945.
 *
 * If the record is not the last one, the message is malformed (§5.1), because it would be unclear
 * what the signature covers.
 */
import { Class, Type } from "./iana.ts";
import { concat, HEADER_SIZE, nameAt } from "./message.ts";
import { LABEL_SIZE_MAX, lowerName, nameFromText } from "./names.ts";
import { get16, get32 } from "./sink.ts";

/**
 * The MAC size of each algorithm in octets (§6). SHA-1 and MD5 are for peers that support nothing
 * else.
 */
export const MAC_SIZES = {
  "hmac-sha256": 32,
  "hmac-sha384": 48,
  "hmac-sha512": 64,
  "hmac-sha1": 20,
  "hmac-md5": 16,
} as const;
const MD5_NAME = "hmac-md5.sig-alg.reg.int";

export type TsigAlgorithm = keyof typeof MAC_SIZES;

export const tsigAlgorithms = Object.keys(MAC_SIZES) as readonly TsigAlgorithm[];

/** The allowed difference between the clocks of two servers (§10). */
export const TSIG_FUDGE_SECS = 300;
/** The limit on consecutive unsigned messages in a stream (§5.3.1). */
export const TSIG_UNSIGNED_MAX = 99;

/** The error field of a TSIG record (§3); 0 means no error. The values extend the RCODEs. */
export const TsigError = { BADSIG: 16, BADKEY: 17, BADTIME: 18, BADTRUNC: 22 } as const;

/** A shared secret with its name. */
export interface TsigKey {
  /** Lower case. */
  readonly name: Uint8Array;
  readonly algorithm: TsigAlgorithm;
  readonly secret: Uint8Array;
}

/** A parsed TSIG record. */
export interface TsigRecord {
  /** The offset of the record in its message. */
  readonly at: number;
  /** Lower case. */
  readonly keyName: Uint8Array;
  /** Lower case. */
  readonly algorithmName: Uint8Array;
  /** UNIX time, seconds; 48 bits. */
  readonly timeSecs: number;
  /** How far the receiver's clock may be from `timeSecs`. */
  readonly fudgeSecs: number;
  readonly mac: Uint8Array;
  /** The id that the message had when it was signed. */
  readonly originalId: number;
  readonly error: number;
  /** The "other data": the server's time with BADTIME, and otherwise normally empty. */
  readonly other: Uint8Array;
}

/**
 * Returns the TSIG record of a message, null if it has none, or "malformed" if the message or the
 * record is broken or the record is misplaced.
 */
export function findTsig(octets: Uint8Array): TsigRecord | null | "malformed" {
  if (octets.length < HEADER_SIZE) return "malformed";

  let offset = HEADER_SIZE;
  // Skip the questions. The header has the counts of the four sections at offsets 4, 6, 8 and 10.
  for (let i = get16(octets, 4); i > 0; i -= 1) {
    offset = nameEnd(octets, offset) + 4;
    // A malformed name gives -1 + 4, which is below HEADER_SIZE.
    if (offset < HEADER_SIZE || offset > octets.length) return "malformed";
  }

  const countBeforeAdditional = get16(octets, 6) + get16(octets, 8);
  const count = countBeforeAdditional + get16(octets, 10);
  for (let i = 1; i <= count; i += 1) {
    // The ten fixed octets after the owner: type, class, TTL and, at offset 8, RDLENGTH.
    const fixedAt = nameEnd(octets, offset);
    if (fixedAt < 0 || fixedAt + 10 > octets.length) return "malformed";
    const end = fixedAt + 10 + get16(octets, fixedAt + 8);
    if (end > octets.length) return "malformed";
    if (get16(octets, fixedAt) === Type.TSIG) {
      // §5.1: the last record of the additional section, or the message is malformed.
      if (i !== count || i <= countBeforeAdditional || end !== octets.length) return "malformed";
      return parseTsigRecord(octets, offset, fixedAt, end) ?? "malformed";
    }
    offset = end;
  }
  return null;
}

/**
 * Parses the record in `octets[at, end)`, whose type field is at `fixedAt`; null if it is
 * malformed. Its RDATA is the algorithm's name, the time (6 octets), fudge (2), MAC size (2), the
 * MAC, original id (2), error (2), the size of the other data (2), and that data.
 */
function parseTsigRecord(
  octets: Uint8Array,
  at: number,
  fixedAt: number,
  end: number,
): TsigRecord | null {
  // The class must be ANY, and the TTL 0.
  if (get16(octets, fixedAt + 2) !== Class.ANY || get32(octets, fixedAt + 4) !== 0) return null;

  const keyName = nameAt(octets, at);
  const rdataAt = fixedAt + 10;
  const algorithmName = nameAt(octets, rdataAt);
  if (keyName === null || algorithmName === null) return null;

  // The time follows the algorithm's name, which is not compressed (§4.2).
  const timeAt = nameEnd(octets, rdataAt);
  if (timeAt + 10 > end) return null;
  const macAt = timeAt + 10;
  const macEnd = macAt + get16(octets, timeAt + 8);
  if (macEnd + 6 > end) return null;
  if (macEnd + 6 + get16(octets, macEnd + 4) !== end) return null;

  return {
    at,
    keyName: lowerName(keyName),
    algorithmName: lowerName(algorithmName),
    timeSecs: get16(octets, timeAt) * 2 ** 32 + get32(octets, timeAt + 2),
    fudgeSecs: get16(octets, timeAt + 6),
    mac: new Uint8Array(octets.subarray(macAt, macEnd)),
    originalId: get16(octets, macEnd),
    error: get16(octets, macEnd + 2),
    other: new Uint8Array(octets.subarray(macEnd + 6, end)),
  };
}

/**
 * Returns the offset after the name at `at`, without following pointers; −1 if the name is
 * malformed.
 */
function nameEnd(octets: Uint8Array, at: number): number {
  for (let i = at; i < octets.length; ) {
    const size = octets[i]!;
    if (size === 0) return i + 1;
    // A compression pointer, which has two octets and ends the name.
    if (size >= 0xc0) return i + 2 <= octets.length ? i + 2 : -1;
    if (size > LABEL_SIZE_MAX) return -1;
    i += 1 + size;
  }
  return -1;
}

export function tsigName(algorithm: TsigAlgorithm): Uint8Array {
  return nameFromText(algorithm === "hmac-md5" ? MD5_NAME : algorithm)!;
}

/**
 * Parses an algorithm name in any case, also in the form that messages use. Returns null if it is
 * not supported.
 */
export function parseTsigAlgorithm(text: string): TsigAlgorithm | null {
  const name = text.toLowerCase().replace(/\.$/, "");
  return name === MD5_NAME
    ? "hmac-md5"
    : (tsigAlgorithms.find((algorithm) => algorithm === name) ?? null);
}

/**
 * Classifies a MAC by its length. A truncated one ("cut") must keep at least half of the hash and
 * ten octets (§5.2.2.1).
 */
export function classifyMacLength(
  mac: Uint8Array,
  algorithm: TsigAlgorithm,
): "whole" | "cut" | "malformed" {
  const fullSize = MAC_SIZES[algorithm];
  if (mac.length === fullSize) return "whole";
  return mac.length > fullSize || mac.length < Math.max(10, fullSize / 2) ? "malformed" : "cut";
}

/** The fields of a TSIG record that its MAC covers. */
export type SignedTsigFields = Pick<TsigRecord, "timeSecs" | "fudgeSecs" | "error" | "other">;

/** Encodes the TSIG variables for the MAC, with uncompressed names in lower case (§4.3.3). */
export function encodeTsigVariables(
  keyName: Uint8Array,
  algorithm: TsigAlgorithm,
  signed: SignedTsigFields,
): Uint8Array {
  const { error, other } = signed;
  return concat([
    keyName,
    /** The class in two octets, and a TTL of 0 in four. */
    new Uint8Array([0, Class.ANY, 0, 0, 0, 0]),
    tsigName(algorithm),
    encodeTsigTimers(signed),
    encodeUint16s(error, other.length),
    other,
  ]);
}

/**
 * Encodes the timers. After the first message of a stream, the MAC covers them in place of all
 * variables (§5.3.1).
 */
export function encodeTsigTimers({
  timeSecs,
  fudgeSecs,
}: Pick<SignedTsigFields, "timeSecs" | "fudgeSecs">): Uint8Array {
  return concat([encodeTime48(timeSecs), encodeUint16s(fudgeSecs)]);
}

export function encodeTime48(timeSecs: number): Uint8Array {
  const low = timeSecs % 2 ** 32;
  return encodeUint16s(Math.floor(timeSecs / 2 ** 32), Math.floor(low / 65536), low & 0xffff);
}

export function encodeUint16s(...values: readonly number[]): Uint8Array {
  const out = new Uint8Array(values.length * 2);
  for (const [i, value] of values.entries()) set16(out, i * 2, value);
  return out;
}

/** Prefixes a MAC with its length, as in the record and in the input of the next MAC (§5.3). */
export function prefixMacLength(mac: Uint8Array): Uint8Array {
  return concat([encodeUint16s(mac.length), mac]);
}

/** Returns a copy of the message with a TSIG record appended, and ARCOUNT raised. */
export function appendTsigRecord(
  octets: Uint8Array,
  keyName: Uint8Array,
  algorithm: Uint8Array,
  signed: SignedTsigFields,
  mac: Uint8Array,
): Uint8Array {
  const { error, other } = signed;
  const rdata = concat([
    algorithm,
    encodeTsigTimers(signed),
    prefixMacLength(mac),
    /** The first number is the original id, from the header of the message. */
    encodeUint16s(get16(octets, 0), error, other.length),
    other,
  ]);

  // The two zeros are the TTL.
  const fixed = encodeUint16s(Type.TSIG, Class.ANY, 0, 0, rdata.length);
  const out = concat([octets, keyName, fixed, rdata]);
  set16(out, 10, get16(octets, 10) + 1);
  return out;
}

/** The largest number of octets that a signature with `key` adds to a message. */
export function tsigSize(key: TsigKey): number {
  // Record header; time and fudge; MAC size; id, error and other length; the other data of BADTIME.
  const fixed = 10 + 8 + 2 + 6 + 6;
  return key.name.length + tsigName(key.algorithm).length + fixed + MAC_SIZES[key.algorithm];
}

export function set16(octets: Uint8Array, at: number, value: number): void {
  octets[at] = value >>> 8;
  octets[at + 1] = value;
}
