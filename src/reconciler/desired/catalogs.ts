// SPDX-License-Identifier: Apache-2.0
/**
 * Consumes catalog zones (RFC 9432): adds the member zones that they list to the zones of the
 * configuration.
 *
 * A catalog is loaded, checked and published like any other zone, and is read from the table here.
 * Its members are secondary zones, with the settings (template) that the catalog has for their
 * group. They are added to a copy of the configuration each time it is passed on, so a reload of
 * the settings also applies to them.
 *
 * A member has to be "reset" (§5.6) when it must start afresh, for example because its label in the
 * catalog has changed. It is left out of the configuration until it has left the table. Then it is
 * added again, and the rest of the server sees a new zone, which is transferred at once.
 *
 * Invariants
 *   G1  A catalog that is broken, expired or without data keeps the members of its last good
 *       version (§5.1), also after a restart (catalog-file.ts).
 *   G2  A catalog never changes a zone of the configuration, or one that was made by API.
 *   G3  The data of a member is removed when no catalog has it any more, and before another catalog
 *       gets it (§5.3, §5.4). The new state is written afterwards, so that a crash repeats the
 *       removal.
 *   G4  A start does not return to older members. If the saved table has an older version of a
 *       catalog than the saved state, that version is ignored.
 *   G5  A version that would remove most zones of the server removes none until an operator
 *       confirms it (src/reconciler/core/removals.ts, RFC 9432 §6). Its other changes apply.
 */

import { reasonOf } from "../../base/common/reason.ts";
import { createFilter, withChanges } from "../../base/common/sorted-list.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import type { Clash } from "../../serving/transfer/catalog.ts";
import { apexOf, diffZones } from "../../steering/resource/changes.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { readCatalogs, writeCatalogs } from "./catalog-file.ts";
import {
  addMemberZones,
  assignMembers,
  byZone,
  type CatalogMembership,
  deleteSavedCopies,
  findMembership,
  findMemberTemplate,
  restoreResetMembers,
  warnOfMissingSettings,
} from "./catalog-members.ts";
import {
  type CatalogState,
  createWarner,
  findCatalogTemplates,
  type MemberCounts,
} from "./catalog-state.ts";
import { readNewVersions } from "./catalog-versions.ts";

export interface Catalogs {
  /**
   * Reads the catalogs of `state` from the served table, whose root is at the offset `root` in
   * `views`. Returns true if the result of `extend` has changed.
   */
  check(state: DesiredState, views: TableViews, root: number): boolean;
  /**
   * Returns `state` with the member zones added. For a state that `check` has not seen, it adds the
   * current members that would remain members.
   */
  extend(state: DesiredState): DesiredState;
  /**
   * Called when the result of `extend` is in force. Deletes the saved copies of removed and reset
   * members, and returns their paths.
   */
  handedOn(): readonly string[];
  /**
   * Makes the next check read the held versions again. With `isConfirmed` it removes the members
   * that they no longer list (G5).
   */
  retryHeld(isConfirmed: boolean): void;
  /** The apexes of the catalogs. */
  apexes(): readonly string[];
  /** The catalogs of which no check has seen a version yet. */
  listUnread(): readonly string[];
  /** Null for a zone that is no member. */
  memberOf(apex: string): CatalogMembership | null;
  /** Null for a zone that is no catalog. */
  statusOf(apex: string): CatalogStatus | null;
  /** For the status of the server: one line if any catalog is invalid, or waits for an operator. */
  warnings(): readonly string[];
}

export interface CatalogStatus extends MemberCounts {
  /** The reason why the served version of the catalog is not fully applied. Null if it is. */
  readonly broken: string | null;
  /** The zones that this catalog lists, but that belong to another catalog or to the configuration. */
  readonly clashes: readonly Clash[];
}

export function createCatalogs(
  folders: CatalogState["folders"],
  log: CatalogState["log"],
): Catalogs {
  const { lists, memberships } = readCatalogs(folders.state, log);
  const tracker: CatalogState = {
    folders,
    log,
    warnOnce: createWarner(log),
    lists: new Map(lists),
    seen: new Map(),
    memberships,
    owned: byZone(memberships),
    clashes: [],
    leaving: new Map(),
    copiesToDelete: new Set(),
    given: null,
    apexes: [],
    zones: null,
    extended: null,
    counts: new Map(),
    unsaved: false,
    failure: null,
    retries: new Map(),
  };
  const catalogsIn = createFilter<Zone>(apexOf, ({ transfer }) => Boolean(transfer.catalog));
  return {
    check(desired, views, root) {
      const hasOtherZones = desired.zones !== tracker.given?.zones;
      const hasRelatedChanges = hasOtherZones && !applyUnrelatedChanges(tracker, desired);
      if (hasRelatedChanges) tracker.apexes = [...catalogsIn(desired.zones).keys()].sort();
      tracker.given = desired;

      const hasNewLists = readNewVersions(tracker, views, root);
      // This runs after each publication, and most of those concern no catalog.
      const hasNewInput = hasNewLists || hasRelatedChanges;
      const hasCatalogs = tracker.lists.size > 0 || tracker.memberships.length > 0;
      const hasOtherMembers = hasNewInput && hasCatalogs ? assignMembers(tracker) : false;

      const hasRestoredMembers = restoreResetMembers(tracker, views, root);
      if (hasNewInput || hasRestoredMembers) {
        tracker.zones = null;
        tracker.counts.clear();
      }
      if (hasNewInput) warnOfMissingSettings(tracker);

      saveIfChanged(tracker);
      return hasOtherMembers || hasRestoredMembers;
    },
    listUnread: () => tracker.apexes.filter((apex) => !tracker.seen.has(apex)),
    extend(desired) {
      if (tracker.memberships.length === 0) return desired;
      // Only the zones of the last check have a cached result.
      if (desired.zones !== tracker.given?.zones)
        return { ...desired, zones: addMemberZones(tracker, desired) };

      tracker.zones ??= addMemberZones(tracker, desired);
      if (tracker.extended?.from !== desired || tracker.extended.state.zones !== tracker.zones) {
        tracker.extended = { from: desired, state: { ...desired, zones: tracker.zones } };
      }
      return tracker.extended.state;
    },
    handedOn() {
      for (const zone of tracker.leaving.keys()) tracker.leaving.set(zone, "unconfigured");
      const files = deleteSavedCopies(tracker);
      saveIfChanged(tracker);
      return files;
    },
    retryHeld(isConfirmed) {
      for (const [apex, { isHeld }] of tracker.seen)
        if (isHeld === true) tracker.retries.set(apex, { isConfirmed });
    },
    apexes: () => tracker.apexes,
    memberOf: (apex) => findMembership(tracker, apex),
    statusOf: (apex) => getCatalogStatus(tracker, apex),
    warnings: () => listWarnings(tracker),
  };
}

/**
 * Applies changed zones without a pass over all zones, and returns true, if none of them is a
 * catalog or is listed by one. This keeps it cheap to create zones by API beside a large catalog.
 */
function applyUnrelatedChanges(tracker: CatalogState, desired: DesiredState): boolean {
  if (tracker.given === null) return false;
  const changes = diffZones(tracker.given, desired);

  const clashingZones = new Set(tracker.clashes.map(({ zone }) => zone));
  const isRelated = (apex: string): boolean =>
    tracker.owned.has(apex) || clashingZones.has(apex) || tracker.apexes.includes(apex);
  if (changes.removed.some(isRelated)) return false;
  if (changes.put.some(({ apex, transfer }) => transfer.catalog || isRelated(apex))) return false;

  if (tracker.zones !== null) tracker.zones = withChanges(tracker.zones, changes, apexOf);
  return true;
}

function listWarnings({ seen }: CatalogState): readonly string[] {
  const count = [...seen.values()].filter(({ broken }) => broken !== null).length;
  return count === 0
    ? []
    : [`catalogs whose latest version is not fully applied: ${count}; see azimuth zones`];
}

function getCatalogStatus(tracker: CatalogState, apex: string): CatalogStatus | null {
  if (findCatalogTemplates(tracker.given, apex) === null) return null;
  return {
    ...(tracker.counts.get(apex) ?? countMembers(tracker, apex)),
    broken: tracker.seen.get(apex)?.broken ?? null,
    clashes: tracker.clashes.filter(({ catalog }) => catalog === apex),
  };
}

function countMembers(tracker: CatalogState, apex: string) {
  const members = tracker.memberships.filter(({ catalog }) => catalog === apex);
  const withoutPrimaries = members.filter(
    ({ zone }) => findMemberTemplate(tracker, zone) === null,
  ).length;
  const counts = { members: members.length, withoutPrimaries };
  tracker.counts.set(apex, counts);
  return counts;
}

function saveIfChanged(tracker: CatalogState): void {
  const { lists, memberships, folders, log } = tracker;
  // The state is written only after the data of former members is gone (G3).
  if (!tracker.unsaved || tracker.leaving.size + tracker.copiesToDelete.size > 0) return;
  try {
    writeCatalogs(folders.state, { lists, memberships });
    tracker.unsaved = false;
    tracker.failure = null;
  } catch (error) {
    const reason = reasonOf(error);
    if (reason !== tracker.failure)
      log.error({ reason }, "the members of catalogs could not be saved");
    tracker.failure = reason;
  }
}
