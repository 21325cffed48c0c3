// SPDX-License-Identifier: Apache-2.0
/**
 * Removes and adds the records of one owner (edit-zone.ts). A result of null means that the edit
 * does not fit the records, and the whole zone has to be built.
 */
import { rrsetSizeMax } from "../../../base/layout/limits.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { equalRdata } from "../../../dns/protocol/rdata.ts";
import { coveredBy, type RRset } from "../../../dns/zone/records.ts";
import { RR_FIXED_SIZE } from "../rrset.ts";
import type { OwnerRecords } from "./edit-tree.ts";

/** The changes at one owner. */
export interface OwnerEdit {
  readonly owner: Uint8Array;
  readonly removed: RRset[];
  readonly added: RRset[];
}

/** The records of an owner after its edit; null if the edit does not match them. */
export function editRecords(before: readonly RRset[], edit: OwnerEdit): OwnerRecords | null {
  const rrsets = new Map<number, RRset>();
  const signatures = new Map<number, RRset>();
  // The map that an RRset belongs in, and its key there: its type, or for RRSIGs the type that they
  // cover.
  const placeOf = (rrset: RRset) =>
    [rrset.type === Type.RRSIG ? signatures : rrsets, coveredBy(rrset)] as const;

  for (const rrset of before) {
    const [sets, type] = placeOf(rrset);
    sets.set(type, rrset);
  }

  for (const removed of edit.removed) {
    const [sets, type] = placeOf(removed);
    const remaining = removeRecords(sets.get(type), removed);
    if (remaining === null) return null;
    if (remaining.rdatas.length === 0) sets.delete(type);
    else sets.set(type, remaining);
  }

  for (const added of edit.added) {
    const [sets, type] = placeOf(added);
    const joined = addRecords(sets.get(type), added);
    if (joined === null) return null;
    sets.set(type, joined);
  }

  // The table has no place for a signature that covers nothing.
  for (const type of signatures.keys()) if (!rrsets.has(type)) return null;
  return { rrsets, signatures: [...signatures.values()] };
}

/** An RRset less some of its records; null if one of them is not there. */
function removeRecords(rrset: RRset | undefined, removed: RRset): RRset | null {
  if (rrset === undefined || rrset.ttl !== removed.ttl) return null;
  const { type } = rrset;
  const rdatas = [...rrset.rdatas];
  for (const rdata of removed.rdatas) {
    const index = rdatas.findIndex((existing) => equalRdata(type, existing, rdata));
    if (index < 0) return null;
    rdatas.splice(index, 1);
  }
  return { ...rrset, rdatas };
}

/**
 * Adds records to an RRset. Null if the result would fail the checks: another TTL, a duplicate, or
 * too large.
 */
function addRecords(rrset: RRset | undefined, added: RRset): RRset | null {
  const sizeMax = rrsetSizeMax(added.owner.length);
  if (rrset === undefined) return sumRecordSizes(added) > sizeMax ? null : added;
  if (rrset.ttl !== added.ttl) return null;

  const { type } = rrset;
  const hasDuplicate = added.rdatas.some((rdata) =>
    rrset.rdatas.some((existing) => equalRdata(type, existing, rdata)),
  );
  const joined = { ...rrset, rdatas: [...rrset.rdatas, ...added.rdatas] };
  return hasDuplicate || sumRecordSizes(joined) > sizeMax ? null : joined;
}

function sumRecordSizes({ rdatas }: RRset): number {
  return rdatas.reduce((sum, rdata) => sum + RR_FIXED_SIZE + rdata.length, 0);
}
