// SPDX-License-Identifier: Apache-2.0
/**
 * The common part of the zone checks: the zone being checked, and the function that records a
 * finding.
 */
import type { FaultKey } from "../../base/common/faults.ts";
import { Type, typeText } from "../protocol/iana.ts";
import { nameToText } from "../protocol/names.ts";
import { addToList, type FaultList, hasRoom } from "./fault-list.ts";
import type { ZoneIndex } from "./owner-index.ts";
import { recordFile, recordLine, recordOwnerAt, recordType } from "./records.ts";
import type { SteeredTypes } from "./steered.ts";
import type { ZoneValue } from "./value.ts";

/** What the parts of the check share. */
export interface Check extends FaultList {
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  readonly apex: number;
  readonly steered: SteeredTypes;
}

/** Adds a finding at a record. */
export function report(
  c: FaultList & Pick<Check, "zone">,
  key: FaultKey,
  record: number,
  detail: string,
): void {
  if (!hasRoom(c, key)) return;
  const place = { file: recordFile(c.zone, record), line: recordLine(c.zone, record), column: 1 };
  addToList(c, key, place, detail);
}

/** Adds a finding about the zone as a whole. */
export function reportZone(c: Check, key: FaultKey, detail: string): void {
  addToList(c, key, { file: c.zone.files[0] ?? "", line: 0, column: 0 }, detail);
}

/** `www.example.org. A`. */
export function describe(c: Check, record: number): string {
  const { zone } = c;
  const name = nameToText(zone.octets, recordOwnerAt(zone, record));
  return `${name} ${typeText(recordType(zone, record))}`;
}

/** Whether a type may stand beside a CNAME (RFC 2181 §10.1, RFC 4034 §3, §4). */
export function standsBesideCname(type: number): boolean {
  return (
    type === Type.CNAME ||
    type === Type.RRSIG ||
    type === Type.NSEC ||
    type === Type.KEY ||
    type === Type.SIG ||
    type === Type.NXT
  );
}

/** The wildcard, written or steered, that answers for a name that is not there; null if none does. */
export function wildcardOf(c: Check, name: Uint8Array): Uint8Array | null {
  const { zone, index } = c;
  for (let from = 0; name.length - from > zone.apex.length; ) {
    from += 1 + name[from]!;
    const source = new Uint8Array(2 + name.length - from);
    source.set([1, 0x2a]);
    source.set(name.subarray(from), 2);
    if (index.find(source, 0, source.length) >= 0) return source;
    if (c.steered.typesOf(source).length > 0) return source;
    if (index.find(name, from, name.length - from) >= 0) return null;
  }
  return null;
}
