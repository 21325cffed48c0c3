// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which catalog owns each listed zone, gives the members their settings, and resets or
 * removes them. The invariants and terms are those of catalogs.ts.
 */

import { type SortedList, withChanges } from "../../base/common/sorted-list.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { findZoneHeader } from "../../serving/table/find-zone.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import {
  findCatalogGroup,
  type Membership,
  settleCatalogs,
} from "../../serving/transfer/catalog.ts";
import { removeSavedZones } from "../../state/store/saved-zones.ts";
import { apexOf, findZoneByApex } from "../../steering/resource/changes.ts";
import { buildSavedZonePath } from "../../steering/resource/saved-path.ts";
import { pickDnssec } from "../../steering/resource/signing.ts";
import type { DesiredState, MemberTemplate, Zone } from "../../steering/resource/types.ts";
import { type CatalogState, findCatalogTemplates, NAMED_MAX } from "./catalog-state.ts";

/** Which catalog a zone came from. */
export interface CatalogMembership {
  readonly catalog: string;
  /** Values of its property `group`. */
  readonly groups: readonly string[];
  /** The group whose settings the zone has. Null if it has the default settings for all members. */
  readonly group: string | null;
}

/** Decides which catalog owns each listed zone. Returns true if the members have changed. */
export function assignMembers(tracker: CatalogState): boolean {
  const { log, leaving, copiesToDelete } = tracker;
  const members = new Map([...tracker.lists].map(([apex, list]) => [apex, list.members]));
  const configured = new Set(Array.from(tracker.given?.zones ?? [], apexOf));
  const settled = settleCatalogs(members, configured, tracker.memberships);
  const { memberships, clashes, reset, removed } = settled;
  const changed = !areMembershipsEqual(memberships, tracker.memberships);

  tracker.clashes = clashes;
  tracker.memberships = memberships;
  tracker.owned = byZone(memberships);
  tracker.unsaved = true;

  // A reset member is "configured" until a configuration without it is in force. Only then can its reset end.
  for (const zone of reset) leaving.set(zone, "configured");
  for (const zone of removed) leaving.delete(zone);
  for (const zone of [...reset, ...removed]) copiesToDelete.add(zone);

  const clashWarning =
    "catalogs list zones that already belong to another catalog or the configuration";
  tracker.warnOnce("clashes", clashes, clashWarning);
  if (changed) log.info({ members: memberships.length }, "the members of catalogs have changed");
  if (reset.length > 0) {
    log.info({ zones: reset.slice(0, NAMED_MAX) }, "members were reset and are fetched again");
  }
  return changed || reset.length > 0;
}

/** Ends the reset of members that have left the table, so that they are added again. True if there are any. */
export function restoreResetMembers(
  { leaving }: CatalogState,
  views: TableViews,
  root: number,
): boolean {
  let hasRestored = false;
  for (const [zone, stage] of leaving) {
    if (stage === "configured") continue;
    const isInTable = findZoneHeader(views, root, nameFromText(zone)!) !== 0;
    if (isInTable) continue;
    leaving.delete(zone);
    hasRestored = true;
  }
  return hasRestored;
}

export function findMembership(
  tracker: CatalogState,
  apex: string,
  desired = tracker.given,
): CatalogMembership | null {
  const member = tracker.owned.get(apex);
  if (member === undefined) return null;
  const { catalog, groups } = member;
  const configuredGroups =
    findCatalogTemplates(desired, catalog)?.groups.map(({ group }) => group) ?? [];
  return { catalog, groups, group: findCatalogGroup(groups, configuredGroups) };
}

/** Returns the settings for a member, or null if they have no primaries. */
export function findMemberTemplate(
  tracker: CatalogState,
  apex: string,
  desired = tracker.given,
): MemberTemplate | null {
  const { catalog, group } = findMembership(tracker, apex, desired)!;
  const templates = findCatalogTemplates(desired, catalog);
  const groupTemplate = templates?.groups.find((entry) => entry.group === group)?.template;
  const template = groupTemplate ?? templates?.members;
  return template === undefined || template.transfer.primaries.length === 0 ? null : template;
}

export function addMemberZones(tracker: CatalogState, desired: DesiredState): SortedList<Zone> {
  const members: Zone[] = [];
  for (const { zone: apex } of tracker.memberships) {
    const zone = findZoneByApex(desired, apex) ? null : createMemberZone(tracker, apex, desired);
    if (zone !== null) members.push(zone);
  }
  return withChanges(desired.zones, { removed: [], put: members }, apexOf);
}

/** Returns the zone of a member, or null while it is being reset or has no template. */
function createMemberZone(tracker: CatalogState, apex: string, desired: DesiredState): Zone | null {
  const template = tracker.leaving.has(apex) ? null : findMemberTemplate(tracker, apex, desired);
  if (template === null) return null;
  const { transfer, strict } = template;
  const file = buildSavedZonePath(tracker.folders.zones, apex);
  return { apex, file, steered: [], transfer, strict, ...pickDnssec(template) };
}

export function warnOfMissingSettings(tracker: CatalogState): void {
  const members = tracker.memberships.map(({ zone }) => ({
    zone,
    ...findMembership(tracker, zone)!,
  }));
  const inUnknownGroups = members.filter(
    ({ groups, group }) => groups.length > 0 && group === null,
  );
  tracker.warnOnce(
    "groups",
    inUnknownGroups,
    "members are in groups without settings of their own; the settings for all members are used",
  );

  const withoutPrimaries = members.filter(({ zone }) => findMemberTemplate(tracker, zone) === null);
  tracker.warnOnce("members", withoutPrimaries, "members have no primaries and cannot be fetched");
}

/** Deletes the saved copies of former members, unless another zone uses the file, and returns their paths (G3). */
export function deleteSavedCopies({
  given,
  zones,
  copiesToDelete,
  folders,
}: CatalogState): string[] {
  if (copiesToDelete.size === 0) return [];
  const inUse = new Set(Array.from(zones ?? given?.zones ?? [], ({ file }) => file));
  const files = [...copiesToDelete].map((zone) => buildSavedZonePath(folders.zones, zone));
  const unused = files.filter((file) => !inUse.has(file));
  removeSavedZones(unused);
  copiesToDelete.clear();
  return unused;
}

export function byZone(memberships: readonly Membership[]): ReadonlyMap<string, Membership> {
  return new Map(memberships.map((membership) => [membership.zone, membership]));
}

/**
 * Whether the same zones are served in the same way. Labels are ignored, since a changed label is
 * reported as a reset.
 */
function areMembershipsEqual(a: readonly Membership[], b: readonly Membership[]): boolean {
  const key = ({ zone, catalog, groups }: Membership): string =>
    JSON.stringify([zone, catalog, groups]);
  return a.length === b.length && a.every((membership, i) => key(membership) === key(b[i]!));
}
