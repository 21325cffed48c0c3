// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the warnings of `azimuth check` that a change of records newly causes. The check runs
 * before and after the change, and only on an excerpt of the zone: the changed names, their
 * ancestors up to the apex, the targets of their records, and the wildcards that could answer for a
 * missing target.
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

export function limitWarnings(warnings: readonly string[]): readonly string[] {
  const more = warnings.length - WARNINGS_MAX;
  return more > 0 ? [...warnings.slice(0, WARNINGS_MAX), `and ${more} more`] : warnings;
}

/**
 * These findings are reported at the line of a record, but concern its target or its whole name. So
 * they are kept even for the ignored RRset.
 */
const NOT_OF_RRSET: ReadonlySet<FaultKey> = new Set(["ZONE_GLUE_MISSING", "ZONE_TYPES_CUT"]);
/** The records of an excerpt have no lines. Those of the ignored RRset get this one, which marks their findings. */
const IGNORED_LINE = 1;

/**
 * Lists the warnings that the zone has after the change but not before, except those about the
 * RRset `ignored`. `changed` has the changed owner names. `steeredAt` returns the steered names
 * that matter for the given owners.
 */
export function listNewCheckWarnings(
  [before, after]: readonly [UpdateView, UpdateView],
  changed: readonly Uint8Array[],
  steeredAt: (owners: readonly Uint8Array[]) => readonly SteeredOwner[],
  ignored?: Pick<RRset, "owner" | "type">,
): readonly string[] {
  const owners = listExcerptOwners(after, changed);
  const checkExcerpt = (view: UpdateView): Fault[] => {
    const sets = owners.flatMap((owner) =>
      view.types(owner).map((type) => view.rrset(owner, type)!),
    );
    const value = zoneOfRRsets(view.apex, sets);
    if (ignored !== undefined) markRecords(value, ignored);

    const options = { steered: steeredAt(owners), isExcerpt: true };
    const faults = checkRecords(value, indexZone(value), options);
    return faults.filter((fault) => severityOf(fault) === "warning");
  };

  const findingsAfter = checkExcerpt(after);
  const textsBefore = new Set(
    findingsAfter.length > 0 ? checkExcerpt(before).map(({ detail }) => detail) : [],
  );
  const newFaults = findingsAfter.filter(({ detail }) => !textsBefore.has(detail));

  const ignoredTexts = new Set(newFaults.filter(isAboutIgnoredRRset).map(({ detail }) => detail));
  return limitWarnings(newFaults.map(({ detail }) => detail)).filter(
    (line) => !ignoredTexts.has(line),
  );
}

const isAboutIgnoredRRset = ({ key, place }: Fault): boolean =>
  place.line === IGNORED_LINE && !NOT_OF_RRSET.has(key);

function markRecords(zone: ZoneValue, { owner, type }: Pick<RRset, "owner" | "type">): void {
  const name = lowerName(owner);
  for (let record = 0; record < zone.recordCount; record += 1) {
    if (recordType(zone, record) === type && equalName(recordOwner(zone, record), name))
      zone.records[record * RECORD_WORDS + RECORD_LINE] = IGNORED_LINE;
  }
}

function listExcerptOwners(view: UpdateView, changed: readonly Uint8Array[]): Uint8Array[] {
  const owners = new Map<string, Uint8Array>();
  const addWithAncestors = (owner: Uint8Array): void => {
    for (let name = owner; name.length >= view.apex.length; name = parentName(name)!) {
      owners.set(nameToText(name), name);
      if (name.length === view.apex.length) break;
    }
  };

  for (const owner of changed) addWithAncestors(lowerName(owner));

  const setsWithTargets = [...owners.values()].flatMap((owner) =>
    view.types(owner).flatMap((type) => (TARGET_AT.has(type) ? view.rrset(owner, type)! : [])),
  );
  for (const set of setsWithTargets) {
    for (const target of listTargets(set).filter((name) => isSubdomain(name, view.apex))) {
      addWithAncestors(target);
      if (view.types(target).length > 0) continue;

      // The target has no records. A wildcard may answer for it, and the target of a DNAME may have
      // names below it.
      for (let name = target; name.length > view.apex.length; name = parentName(name)!)
        addWithAncestors(wildcardBelow(parentName(name)!));
      const [below] = set.type === Type.DNAME ? view.below(target) : [];
      if (below !== undefined) addWithAncestors(below);
    }
  }

  return [...owners.values()];
}

function listTargets({ type, rdatas }: RRset): Uint8Array[] {
  return rdatas.flatMap((rdata) =>
    rdataNames(type, rdata).map(({ at, size }) => lowerName(rdata.subarray(at, at + size))),
  );
}
