// SPDX-License-Identifier: Apache-2.0
/**
 * Checks steering against the zone: each owner and type has only one source of answers.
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
import { type Check, reportZone, standsBesideCname } from "./findings.ts";
import { findRRset } from "./owner-index.ts";
import { recordFile, recordLine, recordOwnerSize, recordType } from "./records.ts";
import { type SteeredIndex, type SteeredKind, steeredName } from "./steered.ts";

export function checkSteered(c: Check, steered: SteeredIndex): void {
  for (const owner of doubtfulOwners(c, steered)) {
    if (!hasRoom(c, "ZONE_STEERED_STATIC")) return;
    const name = steeredName(steered, owner);
    for (const row of steered.kinds[steered.kindOf[owner]!]!) checkRow(c, name, row);
  }
}

/** The numbers of all owners that may have a finding. Most have no records, and need no closer look. */
export function* doubtfulOwners(c: Check, steered: SteeredIndex): Generator<number> {
  const { count, octets, starts, hashes, kindOf } = steered;
  if (count === 0) return;
  const isSound = steered.kinds.map(isSoundKind);
  const mayBeCovered = hasCovers(c);
  for (let owner = 0; owner < count; owner += 1) {
    const at = starts[owner]!;
    const size = starts[owner + 1]! - at;
    const isPlain =
      isSound[kindOf[owner]!] &&
      isSubdomainAt(octets, at, size, c.zone.apex) &&
      c.index.findHashed(hashes[owner]!, octets, at, size) < 0 &&
      !(mayBeCovered && coverOf(c, steeredName(steered, owner)) !== null);
    if (!isPlain) yield owner;
  }
}

/** Its rows fit each other. */
export function isSoundKind(kind: SteeredKind): boolean {
  const types = kind.flatMap((row) => row.types);
  const isAliasAlone = types.length === 1 || !types.includes(Type.CNAME);
  return isAliasAlone && new Set(types).size === types.length && types.every(isSteerable);
}

/** Whether the zone has a delegation or a DNAME. */
function hasCovers({ zone }: Check): boolean {
  for (let record = 0; record < zone.recordCount; record += 1) {
    const type = recordType(zone, record);
    if (type === Type.DNAME) return true;
    if (type === Type.NS && recordOwnerSize(zone, record) > zone.apex.length) return true;
  }
  return false;
}

export function checkRow(c: Check, owner: Uint8Array, row: SteeredKind[number]): void {
  const what = (): string => `${nameToText(owner)} of policy ${row.policy}`;
  if (!isSubdomain(owner, c.zone.apex)) {
    reportZone(c, "ZONE_STEERED_OUTSIDE", `${what()} is outside ${nameToText(c.zone.apex)}`);
    return;
  }
  for (const type of row.types) checkType(c, row, owner, type);
  const cover = coverOf(c, owner);
  if (cover !== null) reportZone(c, "ZONE_STEERED_OCCLUDED", `${what()} is ${cover}`);
}

function checkType(c: Check, row: SteeredKind[number], owner: Uint8Array, type: number): void {
  const { zone, index } = c;
  const what = (): string => `${nameToText(owner)} ${typeText(type)} of policy ${row.policy}`;
  if (!isSteerable(type)) {
    reportZone(c, "ZONE_STEERED_TYPE", `${what()} cannot be steered`);
    return;
  }
  const id = index.find(owner, 0, owner.length);
  const found = findRRset(zone, index, id, type);
  if (found >= 0) {
    reportZone(c, "ZONE_STEERED_STATIC", `${what()} is also in the zone file ${lineOf(c, found)}`);
  }
  const claims = c.steered.policiesOf(owner, type);
  if (claims.length > 1 && claims[0] !== row.policy) {
    reportZone(c, "ZONE_STEERED_STATIC", `${what()} is steered by policy ${claims[0]} too`);
  }
  const conflict = aliasConflict(c, owner, id, type);
  if (conflict !== null)
    reportZone(c, "ZONE_STEERED_CNAME", `${what()} conflicts with ${conflict}`);
}

/** What a steered type clashes with by the rule that a CNAME stands alone; null if nothing. */
function aliasConflict(c: Check, owner: Uint8Array, id: number, type: number): string | null {
  const { zone, index } = c;
  if (type !== Type.CNAME) {
    const cname = findRRset(zone, index, id, Type.CNAME);
    return cname < 0 ? null : `the CNAME ${lineOf(c, cname)}`;
  }
  const other = c.steered.typesOf(owner).find((t) => t !== Type.CNAME);
  if (other !== undefined) return `the steered ${typeText(other)}`;
  if (id < 0) return null;
  for (let i = index.start[id]!; i < index.start[id + 1]!; i += 1) {
    const t = recordType(zone, index.order[i]!);
    if (!standsBesideCname(t)) return `the ${typeText(t)} ${lineOf(c, i)}`;
  }
  return null;
}

function lineOf(c: Check, i: number): string {
  const record = c.index.order[i]!;
  return `at ${recordFile(c.zone, record)}:${recordLine(c.zone, record)}`;
}

/** Where a cut or DNAME hides an owner, in words; null if none does. */
export function coverOf(c: Check, owner: Uint8Array): string | null {
  const { zone, index, apex } = c;
  for (let from = 0; owner.length - from >= zone.apex.length; from += 1 + owner[from]!) {
    const id = index.find(owner, from, owner.length - from);
    const name = (): string => nameToText(owner, from);
    if (id >= 0 && id !== apex && findRRset(zone, index, id, Type.NS) >= 0) {
      return `at or below the delegation ${name()}`;
    }
    if (from > 0 && id >= 0 && findRRset(zone, index, id, Type.DNAME) >= 0) {
      return `below the DNAME ${name()}`;
    }
    if (owner[from] === 0) break;
  }
  return null;
}
