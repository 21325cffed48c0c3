// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the tokens of one entry to one record: the scanner's hot path.
 *
 * An entry is a line of a zone file, or several in parentheses. Owner and RDATA are written
 * directly into the pool (`state.sink`, which holds the octets of all records), numbers into the
 * record words. Strings and objects are made only to describe a fault. TTL and class may be in
 * either order before the type, and missing values are taken from the lines before.
 *
 * RFC 1035 §5.1 defines the format. A missing TTL is that of $TTL (RFC 2308 §4), or else the last
 * written one (RFC 1035). An SOA without either uses its MINIMUM, which then stays the default, as
 * in BIND.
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
import { checkTextCharacters, hasNonAsciiToken } from "./letters.ts";
import { CLASS_FLAG, mnemonicCode } from "./mnemonics.ts";
import {
  addFault,
  estimateSizeWith,
  mayGrow,
  OWNER_NONE,
  OWNER_OUTSIDE,
  OWNER_REFUSED,
  type ScanState,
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

/** Reads the record whose tokens the tokeniser holds, at line `line`. Returns false on error. */
export function scanRecord(state: ScanState, tokeniser: Tokeniser, line: number): boolean {
  const list = tokeniser.list;
  let index = 0;
  // A line that begins with a blank inherits the previous owner. `ownerAt` is negative if there is
  // none, or if it has been reported as invalid or outside the zone.
  if (!tokeniser.blank) {
    // A record outside the zone is left out, but does not count as a failure.
    if (!readOwner(state, tokeniser)) return state.ownerAt === OWNER_OUTSIDE;
    index = 1;
  } else if (state.ownerAt < 0) {
    if (state.ownerAt === OWNER_NONE)
      addFault(
        state,
        tokeniser,
        "ZONE_OWNER",
        0,
        "the line begins with white space, but there is no previous record to take the owner from",
      );
    return false;
  }

  // Read the optional TTL and class, and the type.
  let ttl = -1;
  let classSeen = false;
  let type = -1;
  for (; type < 0; index += 1) {
    if (index >= list.count) {
      addFault(state, tokeniser, "ZONE_TYPE", index, "the type is missing");
      return false;
    }
    const start = list.start[index]!;
    // A token that begins with a digit (0x30 is `0`) is the TTL.
    const firstDigit = list.octets[start]! - 0x30;
    if (firstDigit >= 0 && firstDigit <= 9 && ttl < 0) {
      ttl = tokenTtl(list, index);
      if (ttl >= 0) continue;
      addFault(state, tokeniser, "ZONE_TTL", index, `${tokenText(list, index)} is not a TTL`);
      return false;
    }
    // The number of a type, or that of a class with CLASS_FLAG set; negative for neither. Class 1
    // is IN.
    const code = mnemonicCode(list.octets, start, list.end[index]!);
    if (code >= CLASS_FLAG && !classSeen) {
      classSeen = true;
      if (code === (CLASS_FLAG | 1)) continue;
      addFault(
        state,
        tokeniser,
        "ZONE_CLASS",
        index,
        `the class is ${tokenText(list, index)}, but only IN is supported`,
      );
      return false;
    }
    if (code < 0 || code >= CLASS_FLAG) {
      addFault(state, tokeniser, "ZONE_TYPE", index, `${tokenText(list, index)} is not a type`);
      return false;
    }
    type = code;
  }
  if (isMetaType(type)) {
    addFault(
      state,
      tokeniser,
      "ZONE_META_TYPE",
      index - 1,
      `${typeText(type)} is a query or meta type, which a zone cannot contain`,
    );
    return false;
  }

  const size = writeRdata(type, list, index, state.sink);
  if (size < 0) {
    addFault(
      state,
      tokeniser,
      "ZONE_RDATA",
      state.sink.errorToken,
      `${typeText(type)}: ${state.sink.error}`,
    );
    return false;
  }
  if ((type === Type.TXT || type === Type.CAA) && hasNonAsciiToken(list, index)) {
    checkTextCharacters(state, tokeniser, index);
  }

  ttl = resolveTtl(state, tokeniser, ttl, type, size);
  if (ttl < 0) {
    addFault(
      state,
      tokeniser,
      "ZONE_NO_TTL",
      index - 1,
      "neither this record nor one before it has a TTL",
    );
    return false;
  }
  if (isGeneric(list, index) && !keepsGeneric(state, tokeniser, index, type, size)) return true;
  return appendRecord(state, tokeniser, type, ttl, size, line);
}

/**
 * Decides whether to keep a record whose RDATA was just read in the generic form `\# size hex`.
 * RDATA that is invalid for its type does not fail the zone, since it may come from a transfer that
 * other servers accept. It is served as opaque data if possible, and else dropped.
 */
function keepsGeneric(
  state: ScanState,
  tokeniser: Tokeniser,
  index: number,
  type: number,
  size: number,
): boolean {
  const { sink } = state;
  const rdata = sink.octets.subarray(sink.start, sink.start + size);
  if (validRdata(type, rdata)) return true;

  const subject = `${nameToText(sink.octets, state.ownerAt)} ${typeText(type)}`;
  if (servesAsOpaque(type, rdata)) {
    addFault(
      state,
      tokeniser,
      "ZONE_RDATA_ODD",
      index,
      `${subject} has data that is not valid for its type`,
    );
    return true;
  }
  addFault(
    state,
    tokeniser,
    "ZONE_RDATA_LEFT",
    index,
    `${subject} has data that is not valid for its type`,
  );
  sink.at = sink.start;
  return false;
}

/**
 * Reads token 0 as the owner, and stores it in the pool unless it equals the previous owner.
 * Returns false if it is invalid or outside the zone.
 */
function readOwner(state: ScanState, tokeniser: Tokeniser): boolean {
  const { list } = tokeniser;
  const { sink } = state;
  reserve(sink, 512);
  const start = list.start[0]!;
  const end = list.end[0]!;
  const size = writeName(list.octets, start, end, sink.origin, sink.octets, sink.at);
  if (size < 0) {
    state.ownerAt = OWNER_REFUSED;
    addFault(state, tokeniser, "ZONE_OWNER", 0, nameErrorText(size));
    return false;
  }

  lowerInPlace(sink.octets, sink.at, size);
  // A name without a final dot (0x2e) gets the origin appended, so it is in the zone if the origin
  // is.
  const isRelativeInZone = state.originInside && list.octets[end - 1] !== 0x2e;
  if (!isRelativeInZone && !isSubdomainAt(sink.octets, sink.at, size, state.apex)) {
    state.ownerAt = OWNER_OUTSIDE;
    addFault(state, tokeniser, "ZONE_OUTSIDE", 0, `${tokenText(list, 0)} is outside the zone`);
    return false;
  }

  if (
    state.ownerAt >= 0 &&
    state.ownerSize === size &&
    sameOctets(sink.octets, state.ownerAt, sink.at, size)
  ) {
    return true;
  }
  state.ownerAt = sink.at;
  state.ownerSize = size;
  sink.at += size;
  return true;
}

function sameOctets(octets: Uint8Array, a: number, b: number, size: number): boolean {
  for (let i = 0; i < size; i += 1) if (octets[a + i] !== octets[b + i]) return false;
  return true;
}

/** Returns the record's TTL, or -1 if there is none. `written` is the TTL on its line, or -1. */
function resolveTtl(
  state: ScanState,
  tokeniser: Tokeniser,
  written: number,
  type: number,
  rdataSize: number,
): number {
  if (written >= 0) {
    state.ttlLast = written;
    return written;
  }
  if (state.ttlDefault >= 0) return state.ttlDefault;
  if (state.ttlLast >= 0) {
    warnOfGuessedTtl(
      state,
      tokeniser,
      `the record gets the TTL of the previous record, ${state.ttlLast} seconds`,
    );
    return state.ttlLast;
  }

  if (type !== Type.SOA) return -1;
  // MINIMUM is the last four octets of the SOA.
  state.ttlDefault = get32(state.sink.octets, state.sink.start + rdataSize - 4);
  warnOfGuessedTtl(
    state,
    tokeniser,
    `records without a TTL get ${state.ttlDefault} seconds, the minimum of this SOA`,
  );
  return state.ttlDefault;
}

/** Warns only once for a zone, since one $TTL line fixes all such records. */
function warnOfGuessedTtl(state: ScanState, tokeniser: Tokeniser, consequence: string): void {
  if (state.ttlWarned) return;
  state.ttlWarned = true;
  addFault(
    state,
    tokeniser,
    "ZONE_TTL_UNSET",
    0,
    `there is no $TTL before this line, so ${consequence}`,
  );
}

function appendRecord(
  state: ScanState,
  tokeniser: Tokeniser,
  type: number,
  ttl: number,
  size: number,
  line: number,
): boolean {
  // Stop at the limit on records or on size. `mayGrow` checks the size limit, and otherwise raises
  // `sizeAllowed`.
  if (
    state.recordCount >= state.recordsMax ||
    (estimateSizeWith(state, 1) > state.sizeAllowed && !mayGrow(state))
  ) {
    stopTooLarge(state, tokeniser);
    return false;
  }

  const at = state.recordCount * RECORD_WORDS;
  if (at + RECORD_WORDS > state.records.length) {
    const next = new Uint32Array(state.records.length * 2);
    next.set(state.records);
    state.records = next;
  }

  const { records } = state;
  records[at + RECORD_OWNER] = state.ownerAt;
  records[at + RECORD_SIZE_TYPE] = (state.ownerSize << 16) | type;
  records[at + RECORD_TTL] = ttl;
  records[at + RECORD_RDATA] = state.sink.start;
  records[at + RECORD_FILE_RDATA_SIZE] = (state.file << 16) | size;
  records[at + RECORD_LINE] = line;
  state.recordCount += 1;
  return true;
}
