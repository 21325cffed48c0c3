// SPDX-License-Identifier: Apache-2.0
/**
 * The context that all zone checks (`check*.ts`) share, the functions that record a finding (an
 * error or a warning), and two helpers on CNAMEs and wildcards.
 */
import type { FaultKey } from "../../base/common/faults.ts";
import { Type, typeText } from "../protocol/iana.ts";
import { nameToText } from "../protocol/names.ts";
import { addToList, type FaultList, hasRoom } from "./fault-list.ts";
import type { ZoneIndex } from "./owner-index.ts";
import { recordFile, recordLine, recordOwnerAt, recordType } from "./records.ts";
import type { SteeredTypes } from "./steered.ts";
import type { ZoneValue } from "./value.ts";

/** The zone being checked, and the findings so far. */
export interface Check extends FaultList {
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  /** The owner id of the apex in `index`; -1 if it has no records. */
  readonly apex: number;
  readonly steered: SteeredTypes;
}

/** Adds a finding at a record. */
export function report(
  check: FaultList & Pick<Check, "zone">,
  key: FaultKey,
  record: number,
  detail: string,
): void {
  if (!hasRoom(check, key)) return;
  const place = {
    file: recordFile(check.zone, record),
    line: recordLine(check.zone, record),
    column: 1,
  };
  addToList(check, key, place, detail);
}

/** Adds a finding about the zone as a whole. */
export function reportZone(check: Check, key: FaultKey, detail: string): void {
  addToList(check, key, { file: check.zone.files[0] ?? "", line: 0, column: 0 }, detail);
}

/** Returns the owner and type of a record for a message, such as `www.example.org. A`. */
export function describeOwnerAndType(check: Check, record: number): string {
  const { zone } = check;
  const name = nameToText(zone.octets, recordOwnerAt(zone, record));
  return `${name} ${typeText(recordType(zone, record))}`;
}

/** Whether a type may coexist with a CNAME (RFC 2181 §10.1, RFC 4034 §3, §4). */
export function mayCoexistWithCname(type: number): boolean {
  return (
    type === Type.CNAME ||
    type === Type.RRSIG ||
    type === Type.NSEC ||
    type === Type.KEY ||
    type === Type.SIG ||
    type === Type.NXT
  );
}

/**
 * Finds the static or steered wildcard that answers for a name that does not exist; null if none
 * does.
 */
export function findCoveringWildcard(check: Check, name: Uint8Array): Uint8Array | null {
  const { zone, index } = check;
  for (let from = 0; name.length - from > zone.apex.length; ) {
    from += 1 + name[from]!;
    const wildcard = new Uint8Array(2 + name.length - from);
    wildcard.set([1, 0x2a]);
    wildcard.set(name.subarray(from), 2);

    if (index.find(wildcard, 0, wildcard.length) >= 0) return wildcard;
    if (check.steered.typesOf(wildcard).length > 0) return wildcard;
    // An existing ancestor is the closest encloser: no wildcard above it applies.
    if (index.find(name, from, name.length - from) >= 0) return null;
  }
  return null;
}
