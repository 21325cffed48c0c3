// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the damage that a valid change of steering would do to clients, and refuses it unless the
 * change is forced.
 */

import { Type } from "../../dns/protocol/iana.ts";
import { findEnclosingZone, findZoneByApex } from "../../steering/resource/changes.ts";
import type { View } from "../../steering/resource/overlay/view.ts";
import { describeServed } from "../live-review/served.ts";
import { listSteeredTypesAt } from "../review/addresses.ts";
import { type Findings } from "../review/candidate.ts";
import { givesAddress, NEEDS_FORCE } from "../review/records.ts";
import { review } from "../review/review.ts";
import { readServedNames } from "../review/served-names.ts";
import type { Checked, Present } from "./present.ts";
import { type ChangeOptions, type Refused, refused } from "./types.ts";

/** Lost addresses always need `force`. Other harms need it only with `refusesHarm`. */
export function refuseWithoutForce(
  { losses, harms, warnings }: Findings,
  options: ChangeOptions,
): Refused | null {
  const reasons = options.refusesHarm ? [...losses, ...harms] : losses;
  if (reasons.length === 0 || options.force) return null;

  const detail =
    losses.length > 0
      ? "Names would lose addresses. If this is intended, use --force, or force=true in the API."
      : `${NEEDS_FORCE}.`;
  const errors = [...reasons, ...warnings].map((text) => ({ field: "force", detail: text }));
  return refused(422, detail, errors);
}

/**
 * `apexes` are the zones whose steered names change. `steering` has only zones with steered names, so a zone that gets
 * its first one or loses its last one is taken from `files` on the other side.
 */
export function reviewSteering(
  present: Present,
  files: View,
  steering: Checked["states"],
  apexes: readonly string[],
  { replacesRecords, setsRecords }: ChangeOptions,
): Findings {
  const [oldState, newState] = steering;
  const listZones = (state: typeof oldState) =>
    apexes
      .toSorted()
      .flatMap((apex) => findZoneByApex(state, apex) ?? findZoneByApex(files.state, apex) ?? []);
  const zones = { removed: [], put: listZones(newState) };
  // With `isRequest`, a name that is no longer steered is no loss, since the caller has asked for that.
  const candidate = { before: { zones: listZones(oldState) }, zones, steering, isRequest: true };

  const chains = { endOf: createChainEndFinder(present, steering, replacesRecords) };
  // If the same transaction sets records, their review reports what depends on them.
  return review(describeServed(present, present.core), candidate, setsRecords ? null : chains);
}

/** Returns a function that finds where the CNAMEs and ALIAS records of a name will lead after the change. */
function createChainEndFinder(
  { memory }: Present,
  [oldState, newState]: Checked["states"],
  replacesRecords = false,
) {
  const names = readServedNames(memory);
  // An ALIAS is deleted only if addresses are steered in its place.
  const deletesCnameOrAlias = (owner: string): boolean => {
    if (!replacesRecords) return false;
    const types = names.recordTypes(owner) ?? [];
    if (!types.includes(Type.ALIAS)) return types.includes(Type.CNAME);
    return listSteeredTypesAt(findEnclosingZone(newState, owner), owner).some(givesAddress);
  };
  // A zone that only the old state has loses all its steered names.
  const findNewSteering = (apex: string) =>
    findZoneByApex(newState, apex) ?? (findZoneByApex(oldState, apex) && { steered: [] });

  // `types` are those of A and AAAA that the end of the chain has. A deleted chain gives none.
  return (owner: string) =>
    deletesCnameOrAlias(owner) ? { types: [] } : names.endOf(owner, findNewSteering);
}
