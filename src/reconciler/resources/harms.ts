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

/**
 * Lost addresses always need `force`. Other harms need it only with `refusesHarm`, which is
 * `node.requireForce`.
 */
export function refuseWithoutForce(
  { losses: lost, harms, warnings }: Findings,
  options: ChangeOptions,
): Refused | null {
  const reasons = options.refusesHarm ? [...lost, ...harms] : lost;
  if (reasons.length === 0 || options.force) return null;

  const detail =
    lost.length > 0
      ? "Names would lose addresses. If this is intended, use --force, or force=true in the API."
      : `${NEEDS_FORCE}.`;
  return refused(
    422,
    detail,
    [...reasons, ...warnings].map((text) => ({ field: "force", detail: text })),
  );
}

/** `apexes` are the zones whose steered names change. The states lack a zone without such names, so `files` supply it. */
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
  const candidate = { before: { zones: listZones(oldState) }, zones, steering, isRequest: true };

  // Whether the change deletes the name's CNAME or ALIAS. An ALIAS is deleted only if addresses are steered in its place.
  const names = readServedNames(present.memory);
  const isReplaced = (owner: string): boolean => {
    const records = (replacesRecords && names.recordTypes(owner)) || [];
    if (!records.includes(Type.ALIAS)) return records.includes(Type.CNAME);
    return listSteeredTypesAt(findEnclosingZone(newState, owner), owner).some(givesAddress);
  };
  const findNewSteering = (apex: string) =>
    findZoneByApex(newState, apex) ?? (findZoneByApex(oldState, apex) && { steered: [] });
  const endOf = (owner: string) =>
    isReplaced(owner) ? { types: [] } : names.endOf(owner, findNewSteering);

  // If the same transaction sets records, their review reports what depends on them.
  return review(describeServed(present, present.core), candidate, setsRecords ? null : { endOf });
}
