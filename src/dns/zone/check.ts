// SPDX-License-Identifier: Apache-2.0
/**
 * Checks a whole zone for errors that no single line shows.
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
import { KEY_ALPN, KEY_NO_DEFAULT_ALPN, paramsOf } from "../protocol/svcb.ts";
import { checkHints } from "./check-hints.ts";
import { checkNames } from "./check-names.ts";
import { checkPlaces } from "./check-place.ts";
import { checkReflect } from "./check-reflect.ts";
import { checkSigned } from "./check-signed.ts";
import { checkSteered } from "./check-steered.ts";
import { createFaultList } from "./fault-list.ts";
import { type Check, describe, report, reportZone, standsBesideCname } from "./findings.ts";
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

/** Pointer, type, class, TTL, RDLENGTH. */
const RR_FIXED_SIZE = 12;

/**
 * Checks a zone and the steering bound to it. At most FAULTS_MAX errors, and so many warnings.
 * `isExcerpt`: it has only some owners of a zone, so the links of its chain are not followed.
 */
export function checkZone(
  zone: ZoneValue,
  index: ZoneIndex = indexZone(zone),
  owners: Steered = [],
  isExcerpt = false,
): readonly Fault[] {
  const steered = indexSteered(owners);
  const c: Check = {
    zone,
    index,
    apex: index.find(zone.apex, 0, zone.apex.length),
    steered: createSteeredTypes(steered),
    ...createFaultList(),
  };
  checkApex(c);
  checkTtlRange(c);
  for (const record of index.duplicates) {
    report(c, "ZONE_DUPLICATE", record, `${describe(c, record)} appears more than once`);
  }
  for (let owner = 0; owner < index.ownerCount; owner += 1) checkOwner(c, owner);
  const isHidden = checkPlaces(c);
  checkNames(c);
  checkSteered(c, steered);
  checkSigned(c, steered, isHidden, isExcerpt);
  return c.faults;
}

/** The same after fitZone, which has warned of RRsets that are larger than a message. */
export function checkFittedZone(
  zone: ZoneValue,
  index: ZoneIndex,
  steered: Steered,
): readonly Fault[] {
  return checkZone(zone, index, steered).filter(({ key }) => key !== "ZONE_RRSET_TOO_LARGE");
}

function checkApex(c: Check): void {
  const { zone, index } = c;
  const name = nameToText(zone.apex);
  if (findRRset(zone, index, c.apex, Type.SOA) < 0) {
    reportZone(c, "ZONE_NO_SOA", `${name} has no SOA`);
  }
  if (findRRset(zone, index, c.apex, Type.NS) < 0) {
    reportZone(c, "ZONE_NO_NS", `${name} has no NS`);
  }
}

function checkTtlRange(c: Check): void {
  const { records, recordCount } = c.zone;
  for (let record = 0; record < recordCount; record += 1) {
    const ttl = records[record * RECORD_WORDS + RECORD_TTL]!;
    if (ttl <= TTL_MAX) continue;
    report(
      c,
      "ZONE_TTL_RANGE",
      record,
      `${describe(c, record)} has the TTL ${ttl}, which is too large`,
    );
  }
}

function checkOwner(c: Check, owner: number): void {
  const { zone, index } = c;
  let cname = -1;
  let other = -1;
  for (let from = index.start[owner]!; from < index.start[owner + 1]!; ) {
    const to = rrsetEnd(zone, index, owner, from);
    const type = recordType(zone, index.order[from]!);
    if (type === Type.CNAME) cname = from;
    else if (!standsBesideCname(type) && other < 0) other = from;
    if (to - from > 1) checkMany(c, type, from, to);
    checkRRset(c, owner, type, from, to);
    from = to;
  }
  if (cname < 0 || other < 0) return;
  const line = recordLine(zone, index.order[other]!);
  const record = index.order[cname]!;
  const name = nameToText(zone.octets, recordOwnerAt(zone, record));
  const beside = typeText(recordType(zone, index.order[other]!));
  const detail = `${name} has a CNAME here and ${beside} at line ${line}`;
  report(c, "ZONE_CNAME_NOT_ALONE", record, detail);
}

/** RRsets of more than one record: types of which there is one, mixed TTLs, size. */
function checkMany(c: Check, type: number, from: number, to: number): void {
  const { zone, index } = c;
  const second = index.order[from + 1]!;
  if (type === Type.CNAME) {
    report(
      c,
      "ZONE_CNAME_MANY",
      second,
      `${describe(c, second)} is the second record of this type`,
    );
  }
  if (type === Type.DNAME) {
    report(
      c,
      "ZONE_DNAME_MANY",
      second,
      `${describe(c, second)} is the second record of this type`,
    );
  }
  if (type === Type.SOA) {
    report(c, "ZONE_SOA_MANY", second, `${describe(c, second)} is the second record of this type`);
  }
  let size = 0;
  let mixed = -1;
  const ttl = recordTtl(zone, index.order[from]!);
  for (let i = from; i < to; i += 1) {
    const record = index.order[i]!;
    size += RR_FIXED_SIZE + recordRdataSize(zone, record);
    if (recordTtl(zone, record) !== ttl && mixed < 0) mixed = record;
  }
  // Each RRSIG has the TTL of the RRset that it covers (RFC 4034 §3).
  if (mixed >= 0 && type !== Type.RRSIG) {
    const detail = `${describe(c, mixed)} has the TTLs ${recordTtl(zone, mixed)} and ${ttl}`;
    report(c, "ZONE_TTL_MIXED", mixed, detail);
  }
  const first = index.order[from]!;
  // Signatures are stored with what they cover, and measured there.
  if (type === Type.RRSIG) return;
  if (size > rrsetSizeMax(nameSize(zone.octets, recordOwnerAt(zone, first), zone.octets.length))) {
    report(
      c,
      "ZONE_RRSET_TOO_LARGE",
      first,
      `${describe(c, first)} has ${size} bytes, which do not fit into one message`,
    );
  }
}

/** Rules of single types. */
function checkRRset(c: Check, owner: number, type: number, from: number, to: number): void {
  const { zone, index } = c;
  const record = index.order[from]!;
  if (type === Type.SOA && owner !== c.apex) {
    report(c, "ZONE_SOA_NOT_AT_APEX", record, `${describe(c, record)} is below the apex`);
  }
  if (type === Type.NS) {
    const at = index.ownerAt[owner]!;
    if (zone.octets[at] === 1 && zone.octets[at + 1] === 0x2a) {
      report(c, "ZONE_WILDCARD_NS", record, `${describe(c, record)} is a wildcard`);
    }
  }
  if (type === Type.SVCB || type === Type.HTTPS) {
    for (let i = from; i < to; i += 1) {
      checkAliasMode(c, index.order[i]!);
      checkProtocols(c, index.order[i]!);
    }
    checkHints(c, owner, type, from, to);
  }
  if (type === Type.REFLECT) checkReflect(c, owner, from, to);
}

function checkAliasMode(c: Check, record: number): void {
  const { zone } = c;
  const at = recordRdataAt(zone, record);
  if (get16(zone.octets, at) !== 0) return;
  let end = at + 2;
  while (zone.octets[end]! > 0) end += 1 + zone.octets[end]!;
  if (end + 1 < at + recordRdataSize(zone, record)) {
    report(
      c,
      "ZONE_ALIAS_PARAMS",
      record,
      `${describe(c, record)} has parameters, although its priority is 0`,
    );
  }
}

function checkProtocols(c: Check, record: number): void {
  let without = false;
  for (const { key } of paramsOf(recordRdata(c.zone, record))) {
    if (key === KEY_ALPN) return;
    if (key === KEY_NO_DEFAULT_ALPN) without = true;
  }
  if (!without) return;
  report(c, "ZONE_ALPN_MISSING", record, `${describe(c, record)} has no-default-alpn, but no alpn`);
}
