// SPDX-License-Identifier: Apache-2.0
/**
 * The warnings of `azimuth check` that a change of records brings about. The check gets an excerpt of the zone: the
 * changed names, the apex, the cuts above them and the targets of their records, or what stands in for a target.
 */
import { type Fault, type FaultKey, severityOf } from "../../../base/common/faults.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import {
  equalName,
  isSubdomain,
  lowerName,
  nameToText,
  parentName,
} from "../../../dns/protocol/names.ts";
import { rdataNames } from "../../../dns/protocol/rdata.ts";
import { TARGET_AT } from "../../../dns/zone/check-names.ts";
import { checkRecords } from "../../../dns/zone/check-records.ts";
import { indexZone } from "../../../dns/zone/owner-index.ts";
import { type RRset, recordOwner, recordType, zoneOfRRsets } from "../../../dns/zone/records.ts";
import {
  RECORD_LINE,
  RECORD_WORDS,
  type SteeredOwner,
  type ZoneValue,
} from "../../../dns/zone/value.ts";
import { wildcardBelow } from "../../../reconciler/review/pointers.ts";
import type { UpdateView } from "../../../serving/transfer/update.ts";

const WARNINGS_MAX = 20;

/** For one reply. */
export function limitWarnings(warnings: readonly string[]): readonly string[] {
  const more = warnings.length - WARNINGS_MAX;
  return more > 0 ? [...warnings.slice(0, WARNINGS_MAX), `and ${more} more`] : warnings;
}

/** These are placed at a record, but are about its target or its whole name. */
const NOT_OF_RRSET: ReadonlySet<FaultKey> = new Set(["ZONE_GLUE_MISSING", "ZONE_TYPES_CUT"]);
/** The records of an excerpt have no lines. Those of the ignored RRset get this one, which marks their findings. */
const IGNORED_LINE = 1;

/** Leaves out the findings about the RRset `ignored`. */
export function newFindings(
  [before, after]: readonly [UpdateView, UpdateView],
  changed: readonly Uint8Array[],
  steeredAt: (owners: readonly Uint8Array[]) => readonly SteeredOwner[],
  ignored?: Pick<RRset, "owner" | "type">,
): readonly string[] {
  const owners = excerpt(after, changed);
  const findingsIn = (view: UpdateView): Fault[] => {
    const sets = owners.flatMap((owner) =>
      view.types(owner).map((type) => view.rrset(owner, type)!),
    );
    const value = zoneOfRRsets(view.apex, sets);
    if (ignored !== undefined) markRecords(value, ignored);
    const options = { steered: steeredAt(owners), isExcerpt: true };
    const faults = checkRecords(value, indexZone(value), options);
    return faults.filter((one) => severityOf(one) === "warning");
  };
  const found = findingsIn(after);
  const known = new Set(found.length > 0 ? findingsIn(before).map(({ detail }) => detail) : []);
  const fresh = found.filter(({ detail }) => !known.has(detail));
  const leftOut = new Set(fresh.filter(isOfIgnored).map(({ detail }) => detail));
  return limitWarnings(fresh.map(({ detail }) => detail)).filter((line) => !leftOut.has(line));
}

const isOfIgnored = ({ key, place }: Fault): boolean =>
  place.line === IGNORED_LINE && !NOT_OF_RRSET.has(key);

function markRecords(zone: ZoneValue, { owner, type }: Pick<RRset, "owner" | "type">): void {
  const name = lowerName(owner);
  for (let record = 0; record < zone.recordCount; record += 1) {
    if (recordType(zone, record) === type && equalName(recordOwner(zone, record), name))
      zone.records[record * RECORD_WORDS + RECORD_LINE] = IGNORED_LINE;
  }
}

function excerpt(view: UpdateView, changed: readonly Uint8Array[]): Uint8Array[] {
  const owners = new Map<string, Uint8Array>();
  const add = (owner: Uint8Array): void => {
    for (let name = owner; name.length >= view.apex.length; name = parentName(name)!) {
      owners.set(nameToText(name), name);
      if (name.length === view.apex.length) break;
    }
  };
  for (const owner of changed) add(lowerName(owner));
  const sets = [...owners.values()].flatMap((owner) =>
    view.types(owner).flatMap((type) => (TARGET_AT.has(type) ? view.rrset(owner, type)! : [])),
  );
  for (const set of sets) {
    for (const target of targetsOf(set).filter((one) => isSubdomain(one, view.apex))) {
      add(target);
      if (view.types(target).length > 0) continue;
      for (let name = target; name.length > view.apex.length; name = parentName(name)!)
        add(wildcardBelow(parentName(name)!));
      const [below] = set.type === Type.DNAME ? view.below(target) : [];
      if (below !== undefined) add(below);
    }
  }
  return [...owners.values()];
}

function targetsOf({ type, rdatas }: RRset): Uint8Array[] {
  return rdatas.flatMap((rdata) =>
    rdataNames(type, rdata).map(({ at, size }) => lowerName(rdata.subarray(at, at + size))),
  );
}
