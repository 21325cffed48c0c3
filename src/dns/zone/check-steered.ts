// SPDX-License-Identifier: Apache-2.0
/**
 * Checks steered names (those that a policy answers for) against the zone's records and each other,
 * so that each owner and type has only one source of answers. A "row" is one policy with the types
 * that it answers, and a "kind" is the list of rows of one owner. Records of the zone are called
 * "static". A "cut" is a delegation.
 *
 * The rules of DNS apply to a steered RRset as to any other: it may not be next to a CNAME, below a
 * cut, or outside of the zone. Since it comes from a policy and not from the text, findings are
 * reported for the zone as a whole.
 *
 * RFC 2181 §10.1; RFC 1034 §4.2.1.
 */

import { isSteerable, Type, typeText } from "../protocol/iana.ts";
import { isSubdomain, isSubdomainAt, nameToText } from "../protocol/names.ts";
import { hasRoom } from "./fault-list.ts";
import { type Check, mayCoexistWithCname, reportZone } from "./findings.ts";
import { findRRset } from "./owner-index.ts";
import { recordFile, recordLine, recordOwnerSize, recordType } from "./records.ts";
import { type SteeredIndex, type SteeredKind, steeredName } from "./steered.ts";

export function checkSteered(check: Check, steered: SteeredIndex): void {
  for (const owner of listSuspectSteeredOwners(check, steered)) {
    // Stop when the list of errors is full.
    if (!hasRoom(check, "ZONE_STEERED_STATIC")) return;
    const name = steeredName(steered, owner);
    for (const row of steered.kinds[steered.kindOf[owner]!]!) checkSteeredRow(check, name, row);
  }
}

/**
 * Yields the index of each steered owner that may have a finding. Most have no static records, and
 * are skipped cheaply.
 */
export function* listSuspectSteeredOwners(check: Check, steered: SteeredIndex): Generator<number> {
  const { count, octets, starts, hashes, kindOf } = steered;
  if (count === 0) return;
  const isKindConsistent = steered.kinds.map(isSoundKind);
  const mayBeCovered = hasCutOrDname(check);

  for (let owner = 0; owner < count; owner += 1) {
    const at = starts[owner]!;
    const size = starts[owner + 1]! - at;
    // An owner needs no check if its policies agree, it is in the zone, it has no static records,
    // and no cut or DNAME hides it.
    const isPlain =
      isKindConsistent[kindOf[owner]!] &&
      isSubdomainAt(octets, at, size, check.zone.apex) &&
      check.index.findHashed(hashes[owner]!, octets, at, size) < 0 &&
      !(mayBeCovered && describeOcclusion(check, steeredName(steered, owner)) !== null);
    if (!isPlain) yield owner;
  }
}

/**
 * Whether the policies of one owner are consistent: all types are steerable and distinct, and a
 * CNAME is alone.
 */
export function isSoundKind(kind: SteeredKind): boolean {
  const types = kind.flatMap((row) => row.types);
  const isCnameAlone = types.length === 1 || !types.includes(Type.CNAME);
  return isCnameAlone && new Set(types).size === types.length && types.every(isSteerable);
}

/** Whether the zone has a delegation or a DNAME. */
function hasCutOrDname({ zone }: Check): boolean {
  for (let record = 0; record < zone.recordCount; record += 1) {
    const type = recordType(zone, record);
    if (type === Type.DNAME) return true;
    if (type === Type.NS && recordOwnerSize(zone, record) > zone.apex.length) return true;
  }
  return false;
}

/** Checks one policy with its types at one steered owner. */
export function checkSteeredRow(check: Check, owner: Uint8Array, row: SteeredKind[number]): void {
  const subject = (): string => `${nameToText(owner)} of policy ${row.policy}`;
  if (!isSubdomain(owner, check.zone.apex)) {
    reportZone(
      check,
      "ZONE_STEERED_OUTSIDE",
      `${subject()} is outside ${nameToText(check.zone.apex)}`,
    );
    return;
  }

  for (const type of row.types) checkType(check, row, owner, type);
  const cover = describeOcclusion(check, owner);
  if (cover !== null) reportZone(check, "ZONE_STEERED_OCCLUDED", `${subject()} is ${cover}`);
}

function checkType(check: Check, row: SteeredKind[number], owner: Uint8Array, type: number): void {
  const { zone, index } = check;
  const subject = (): string => `${nameToText(owner)} ${typeText(type)} of policy ${row.policy}`;
  if (!isSteerable(type)) {
    reportZone(check, "ZONE_STEERED_TYPE", `${subject()} cannot be steered`);
    return;
  }

  // The number of the owner among the static records, and the position of its RRset in
  // `index.order`. Each is -1 if there is none.
  const ownerId = index.find(owner, 0, owner.length);
  const staticRRset = findRRset(zone, index, ownerId, type);
  if (staticRRset >= 0) {
    reportZone(
      check,
      "ZONE_STEERED_STATIC",
      `${subject()} is also in the zone file ${describeLocation(check, staticRRset)}`,
    );
  }

  const policies = check.steered.policiesOf(owner, type);
  // The first policy keeps the type, and the later ones are reported.
  if (policies.length > 1 && policies[0] !== row.policy) {
    reportZone(
      check,
      "ZONE_STEERED_STATIC",
      `${subject()} is steered by policy ${policies[0]} too`,
    );
  }

  const conflict = findCnameConflict(check, owner, ownerId, type);
  if (conflict !== null)
    reportZone(check, "ZONE_STEERED_CNAME", `${subject()} conflicts with ${conflict}`);
}

/**
 * Describes the record that a steered type conflicts with because a CNAME must be alone; null if
 * there is none.
 */
function findCnameConflict(
  check: Check,
  owner: Uint8Array,
  ownerId: number,
  type: number,
): string | null {
  const { zone, index } = check;
  if (type !== Type.CNAME) {
    const cname = findRRset(zone, index, ownerId, Type.CNAME);
    return cname < 0 ? null : `the CNAME ${describeLocation(check, cname)}`;
  }

  const other = check.steered.typesOf(owner).find((t) => t !== Type.CNAME);
  if (other !== undefined) return `the steered ${typeText(other)}`;

  if (ownerId < 0) return null;
  for (let i = index.start[ownerId]!; i < index.start[ownerId + 1]!; i += 1) {
    const staticType = recordType(zone, index.order[i]!);
    if (!mayCoexistWithCname(staticType))
      return `the ${typeText(staticType)} ${describeLocation(check, i)}`;
  }
  return null;
}

function describeLocation(check: Check, position: number): string {
  const record = check.index.order[position]!;
  return `at ${recordFile(check.zone, record)}:${recordLine(check.zone, record)}`;
}

/**
 * Describes the cut or DNAME that hides an owner, such as "below the DNAME x."; null if none does.
 */
export function describeOcclusion(check: Check, owner: Uint8Array): string | null {
  const { zone, index, apex } = check;
  // Walk from the owner up to the apex. A delegation hides its own name too, a DNAME only the names
  // below it.
  for (let from = 0; owner.length - from >= zone.apex.length; from += 1 + owner[from]!) {
    const ownerId = index.find(owner, from, owner.length - from);
    const name = (): string => nameToText(owner, from);
    if (ownerId >= 0 && ownerId !== apex && findRRset(zone, index, ownerId, Type.NS) >= 0) {
      return `at or below the delegation ${name()}`;
    }
    if (from > 0 && ownerId >= 0 && findRRset(zone, index, ownerId, Type.DNAME) >= 0) {
      return `below the DNAME ${name()}`;
    }
    if (owner[from] === 0) break;
  }
  return null;
}
