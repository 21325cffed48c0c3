// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the tokens of one entry to one record: the scanner's hot path.
 *
 * Owner and RDATA are written directly into the pool, numbers into the record words. Strings and
 * objects are made only to describe a fault. TTL and class may be in either order before the type,
 * and missing values are taken from the lines before.
 *
 * RFC 1035 §5.1 the format of entries; RFC 2308 §4 a missing TTL: it is that of $TTL, else the last
 * written one (RFC 1035), else, at an SOA, its MINIMUM, which BIND then keeps as the default.
 */

import { tokenText, tokenTtl } from "../protocol/fields.ts";
import { isMetaType, Type, typeText } from "../protocol/iana.ts";
import {
  isSubdomainAt,
  lowerInPlace,
  nameErrorText,
  nameToText,
  writeName,
} from "../protocol/names.ts";
import { isGeneric, servesAsOpaque, validRdata, writeRdata } from "../protocol/rdata.ts";
import { get32, reserve } from "../protocol/sink.ts";
import type { Tokeniser } from "../protocol/tokens.ts";
import { checkLetters, hasLetters } from "./letters.ts";
import { CLASS_FLAG, mnemonicCode } from "./mnemonics.ts";
import {
  addFault,
  mayGrow,
  OWNER_NONE,
  OWNER_OUTSIDE,
  OWNER_REFUSED,
  type ScanState,
  sizeWith,
  stopTooLarge,
} from "./state.ts";
import {
  RECORD_FILE_RDATA_SIZE,
  RECORD_LINE,
  RECORD_OWNER,
  RECORD_RDATA,
  RECORD_SIZE_TYPE,
  RECORD_TTL,
  RECORD_WORDS,
} from "./value.ts";

/** Reads the record of the entry in `t` at line `line`. False if there was an error. */
export function scanRecord(s: ScanState, t: Tokeniser, line: number): boolean {
  const list = t.list;
  let index = 0;
  if (!t.blank) {
    if (!readOwner(s, t)) return s.ownerAt === OWNER_OUTSIDE;
    index = 1;
  } else if (s.ownerAt < 0) {
    if (s.ownerAt === OWNER_NONE)
      addFault(
        s,
        t,
        "ZONE_OWNER",
        0,
        "the line begins with white space, but there is no previous record to take the owner from",
      );
    return false;
  }

  let ttl = -1;
  let classSeen = false;
  let type = -1;
  for (; type < 0; index += 1) {
    if (index >= list.count) {
      addFault(s, t, "ZONE_TYPE", index, "the type is missing");
      return false;
    }
    const start = list.start[index]!;
    const first = list.octets[start]! - 0x30;
    if (first >= 0 && first <= 9 && ttl < 0) {
      ttl = tokenTtl(list, index);
      if (ttl >= 0) continue;
      addFault(s, t, "ZONE_TTL", index, `${tokenText(list, index)} is not a TTL`);
      return false;
    }
    const code = mnemonicCode(list.octets, start, list.end[index]!);
    if (code >= CLASS_FLAG && !classSeen) {
      classSeen = true;
      if (code === (CLASS_FLAG | 1)) continue;
      addFault(
        s,
        t,
        "ZONE_CLASS",
        index,
        `the class is ${tokenText(list, index)}, but only IN is supported`,
      );
      return false;
    }
    if (code < 0 || code >= CLASS_FLAG) {
      addFault(s, t, "ZONE_TYPE", index, `${tokenText(list, index)} is not a type`);
      return false;
    }
    type = code;
  }
  if (isMetaType(type)) {
    addFault(
      s,
      t,
      "ZONE_META_TYPE",
      index - 1,
      `${typeText(type)} is a query or meta type, which a zone cannot contain`,
    );
    return false;
  }
  const size = writeRdata(type, list, index, s.sink);
  if (size < 0) {
    addFault(s, t, "ZONE_RDATA", s.sink.errorToken, `${typeText(type)}: ${s.sink.error}`);
    return false;
  }
  if ((type === Type.TXT || type === Type.CAA) && hasLetters(list, index)) {
    checkLetters(s, t, index);
  }
  ttl = ttlOf(s, t, ttl, type, size);
  if (ttl < 0) {
    addFault(s, t, "ZONE_NO_TTL", index - 1, "neither this record nor one before it has a TTL");
    return false;
  }
  if (isGeneric(list, index) && !keepsGeneric(s, t, index, type, size)) return true;
  return appendRecord(s, t, type, ttl, size, line);
}

/**
 * Whether the record whose RDATA was just written as `\# size hex` is kept. Octets that do not fit the
 * type are what a transfer leaves of a record that only its author understands: no reason to refuse a
 * zone that other servers have.
 */
function keepsGeneric(
  s: ScanState,
  t: Tokeniser,
  index: number,
  type: number,
  size: number,
): boolean {
  const { sink } = s;
  const rdata = sink.octets.subarray(sink.start, sink.start + size);
  if (validRdata(type, rdata)) return true;
  const what = `${nameToText(sink.octets, s.ownerAt)} ${typeText(type)}`;
  if (servesAsOpaque(type, rdata)) {
    addFault(s, t, "ZONE_RDATA_ODD", index, `${what} has data that is not valid for its type`);
    return true;
  }
  addFault(s, t, "ZONE_RDATA_LEFT", index, `${what} has data that is not valid for its type`);
  sink.at = sink.start;
  return false;
}

/**
 * Reads token 0 as the owner into the pool, unless it is the owner before. False if its records are
 * not wanted.
 */
function readOwner(s: ScanState, t: Tokeniser): boolean {
  const { list } = t;
  const { sink } = s;
  reserve(sink, 512);
  const start = list.start[0]!;
  const end = list.end[0]!;
  const size = writeName(list.octets, start, end, sink.origin, sink.octets, sink.at);
  if (size < 0) {
    s.ownerAt = OWNER_REFUSED;
    addFault(s, t, "ZONE_OWNER", 0, nameErrorText(size));
    return false;
  }
  lowerInPlace(sink.octets, sink.at, size);
  const relative = s.originInside && list.octets[end - 1] !== 0x2e;
  if (!relative && !isSubdomainAt(sink.octets, sink.at, size, s.apex)) {
    s.ownerAt = OWNER_OUTSIDE;
    addFault(s, t, "ZONE_OUTSIDE", 0, `${tokenText(list, 0)} is outside the zone`);
    return false;
  }
  if (s.ownerAt >= 0 && s.ownerSize === size && sameOctets(sink.octets, s.ownerAt, sink.at, size)) {
    return true;
  }
  s.ownerAt = sink.at;
  s.ownerSize = size;
  sink.at += size;
  return true;
}

function sameOctets(octets: Uint8Array, a: number, b: number, size: number): boolean {
  for (let i = 0; i < size; i += 1) if (octets[a + i] !== octets[b + i]) return false;
  return true;
}

/** The TTL in force; `written` is the one at the record, or -1. -1 if there is none at all. */
function ttlOf(
  s: ScanState,
  t: Tokeniser,
  written: number,
  type: number,
  rdataSize: number,
): number {
  if (written >= 0) {
    s.ttlLast = written;
    return written;
  }
  if (s.ttlDefault >= 0) return s.ttlDefault;
  if (s.ttlLast >= 0) {
    warnOfGuessedTtl(s, t, `the record gets the TTL of the previous record, ${s.ttlLast} seconds`);
    return s.ttlLast;
  }
  if (type !== Type.SOA) return -1;
  s.ttlDefault = get32(s.sink.octets, s.sink.start + rdataSize - 4);
  warnOfGuessedTtl(
    s,
    t,
    `records without a TTL get ${s.ttlDefault} seconds, the minimum of this SOA`,
  );
  return s.ttlDefault;
}

/** Once for a zone: one line mends all. */
function warnOfGuessedTtl(s: ScanState, t: Tokeniser, consequence: string): void {
  if (s.ttlWarned) return;
  s.ttlWarned = true;
  addFault(s, t, "ZONE_TTL_UNSET", 0, `there is no $TTL before this line, so ${consequence}`);
}

function appendRecord(
  s: ScanState,
  t: Tokeniser,
  type: number,
  ttl: number,
  size: number,
  line: number,
): boolean {
  if (s.recordCount >= s.recordsMax || (sizeWith(s, 1) > s.sizeAllowed && !mayGrow(s))) {
    stopTooLarge(s, t);
    return false;
  }
  const at = s.recordCount * RECORD_WORDS;
  if (at + RECORD_WORDS > s.records.length) {
    const next = new Uint32Array(s.records.length * 2);
    next.set(s.records);
    s.records = next;
  }
  const { records } = s;
  records[at + RECORD_OWNER] = s.ownerAt;
  records[at + RECORD_SIZE_TYPE] = (s.ownerSize << 16) | type;
  records[at + RECORD_TTL] = ttl;
  records[at + RECORD_RDATA] = s.sink.start;
  records[at + RECORD_FILE_RDATA_SIZE] = (s.file << 16) | size;
  records[at + RECORD_LINE] = line;
  s.recordCount += 1;
  return true;
}
