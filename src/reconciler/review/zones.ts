// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the harms of a change to the list of zones, to their settings or to their steered names:
 * zones that are no longer served, names that another zone hides, clients and secondaries that are
 * locked out, and signatures that stop validating. Each harm is a line of warning for the operator.
 */

import { listText } from "../../base/common/list-text.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { apexOf, findZoneByApex } from "../../steering/resource/changes.ts";
import { isPrimary, isSecondary } from "../../steering/resource/roles.ts";
import { diffSteeredNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { createHiddenNames, type IsZone } from "./hidden-names.ts";
import type { ServedNames } from "./served-names.ts";
import { findSettingHarms, NAMED_MAX } from "./zone-settings.ts";

/** The search for hidden names stops after so many lines, since each search reads all names of the parent zone. */
const HIDING_MAX = 20;
/**
 * Returns the harms of removing some zones and of adding or replacing others (`put`), which may
 * include unchanged zones. `all` has all zones before the change, for when `before` has only some.
 */
export function reviewZones(
  before: Pick<DesiredState, "zones">,
  { removed, put }: ListChanges<Zone>,
  served: ServedNames,
  all = before,
): string[] {
  const removedApexes = new Set(removed);
  const putApexes = new Set(put.map(apexOf));
  const isZoneAfter: IsZone = (name) =>
    putApexes.has(name) || (!removedApexes.has(name) && findZoneByApex(all, name) !== undefined);

  // A zone hides the names at and below its apex that its parent has. So a new zone may hide old
  // names, and an old child zone may hide newly steered ones.
  const hiding: string[] = [];
  for (const zone of put) {
    if (hiding.length >= HIDING_MAX) break;
    const old = findZoneByApex(before, zone.apex);
    if (!old) hiding.push(...findNamesHiddenBy(zone, served));
    if (zone.steered.length > 0)
      hiding.push(...findHiddenSteering(old, zone, isZoneAfter).slice(0, HIDING_MAX));
  }

  const settingHarms = findSettingHarms(before, put, served);
  return [...warnOfRemovedZones(removed), ...hiding, ...settingHarms];
}

/** For a new zone that is to be signed. Keys that exist, or are yet to be imported, are assumed to match a DS. */
export function warnOfParentsDs(
  { apex, dnssec }: Zone,
  hasKeys: boolean,
  served: ServedNames,
): string[] {
  const needsKey = typeof dnssec === "object" && !dnssec.awaitsImport && !hasKeys;
  if (!needsKey || !served.inSignedParent(apex)?.includes(Type.DS)) return [];
  return [`${apex}: it is not served unless it gets the key of its parent's DS`];
}

/** For secondary zones whose flattened records change. The signer raises the serial of a signed one. */
export function warnOfStaleSecondaries(
  apexes: readonly string[],
  { isSigned }: Pick<ServedNames, "isSigned">,
): string[] {
  const stale = apexes.filter((apex) => !isSigned(apex));
  const harm =
    "secondaries keep the old records of steered names until the primary raises the serial";
  return stale.length === 0 ? [] : [`${listText(stale, NAMED_MAX)}: ${harm}`];
}

export function warnOfRemovedZones(apexes: readonly string[]): string[] {
  if (apexes.length === 0) return [];
  const subject = apexes.length === 1 ? "the zone is" : "these zones are";
  return [`${listText(apexes, NAMED_MAX)}: ${subject} no longer served`];
}

/** For catalogs that are removed, or become ordinary zones. `countMembers` returns undefined if the number is not known. */
export function warnOfRemovedCatalogs(
  before: Pick<DesiredState, "zones">,
  { removed, put }: ListChanges<Zone>,
  countMembers: (apex: string) => number | undefined,
): string[] {
  const ordinary = put.filter(({ transfer }) => !transfer.catalog).map(apexOf);
  const lines: string[] = [];
  for (const apex of [...removed, ...ordinary]) {
    if (!findZoneByApex(before, apex)?.transfer.catalog) continue;
    const members = countMembers(apex);
    if (members === 0) continue;
    const count = members ? `: ${members}` : "";
    lines.push(`${apex}: the zones of this catalog are no longer served${count}`);
  }
  return lines;
}

/** The names of its parent that a new zone hides. */
function findNamesHiddenBy({ apex }: Zone, served: ServedNames): string[] {
  const hidden = served.hiddenBy(apex);
  return hidden === null ? [] : [describeHiddenNames(apex, hidden)];
}

/** The newly steered names of a zone that one of its child zones hides. */
function findHiddenSteering(
  old: Zone | undefined,
  { apex, steered }: Zone,
  isZone: IsZone,
): string[] {
  const hidden = createHiddenNames(apex, isZone);
  for (const [owner, oldSteering] of diffSteeredNames(old?.steered ?? [], steered))
    if (oldSteering === undefined) hidden.addSteered(owner);
  return hidden.harms();
}

export function describeHiddenNames(
  apex: string,
  hidden: NonNullable<ReturnType<ServedNames["hiddenBy"]>>,
): string {
  const names = [...new Set(hidden.sets.map(({ owner }) => nameToText(owner)))].sort();
  return `${listText(names, NAMED_MAX)}: hidden in ${hidden.parent} by the new zone ${apex}`;
}

/** The zones whose records after a change are neither in the table nor in a file. */
export function listZonesWithUnknownRecords(
  before: DesiredState,
  { removed, put }: ListChanges<Zone>,
): Set<string> {
  // A primary has its records in a file. A zone that stays a secondary has them in the table. A new
  // secondary has none yet.
  const isKnown = (zone: Zone): boolean => {
    const old = findZoneByApex(before, zone.apex);
    return isPrimary(zone) || (old !== undefined && isSecondary(old) && isSecondary(zone));
  };
  return new Set([...removed, ...put.filter((zone) => !isKnown(zone)).map(({ apex }) => apex)]);
}
