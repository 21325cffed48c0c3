// SPDX-License-Identifier: Apache-2.0
/**
 * The review of a change: a request, a reload, an apply or rollback, a restore, or the joining of a cluster. Each describes
 * its candidate (candidate.ts), and gets its findings here, so a harm has the same words on every path.
 *
 * It has two steps, because the records after a change are known only once its zone files are read, or served.
 */

import { NO_CHANGES } from "../../base/common/sorted-list.ts";
import { findZoneByApex, parentOf } from "../../steering/resource/changes.ts";
import { beginAddressReview } from "./address-review.ts";
import type { RecordTypes } from "./addresses.ts";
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
  const { before = served.state, zones = NO_CHANGES, steering, findRows } = candidate;
  const names = readNames(served);
  const zoneHarms = [
    ...reviewZones(before, zones, names, served.state),
    ...warnOfDroppedMembers(before, zones.put, candidate.catalogs ?? served.state.catalogs),
    ...warnOfRemovedCatalogs(before, zones, served.countMembers),
    ...warnOfStaleSecondaries(candidate.staleAtSecondaries ?? [], names),
  ];
  const warnings = [
    ...warnOfIneffectiveSettings(before, zones.put, names),
    ...(steering ? warnOfForcedStates(steering, served.forced) : []),
  ];
  const overridden = findRows
    ? [...warnOfSteeredAwayRows(findRows, before, zones.put, names.recordTypes)]
    : [];

  const addresses = beginAddressReview(served, candidate, names);
  const targets = findLostTargets(served, candidate, addresses.owners);

  return {
    owners: [...addresses.owners, ...targets.owners],
    finish(records) {
      const recordTypes = createTypeLookup(served, candidate, records?.types);
      const { losses, harms } = addresses.finish(recordTypes, records);
      return {
        losses,
        harms: [...zoneHarms, ...(records?.harms ?? []), ...harms],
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

/**
 * The record types of a name after the change: from `types`, or else from the table. After a reload that is the new table,
 * and otherwise the old one, which is right for all names that the change leaves alone. A name without a zone has none.
 */
function createTypeLookup(
  served: Served,
  { zones = NO_CHANGES }: Candidate,
  types: CandidateRecords["types"],
): RecordTypes {
  const { recordTypes } = readNames(served);
  const removed = new Set(zones.removed);
  const put = new Set(zones.put.map(({ apex }) => apex));
  const isApex = (name: string): boolean =>
    put.has(name) || (!removed.has(name) && findZoneByApex(served.state, name) !== undefined);
  const hasZone = (name: string): boolean =>
    isApex(name) || (name !== "." && hasZone(parentOf(name)));
  return (owner) => types?.get(owner) ?? (hasZone(owner) ? recordTypes(owner) : []);
}
