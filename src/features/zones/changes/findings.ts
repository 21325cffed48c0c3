// SPDX-License-Identifier: Apache-2.0
/**
 * The warnings of `azimuth check` that a change of records brings about. The check gets an excerpt of the zone: the
 * changed names, the apex, the cuts above them and the targets of their records, or what stands in for a target.
 */
import { severityOf } from "../../../base/faults.ts";
import { Type } from "../../../dns/iana.ts";
import { isSubdomain, lowerName, nameToText, parentName } from "../../../dns/names.ts";
import { rdataNames } from "../../../dns/rdata.ts";
import { wildcardBelow } from "../../../review/pointers.ts";
import type { UpdateView } from "../../../transfer/update.ts";
import { TARGET_AT } from "../../../zone/check-names.ts";
import { checkRecords } from "../../../zone/check-records.ts";
import { indexZone } from "../../../zone/owner-index.ts";
import { type RRset, zoneOfRRsets } from "../../../zone/records.ts";
import type { SteeredOwner } from "../../../zone/value.ts";

const WARNINGS_MAX = 20;

/** For one reply. */
export function limitWarnings(warnings: readonly string[]): readonly string[] {
  const more = warnings.length - WARNINGS_MAX;
  return more > 0 ? [...warnings.slice(0, WARNINGS_MAX), `and ${more} more`] : warnings;
}

export function newFindings(
  [before, after]: readonly [UpdateView, UpdateView],
  changed: readonly Uint8Array[],
  steeredAt: (owners: readonly Uint8Array[]) => readonly SteeredOwner[],
): readonly string[] {
  const owners = excerpt(after, changed);
  const findingsIn = (view: UpdateView): string[] => {
    const sets = owners.flatMap((owner) =>
      view.types(owner).map((type) => view.rrset(owner, type)!),
    );
    const value = zoneOfRRsets(view.apex, sets);
    const options = { steered: steeredAt(owners), isExcerpt: true };
    const faults = checkRecords(value, indexZone(value), options);
    return faults.filter((one) => severityOf(one) === "warning").map(({ detail }) => detail);
  };
  const found = findingsIn(after);
  const known = new Set(found.length > 0 ? findingsIn(before) : []);
  return limitWarnings(found.filter((one) => !known.has(one)));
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
