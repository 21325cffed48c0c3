// SPDX-License-Identifier: Apache-2.0
/**
 * Checks the zone for records that a delegation (a cut) or a DNAME hides, for name servers without
 * glue, and for NS, MX and SRV records that point at a CNAME. Owners and records are numbers.
 * `index.order` lists the records by owner and type, and `index.start[owner]` is where those of an
 * owner begin in it. So an RRset is a range `[from, to)` of `index.order`. `index.find` and
 * `findRRset` return -1 if there is none.
 *
 * Ancestors are looked up in the owner index, nearest first. In a zone without delegations and
 * DNAMEs no owner can be occluded, so the walk is skipped. That is the case for nearly every zone
 * of a million owners, except those of registries.
 *
 * RFC 1034 §4.2.1 cuts and glue; RFC 2181 §10.3 targets; RFC 4592 wildcards; RFC 6672 §2.4 DNAME.
 */
import { Type } from "../protocol/iana.ts";
import { isSubdomainAt, lowerName, nameToText } from "../protocol/names.ts";
import { rdataTarget } from "../protocol/rdata.ts";
import { isDoubled, reportMissingDot } from "./check-names.ts";
import { type Check, describeOwnerAndType, findCoveringWildcard, report } from "./findings.ts";
import { findRRset } from "./owner-index.ts";
import { recordRdata, recordType } from "./records.ts";

/**
 * Bits that describe an owner: it has NS records and is not the apex; it has a DNAME; a CNAME; an A
 * or AAAA.
 */
const OWNER_CUT = 1;
const OWNER_DNAME = 2;
const OWNER_CNAME = 4;
const OWNER_ADDRESS = 8;
/** An NS record of this zone points at the owner. */
const OWNER_SERVER = 16;

/** `flags` has the OWNER_ bits of each owner. `any` is their union, without OWNER_SERVER. */
interface Marks {
  readonly flags: Uint8Array;
  readonly any: number;
}

/**
 * Runs the checks. Returns a predicate for later checks: whether an owner is below a cut or a
 * DNAME.
 */
export function checkPlaces(check: Check): (owner: number) => boolean {
  const marks = markOwners(check);
  const hasCutOrDname = (marks.any & (OWNER_CUT | OWNER_DNAME)) !== 0;
  const { zone, index } = check;
  for (let owner = 0; owner < index.ownerCount; owner += 1) {
    for (let i = index.start[owner]!; i < index.start[owner + 1]!; i += 1) {
      const record = index.order[i]!;
      const type = recordType(zone, record);
      if (type === Type.NS || type === Type.MX || type === Type.SRV) {
        checkTarget(check, marks, owner, record, type);
      }
    }
    if (hasCutOrDname) checkOccluded(check, marks, owner);
  }

  return (owner) => {
    if (!hasCutOrDname) return false;
    const at = index.ownerAt[owner]!;
    const size = index.ownerSize[owner]!;
    return findMarkedAncestor(check, marks, zone.octets, at, size, OWNER_CUT | OWNER_DNAME) >= 0;
  };
}

function markOwners(check: Check): Marks {
  const { zone, index } = check;
  const flags = new Uint8Array(index.ownerCount);
  let any = 0;
  for (let owner = 0; owner < index.ownerCount; owner += 1) {
    for (let i = index.start[owner]!; i < index.start[owner + 1]!; i += 1) {
      const record = index.order[i]!;
      const type = recordType(zone, record);
      let flag = 0;
      if (type === Type.A || type === Type.AAAA) flag = OWNER_ADDRESS;
      else if (type === Type.CNAME) flag = OWNER_CNAME;
      else if (type === Type.DNAME) flag = OWNER_DNAME;
      else if (type === Type.NS) {
        if (owner !== check.apex) flag = OWNER_CUT;
        const target = lowerName(recordRdata(zone, record));
        const server = index.find(target, 0, target.length);
        if (server >= 0) flags[server]! |= OWNER_SERVER;
      }
      flags[owner]! |= flag;
      any |= flag;
    }
  }
  return { flags, any };
}

/**
 * The nearest owner strictly above the name at `at` and at or below the apex that has one of the
 * bits; -1 if there is none.
 */
function findMarkedAncestor(
  check: Check,
  marks: Marks,
  octets: Uint8Array,
  at: number,
  size: number,
  bits: number,
): number {
  let from = at;
  let sizeLeft = size;
  while (sizeLeft > check.zone.apex.length) {
    const step = 1 + octets[from]!;
    from += step;
    sizeLeft -= step;
    const owner = check.index.find(octets, from, sizeLeft);
    if (owner >= 0 && (marks.flags[owner]! & bits) !== 0) return owner;
  }
  return -1;
}

/**
 * Reports an owner whose records no query can reach, at most once. If the nearest hiding ancestor
 * is a DNAME, that holds for all its records. At or below a cut, the addresses of name servers
 * (glue) are allowed, and at the cut itself also the types of `isAllowedAtCut`.
 */
function checkOccluded(check: Check, marks: Marks, owner: number): void {
  const { zone, index } = check;
  const at = index.ownerAt[owner]!;
  const size = index.ownerSize[owner]!;
  const first = index.start[owner]!;
  const hidingAncestor = findMarkedAncestor(
    check,
    marks,
    zone.octets,
    at,
    size,
    OWNER_CUT | OWNER_DNAME,
  );
  if (hidingAncestor >= 0 && (marks.flags[hidingAncestor]! & OWNER_CUT) === 0) {
    const record = index.order[first]!;
    const dname = nameToText(zone.octets, index.ownerAt[hidingAncestor]!);
    report(
      check,
      "ZONE_BELOW_DNAME",
      record,
      `${describeOwnerAndType(check, record)} is below the DNAME ${dname}`,
    );
    return;
  }

  const isAtCut = (marks.flags[owner]! & OWNER_CUT) !== 0;
  if (hidingAncestor < 0 && !isAtCut) return;

  const isNameServer = (marks.flags[owner]! & OWNER_SERVER) !== 0;
  for (let i = first; i < index.start[owner + 1]!; i += 1) {
    const record = index.order[i]!;
    const type = recordType(zone, record);
    if (isNameServer && (type === Type.A || type === Type.AAAA)) continue;
    if (hidingAncestor < 0 && isAtCut && isAllowedAtCut(type)) continue;
    const cut = nameToText(
      zone.octets,
      index.ownerAt[hidingAncestor < 0 ? owner : hidingAncestor]!,
    );
    const detail = `${describeOwnerAndType(check, record)} is at or below the delegation ${cut}`;
    report(check, "ZONE_OCCLUDED", record, detail);
    return;
  }
}

/**
 * Whether the parent may hold this type at a cut (RFC 4035 §2). A CNAME passes, because another
 * check reports it.
 */
function isAllowedAtCut(type: number): boolean {
  return (
    type === Type.NS ||
    type === Type.DS ||
    type === Type.NSEC ||
    type === Type.RRSIG ||
    type === Type.CNAME
  );
}

/**
 * Checks the target of an NS, MX or SRV record, if it is in the zone. It must not be a CNAME, and
 * that of an NS needs an address.
 */
function checkTarget(
  check: Check,
  marks: Marks,
  owner: number,
  record: number,
  type: number,
): void {
  const { zone, index } = check;
  const rdata = recordRdata(zone, record);
  const span = rdataTarget(type, rdata);
  if (span === null) return;
  const target = lowerName(rdata.subarray(span.at, span.at + span.size));
  if (!isSubdomainAt(target, 0, target.length, zone.apex)) return;

  const targetOwner = index.find(target, 0, target.length);
  const text = nameToText(target);
  if (targetOwner >= 0 && (marks.flags[targetOwner]! & OWNER_CNAME) !== 0) {
    report(
      check,
      "ZONE_TARGET_CNAME",
      record,
      `${describeOwnerAndType(check, record)} points at the alias ${text}`,
    );
    return;
  }

  if (type !== Type.NS) return;
  if (targetOwner >= 0 && (marks.flags[targetOwner]! & OWNER_ADDRESS) !== 0) return;
  if (check.steered.hasAddress(target)) return;

  const isCut = targetOwner >= 0 && (marks.flags[targetOwner]! & OWNER_CUT) !== 0;
  const cut = isCut
    ? targetOwner
    : findMarkedAncestor(check, marks, target, 0, target.length, OWNER_CUT);
  // The server is under another delegation than the one that names it. Such sibling glue helps, but
  // is not required (RFC 9471 §3.2).
  if (cut >= 0 && cut !== owner) return;
  if (cut < 0 && targetOwner < 0 && hasWildcard(check, target)) return;

  if (isDoubled(check.zone.apex, target, 0, target.length)) {
    reportMissingDot(
      check,
      record,
      `${describeOwnerAndType(check, record)} points at ${text}, which does not exist`,
    );
    return;
  }
  report(check, "ZONE_GLUE_MISSING", record, `${text} has neither A nor AAAA in this zone`);
}

/** Whether a wildcard with an address or a CNAME answers for a name that does not exist. */
function hasWildcard(check: Check, name: Uint8Array): boolean {
  const source = findCoveringWildcard(check, name);
  if (source === null) return false;
  const owner = check.index.find(source, 0, source.length);
  return [Type.A, Type.AAAA, Type.CNAME].some(
    (type) =>
      findRRset(check.zone, check.index, owner, type) >= 0 ||
      check.steered.policiesOf(source, type).length > 0,
  );
}
