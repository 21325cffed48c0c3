// SPDX-License-Identifier: Apache-2.0
/**
 * Checks a whole zone for errors that no single line shows. Owners and records are numbers.
 * `index.order` lists the records by owner and type, and `index.start[owner]` is where those of an
 * owner begin in it. So an RRset is a range `[from, to)` of `index.order`. `index.find` and
 * `findRRset` return -1 if there is none.
 *
 * An error is anything that would make answers wrong or ambiguous. A warning is anything that NSD
 * and Knot load and only report, such as missing glue or data that no query can reach. All findings
 * are returned, each at the record that should be changed. Owner-wide rules are here. The rules
 * about positions below cuts and about targets are in `check-place.ts`, those about steering in
 * `check-steered.ts`, address hints in `check-hints.ts`, signed zones in `check-signed.ts`, and
 * probable mistakes in names in `check-names.ts`.
 *
 * Invariants
 *   C1  The work is linear in the records (times labels of a name), over the owner index.
 *   C2  Findings come in a fixed order: apex, records, owners by first appearance, names,
 *       steering, signatures and chain.
 *
 * RFC 1034 §4.2.1, RFC 2181 §5, §8, §10, RFC 4592 §4.2, RFC 6672 §2.4, RFC 9460 §2.4.2.
 */
import type { Fault } from "../../base/common/faults.ts";
import { rrsetSizeMax } from "../../base/layout/limits.ts";
import { Type, typeText } from "../protocol/iana.ts";
import { nameSize, nameToText } from "../protocol/names.ts";
import { get16 } from "../protocol/sink.ts";
import { iterateSvcParams, KEY_ALPN, KEY_NO_DEFAULT_ALPN } from "../protocol/svcb.ts";
import { checkHints } from "./check-hints.ts";
import { checkNames } from "./check-names.ts";
import { checkPlaces } from "./check-place.ts";
import { checkReflect } from "./check-reflect.ts";
import { checkSigned } from "./check-signed.ts";
import { checkSteered } from "./check-steered.ts";
import { createFaultList } from "./fault-list.ts";
import {
  type Check,
  describeOwnerAndType,
  mayCoexistWithCname,
  report,
  reportZone,
} from "./findings.ts";
import { findRRset, indexZone, rrsetEnd, type ZoneIndex } from "./owner-index.ts";
import {
  recordLine,
  recordOwnerAt,
  recordRdata,
  recordRdataAt,
  recordRdataSize,
  recordTtl,
  recordType,
  TTL_MAX,
} from "./records.ts";
import { createSteeredTypes, indexSteered, type Steered } from "./steered.ts";
import { RECORD_TTL, RECORD_WORDS, type ZoneValue } from "./value.ts";

/** The size of a record without its RDATA: compression pointer, type, class, TTL and RDLENGTH. */
const RR_FIXED_SIZE = 12;

/**
 * Checks a zone and its steered names. Returns at most FAULTS_MAX errors, and as many warnings.
 * `isExcerpt` means that it has only some owners of a zone, so its NSEC or NSEC3 chain is not
 * checked.
 */
export function checkZone(
  zone: ZoneValue,
  index: ZoneIndex = indexZone(zone),
  owners: Steered = [],
  isExcerpt = false,
): readonly Fault[] {
  const steered = indexSteered(owners);
  const check: Check = {
    zone,
    index,
    apex: index.find(zone.apex, 0, zone.apex.length),
    steered: createSteeredTypes(steered),
    ...createFaultList(),
  };

  checkApex(check);
  checkTtlRange(check);
  for (const record of index.duplicates) {
    report(
      check,
      "ZONE_DUPLICATE",
      record,
      `${describeOwnerAndType(check, record)} appears more than once`,
    );
  }
  for (let owner = 0; owner < index.ownerCount; owner += 1) checkOwner(check, owner);

  const isHidden = checkPlaces(check);
  checkNames(check);
  checkSteered(check, steered);
  checkSigned(check, steered, isHidden, isExcerpt);
  return check.faults;
}

/**
 * Like `checkZone`, for use after `fitZone`, which has already warned of RRsets larger than a
 * message.
 */
export function checkFittedZone(
  zone: ZoneValue,
  index: ZoneIndex,
  steered: Steered,
): readonly Fault[] {
  return checkZone(zone, index, steered).filter(({ key }) => key !== "ZONE_RRSET_TOO_LARGE");
}

function checkApex(check: Check): void {
  const { zone, index } = check;
  const name = nameToText(zone.apex);
  if (findRRset(zone, index, check.apex, Type.SOA) < 0) {
    reportZone(check, "ZONE_NO_SOA", `${name} has no SOA`);
  }
  if (findRRset(zone, index, check.apex, Type.NS) < 0) {
    reportZone(check, "ZONE_NO_NS", `${name} has no NS`);
  }
}

function checkTtlRange(check: Check): void {
  const { records, recordCount } = check.zone;
  for (let record = 0; record < recordCount; record += 1) {
    const ttl = records[record * RECORD_WORDS + RECORD_TTL]!;
    if (ttl <= TTL_MAX) continue;
    report(
      check,
      "ZONE_TTL_RANGE",
      record,
      `${describeOwnerAndType(check, record)} has the TTL ${ttl}, which is too large`,
    );
  }
}

/** Checks each RRset of an owner, and that a CNAME is alone. */
function checkOwner(check: Check, owner: number): void {
  const { zone, index } = check;
  // The positions in `index.order` of the CNAME, and of the first RRset that may not be beside one;
  // -1 for none.
  let cnamePosition = -1;
  let conflictPosition = -1;
  for (let from = index.start[owner]!; from < index.start[owner + 1]!; ) {
    const to = rrsetEnd(zone, index, owner, from);
    const type = recordType(zone, index.order[from]!);
    if (type === Type.CNAME) cnamePosition = from;
    else if (!mayCoexistWithCname(type) && conflictPosition < 0) conflictPosition = from;
    if (to - from > 1) checkMultiRecordRRset(check, type, from, to);
    checkRRset(check, owner, type, from, to);
    from = to;
  }

  if (cnamePosition < 0 || conflictPosition < 0) return;
  const line = recordLine(zone, index.order[conflictPosition]!);
  const record = index.order[cnamePosition]!;
  const name = nameToText(zone.octets, recordOwnerAt(zone, record));
  const conflictingType = typeText(recordType(zone, index.order[conflictPosition]!));
  const detail = `${name} has a CNAME here and ${conflictingType} at line ${line}`;
  report(check, "ZONE_CNAME_NOT_ALONE", record, detail);
}

/**
 * Checks an RRset of several records: that its type allows several, that the TTLs agree, and that
 * it fits into a message.
 */
function checkMultiRecordRRset(check: Check, type: number, from: number, to: number): void {
  const { zone, index } = check;
  const second = index.order[from + 1]!;
  if (type === Type.CNAME) {
    report(
      check,
      "ZONE_CNAME_MANY",
      second,
      `${describeOwnerAndType(check, second)} is the second record of this type`,
    );
  }
  if (type === Type.DNAME) {
    report(
      check,
      "ZONE_DNAME_MANY",
      second,
      `${describeOwnerAndType(check, second)} is the second record of this type`,
    );
  }
  if (type === Type.SOA) {
    report(
      check,
      "ZONE_SOA_MANY",
      second,
      `${describeOwnerAndType(check, second)} is the second record of this type`,
    );
  }

  let size = 0;
  let recordWithOtherTtl = -1;
  const ttl = recordTtl(zone, index.order[from]!);
  for (let i = from; i < to; i += 1) {
    const record = index.order[i]!;
    size += RR_FIXED_SIZE + recordRdataSize(zone, record);
    if (recordTtl(zone, record) !== ttl && recordWithOtherTtl < 0) recordWithOtherTtl = record;
  }

  // Each RRSIG has the TTL of the RRset that it covers (RFC 4034 §3).
  if (recordWithOtherTtl >= 0 && type !== Type.RRSIG) {
    const detail = `${describeOwnerAndType(check, recordWithOtherTtl)} has the TTLs ${recordTtl(zone, recordWithOtherTtl)} and ${ttl}`;
    report(check, "ZONE_TTL_MIXED", recordWithOtherTtl, detail);
  }

  const first = index.order[from]!;
  // Signatures are stored with the RRset that they cover, and measured there.
  if (type === Type.RRSIG) return;
  if (size > rrsetSizeMax(nameSize(zone.octets, recordOwnerAt(zone, first), zone.octets.length))) {
    report(
      check,
      "ZONE_RRSET_TOO_LARGE",
      first,
      `${describeOwnerAndType(check, first)} has ${size} bytes, which do not fit into one message`,
    );
  }
}

/** Applies the rules that are specific to the RRset's type. */
function checkRRset(check: Check, owner: number, type: number, from: number, to: number): void {
  const { zone, index } = check;
  const record = index.order[from]!;
  if (type === Type.SOA && owner !== check.apex) {
    report(
      check,
      "ZONE_SOA_NOT_AT_APEX",
      record,
      `${describeOwnerAndType(check, record)} is below the apex`,
    );
  }
  if (type === Type.NS) {
    const at = index.ownerAt[owner]!;
    // The first label is `*`.
    if (zone.octets[at] === 1 && zone.octets[at + 1] === 0x2a) {
      report(
        check,
        "ZONE_WILDCARD_NS",
        record,
        `${describeOwnerAndType(check, record)} is a wildcard`,
      );
    }
  }
  if (type === Type.SVCB || type === Type.HTTPS) {
    for (let i = from; i < to; i += 1) {
      checkAliasMode(check, index.order[i]!);
      checkAlpn(check, index.order[i]!);
    }
    checkHints(check, owner, type, from, to);
  }
  if (type === Type.REFLECT) checkReflect(check, owner, from, to);
}

/** Reports parameters in an SVCB or HTTPS record of priority 0 (AliasMode). */
function checkAliasMode(check: Check, record: number): void {
  const { zone } = check;
  const at = recordRdataAt(zone, record);
  if (get16(zone.octets, at) !== 0) return;

  // Skip the priority and the target name. Any octets after them are parameters.
  let end = at + 2;
  while (zone.octets[end]! > 0) end += 1 + zone.octets[end]!;
  if (end + 1 < at + recordRdataSize(zone, record)) {
    report(
      check,
      "ZONE_ALIAS_PARAMS",
      record,
      `${describeOwnerAndType(check, record)} has parameters, although its priority is 0`,
    );
  }
}

/** Reports `no-default-alpn` without `alpn`, which leaves the service no protocol. */
function checkAlpn(check: Check, record: number): void {
  let hasNoDefaultAlpn = false;
  for (const { key } of iterateSvcParams(recordRdata(check.zone, record))) {
    if (key === KEY_ALPN) return;
    if (key === KEY_NO_DEFAULT_ALPN) hasNoDefaultAlpn = true;
  }
  if (!hasNoDefaultAlpn) return;
  report(
    check,
    "ZONE_ALPN_MISSING",
    record,
    `${describeOwnerAndType(check, record)} has no-default-alpn, but no alpn`,
  );
}
