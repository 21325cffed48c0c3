// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the damage that a valid change of steering would do to clients, and refuses it unless the
 * change is forced.
 */

import { Type } from "../../dns/protocol/iana.ts";
import { readPresentHealth } from "../../steering/planning/answer-sources.ts";
import { findLostAddresses, type Version } from "../../steering/planning/lost-addresses.ts";
import { findEnclosingZone, findZoneByApex } from "../../steering/resource/changes.ts";
import type { View } from "../../steering/resource/overlay/view.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { CoreView } from "../core/state.ts";
import { listSteeredTypesAt, reviewAddresses } from "../review/addresses.ts";
import { givesAddress, NEEDS_FORCE } from "../review/records.ts";
import type { ServedNames } from "../review/served-names.ts";
import { reviewZones } from "../review/zones.ts";
import type { Checked } from "./present.ts";
import { type ChangeOptions, type Refused, refused } from "./types.ts";

/**
 * Lost addresses always need `force`. Other harms need it only with `refusesHarm`, which is
 * `node.requireForce`.
 */
export function refuseWithoutForce(
  lost: readonly string[],
  harms: readonly string[],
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
    reasons.map((text) => ({ field: "force", detail: text })),
  );
}

/**
 * Lists the steered names that lose addresses. A name or type that the request itself removes is
 * not listed, because that is intended. `hadRecords` answers whether a name had address records
 * before it was steered; by default none had.
 */
export function listAddressLosses(
  core: CoreView,
  states: Checked["states"],
  hadRecords: Version["answerOf"] = () => false,
): readonly string[] {
  const [before, after] = states.map((state) => applyPeriods(state, Date.now()).state);
  // `answerOf` is asked about names that a version does not steer. Afterwards all of them count as
  // answered, so only names that are still steered can lose addresses.
  const losses = findLostAddresses(
    { state: before!, answerOf: hadRecords },
    { state: after!, answerOf: () => true },
    readPresentHealth(core),
  );
  return losses.map(({ text }) => text);
}

/**
 * Reviews the zones whose steered names change. The states have only zones with steered names, so a
 * zone that one of them lacks is taken from the files.
 */
export function listZoneHarms(
  files: View,
  states: Checked["states"],
  apexes: readonly string[],
  served: ServedNames,
  desired: DesiredState,
): string[] {
  const [oldZones, newZones] = states.map((state) =>
    apexes
      .toSorted()
      .flatMap((apex) => findZoneByApex(state, apex) ?? findZoneByApex(files.state, apex) ?? []),
  );
  return reviewZones({ zones: oldZones! }, { removed: [], put: newZones! }, served, desired);
}

/**
 * Lists the names that lose addresses because their steering is removed, or because it replaces a
 * CNAME, ALIAS or wildcard. These count as ordinary harms. The change is not served yet, so both
 * versions are described with the records of the present table (`served`). `endOf` follows the
 * CNAME and ALIAS records of a name to the end of their chain. `replacesRecords` means that the
 * change deletes the records that conflict with its steered names.
 */
export function listIndirectLosses(
  core: CoreView,
  [oldState, newState]: Checked["states"],
  served: ServedNames,
  replacesRecords: boolean,
): string[] {
  // Whether the change deletes the name's CNAME or ALIAS. An ALIAS is deleted only if addresses are
  // steered in its place.
  const isReplaced = (owner: string): boolean => {
    const records = (replacesRecords && served.recordTypes(owner)) || [];
    if (!records.includes(Type.ALIAS)) return records.includes(Type.CNAME);
    return listSteeredTypesAt(findEnclosingZone(newState, owner), owner).some(givesAddress);
  };
  // Returns the steered names of a zone after the change. The states have only zones with steered
  // names, so a zone that is in the old state alone has none left. Undefined keeps those of the
  // table.
  const findNewSteering = (apex: string) =>
    findZoneByApex(newState, apex) ?? (findZoneByApex(oldState, apex) && { steered: [] });

  // If the chain of a name leads to an unknown end, as in a foreign zone, the name may have had no
  // address anyway. Its types are given as null (unknown), so that no loss is reported.
  const before = {
    state: oldState,
    recordTypes: (owner: string) =>
      "unknown" in served.endOf(owner) ? null : served.recordTypes(owner),
    endOf: served.endOf,
  };
  // The chain of a replaced name ends at once, without records. Other chains are followed through
  // the new steered names.
  const after = {
    state: newState,
    recordTypes: served.recordTypes,
    endOf: (owner: string) =>
      isReplaced(owner) ? { types: [] } : served.endOf(owner, findNewSteering),
  };
  return reviewAddresses(before, after, readPresentHealth(core), Date.now());
}
