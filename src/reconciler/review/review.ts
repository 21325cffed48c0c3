// SPDX-License-Identifier: Apache-2.0
/**
 * The review of a change: a request, a reload, an apply or rollback, a restore, or the joining of a cluster. Each describes
 * its candidate (candidate.ts), and gets its findings here, so a harm has the same words on every path.
 *
 * It has two steps, because the records after a change are known only once its zone files are read, or served.
 */

import { NO_CHANGES } from "../../base/common/sorted-list.ts";
import { findZoneByApex, parentOf } from "../../steering/resource/changes.ts";
import {
  type Answering,
  listOwnersToLookUp,
  type RecordTypes,
  reviewAddresses,
  reviewRepointed,
  reviewSteeredNames,
} from "./addresses.ts";
import type { Candidate, CandidateRecords, Findings, Served } from "./candidate.ts";
import { warnOfForcedStates } from "./changed-endpoints.ts";
import { findLostTargets } from "./lost-targets.ts";
import { namesAtRoot, type ServedNames } from "./served-names.ts";
import { warnOfSteeredAwayRows } from "./steered-rows.ts";
import { warnOfDroppedMembers, warnOfIneffectiveSettings } from "./zone-settings.ts";
import { reviewZones, warnOfRemovedCatalogs, warnOfStaleSecondaries } from "./zones.ts";

export interface Review {
  /** The names whose records `finish` needs. */
  readonly owners: readonly string[];
  /** Null if the records are not known. Nothing that depends on them is reported then. */
  finish(records: CandidateRecords | null): Findings;
}

export const review = (
  served: Served,
  candidate: Candidate,
  records: CandidateRecords | null = {},
): Findings => beginReview(served, candidate).finish(records);

/** Call it while the table has the state before the change. */
export function beginReview(served: Served, candidate: Candidate): Review {
  const { before = served.state, zones = NO_CHANGES, steering, findRows, isRequest } = candidate;
  const names = readNames(served);
  const zoneHarms = [
    ...reviewZones(before, zones, names, served.state),
    ...warnOfDroppedMembers(before, zones.put, candidate.catalogs ?? served.state.catalogs),
    ...warnOfRemovedCatalogs(before, zones, served.countMembers),
    ...warnOfStaleSecondaries(candidate.resent ?? [], names),
  ];
  const warnings = [
    ...warnOfIneffectiveSettings(before, zones.put, names),
    ...(steering ? warnOfForcedStates(steering, served.forced) : []),
  ];
  const overridden = findRows
    ? [...warnOfSteeredAwayRows(findRows, before, zones.put, names.recordTypes)]
    : [];

  const hasOtherZones = zones.removed.length + zones.put.length > 0;
  const owners = steering && hasOtherZones ? listOwnersToLookUp(...steering) : [];
  const former = copyNames(names, owners);
  const requestLosses =
    steering && isRequest
      ? reviewSteeredNames(steering, served.readHealth(), served.nowMs, names.hasAddress)
      : null;
  const targets = findLostTargets(served, candidate, owners);

  return {
    owners: [...owners, ...targets.owners],
    finish(records) {
      const recordTypes = createTypeLookup(served, candidate, records?.types);
      const compare = (isPlainOnly: boolean): string[] => {
        if (!steering) return [];
        const after: Answering = {
          state: steering[1],
          recordTypes,
          endOf: (owner) => records?.endOf?.(owner),
        };
        const old = {
          ...former,
          state: steering[0],
          ...(!isPlainOnly && { recordTypes: former.knownTypes }),
        };
        return reviewAddresses(old, after, served.readHealth(), served.nowMs, isPlainOnly);
      };
      const losses = requestLosses ?? compare(true);
      const behindChains = records && owners.length > 0 ? compare(false) : [];
      const states = steering ?? records?.states ?? [served.state, served.state];
      return {
        losses,
        harms: [
          ...zoneHarms,
          ...(records?.harms ?? []),
          ...reviewRepointed(records?.repointed ?? [], states, served.readHealth, served.nowMs),
          ...behindChains.filter((line) => !losses.includes(line)),
        ],
        warnings: [...(records ? targets.warn(recordTypes, records) : []), ...warnings],
        overridden,
      };
    },
  };
}

function readNames(served: Served): ServedNames {
  const { views, root } = served.readTable();
  return namesAtRoot(views, root);
}

/** Copies what the second step needs of the old table. */
function copyNames(names: ServedNames, owners: readonly string[]) {
  const copies = new Map(
    owners.map((owner) => [owner, { types: names.recordTypes(owner), end: names.endOf(owner) }]),
  );
  return {
    recordTypes: (owner: string) => copies.get(owner)?.types ?? null,
    endOf: (owner: string) => copies.get(owner)?.end,
    /** A name whose chain leaves this server may have had no address, so its types count as unknown. */
    knownTypes(owner: string) {
      const copy = copies.get(owner);
      return copy === undefined || "unknown" in copy.end ? null : copy.types;
    },
  };
}

/** A name that is left without a zone has no records. */
function createTypeLookup(
  served: Served,
  { zones = NO_CHANGES }: Candidate,
  types: CandidateRecords["types"],
): RecordTypes {
  const { recordTypes } = readNames(served);
  const [removed, added] = [new Set(zones.removed), new Set(zones.put.map(({ apex }) => apex))];
  const hasZone = (name: string): boolean => {
    const isApex = added.has(name) || (!removed.has(name) && findZoneByApex(served.state, name));
    return Boolean(isApex) || (name !== "." && hasZone(parentOf(name)));
  };
  return (owner) => types?.get(owner) ?? (hasZone(owner) ? recordTypes(owner) : []);
}
