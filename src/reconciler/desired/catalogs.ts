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

import { sameOctets } from "../../base/common/octets.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { createFilter, type SortedList, withChanges } from "../../base/common/sorted-list.ts";
import { estimateCatalog, estimateZones } from "../../base/system/budget/estimates.ts";
import { explainShortage } from "../../base/system/budget/room.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { findZoneHeader } from "../../serving/table/find-zone.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { type ZoneHeader } from "../../serving/table/table-image.ts";
import { readZoneRRsets, sourceZone } from "../../serving/table/zone-records.ts";
import {
  type CatalogMember,
  type Clash,
  findCatalogGroup,
  type Membership,
  readCatalog,
  settleCatalogs,
} from "../../serving/transfer/catalog.ts";
import { removeSavedZone } from "../../state/files/saved-zone.ts";
import { apexOf, diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import { buildSavedZonePath } from "../../steering/resource/decode/decode-zones.ts";
import { pickDnssec } from "../../steering/resource/signing.ts";
import type {
  CatalogTemplates,
  DesiredState,
  MemberTemplate,
  Zone,
} from "../../steering/resource/types.ts";
import { countGuarded, describeMassRemoval } from "../core/removals.ts";
import { type CatalogList, readCatalogs, writeCatalogs } from "./catalog-file.ts";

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
   * Confirms a mass removal (G5): the next check removes the members that the current versions no
   * longer list.
   */
  confirm(): void;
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

/** Which catalog a zone came from. */
export interface CatalogMembership {
  readonly catalog: string;
  /** Values of its property `group`. */
  readonly groups: readonly string[];
  /** The group whose settings the zone has. Null if it has the default settings for all members. */
  readonly group: string | null;
}

export interface CatalogStatus {
  /** The number of zones that the catalog owns, and how many of them have no known primaries. */
  readonly members: number;
  readonly withoutPrimaries: number;
  /** The reason why the served version of the catalog is not fully applied. Null if it is. */
  readonly broken: string | null;
  /**
   * The zones that this catalog lists, but that belong to another catalog or to the configuration.
   */
  readonly clashes: readonly Clash[];
}

/** The most names that one log line lists. */
const NAMED_MAX = 20;

/** The version of a catalog that was read last. */
interface Seen {
  readonly serial: number;
  /** The digests of its compiled parts, which show a change of records under the same serial. */
  readonly digests: Uint8Array;
  /** Why the version is not fully applied; null if it is. */
  readonly broken: string | null;
  /**
   * The version waits for an operator: it would remove most zones (G5), or its new members do not
   * fit into memory.
   */
  readonly isHeld?: boolean;
}

/** What is known of all catalogs and their members. */
interface CatalogState {
  readonly folders: { readonly state: string; readonly zones: string };
  readonly log: Pick<Log, "warn" | "info" | "error">;
  readonly warnOnce: ReturnType<typeof createWarner>;
  /** The members of each catalog's last good version. */
  readonly lists: Map<string, CatalogList>;
  /** The version of each catalog that was read last, good or not. */
  readonly seen: Map<string, Seen>;
  /** Each member zone, with the catalog that owns it. */
  memberships: readonly Membership[];
  /** The same memberships, by zone. */
  owned: ReadonlyMap<string, Membership>;
  /** Listed zones that belong to another catalog or to the configuration. */
  clashes: readonly Clash[];
  /**
   * The members that are being reset. The value turns true once a configuration without the member
   * is in force.
   */
  readonly leaving: Map<string, boolean>;
  /** The zones whose saved copies are to be deleted. */
  readonly forgotten: Set<string>;
  /** The desired state that the last check was given, without members. */
  given: DesiredState | null;
  /** The apexes of the catalogs among the zones of `given`. */
  apexes: readonly string[];
  /** The zones of `given` and the members. Null if the list has to be made again. */
  zones: SortedList<Zone> | null;
  /** The last result of `extend`. It is kept because callers compare states by identity. */
  extended: { readonly from: DesiredState; readonly state: DesiredState } | null;
  /** The cached counts by catalog. They are cleared together with `zones`. */
  readonly counts: Map<string, Pick<CatalogStatus, "members" | "withoutPrimaries">>;
  /** The lists or memberships have changed since they were written to disk. */
  unsaved: boolean;
  /** Why the last write failed. It is tried again at each check, and logged once. */
  failure: string | null;
  /** The catalogs for which an operator has confirmed a mass removal (G5), until the next check. */
  readonly confirmed: Set<string>;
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
    forgotten: new Set(),
    given: null,
    apexes: [],
    zones: null,
    extended: null,
    counts: new Map(),
    unsaved: false,
    failure: null,
    confirmed: new Set(),
  };
  const catalogsIn = createFilter<Zone>(apexOf, ({ transfer }) => Boolean(transfer.catalog));
  return {
    check(desired, views, root) {
      // `applyUnrelatedChanges` applies changes of zones that concern no catalog, and returns true
      // for them. Any other change of the zones needs the full work below.
      const hasRelatedChanges =
        desired.zones !== tracker.given?.zones && !applyUnrelatedChanges(tracker, desired);
      if (hasRelatedChanges) tracker.apexes = [...catalogsIn(desired.zones).keys()].sort();
      tracker.given = desired;

      const hasNewLists = readNewVersions(tracker, views, root);
      // This runs after each publication, and most of those concern no catalog.
      const mayChange =
        (hasNewLists || hasRelatedChanges) && tracker.lists.size + tracker.memberships.length > 0;
      const hasOtherMembers = mayChange ? assignMembers(tracker) : false;

      const hasRestoredMembers = restoreResetMembers(tracker, views, root);
      if (hasNewLists || hasRelatedChanges || hasRestoredMembers) {
        tracker.zones = null;
        tracker.counts.clear();
      }
      if (hasNewLists || hasRelatedChanges) warnOfMissingSettings(tracker);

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
      for (const zone of tracker.leaving.keys()) tracker.leaving.set(zone, true);
      const files = deleteSavedCopies(tracker);
      saveIfChanged(tracker);
      return files;
    },
    confirm() {
      for (const [apex, { isHeld }] of tracker.seen)
        if (isHeld === true) tracker.confirmed.add(apex);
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

  tracker.zones &&= withChanges(tracker.zones, changes, apexOf);
  return true;
}

function listWarnings({ seen }: CatalogState): readonly string[] {
  const count = [...seen.values()].filter(({ broken }) => broken !== null).length;
  return count === 0
    ? []
    : [`catalogs whose latest version is not fully applied: ${count}; see azimuth zones`];
}

/**
 * Forgets removed catalogs, and reads those with a new version. Returns true if any member list has
 * changed.
 */
function readNewVersions(tracker: CatalogState, views: TableViews, root: number): boolean {
  let isNew = false;
  for (const apex of new Set([...tracker.lists.keys(), ...tracker.seen.keys()])) {
    if (findCatalogTemplates(tracker.given, apex) !== null) continue;
    tracker.seen.delete(apex);
    isNew = tracker.lists.delete(apex) || isNew;
  }

  for (const apex of tracker.apexes) isNew = readCatalogIfNew(tracker, apex, views, root) || isNew;
  return isNew;
}

/**
 * Reads the catalog if the table has a new version of it. Returns true if its member list was
 * replaced.
 */
function readCatalogIfNew(
  tracker: CatalogState,
  apex: string,
  views: TableViews,
  root: number,
): boolean {
  const { lists, seen, log } = tracker;
  const name = nameFromText(apex)!;
  const header = sourceZone(views, root, name);
  // A catalog without data keeps its last good members (G1).
  if (header === null) return false;

  const { serial, shardDigests } = header;
  const before = seen.get(apex);
  const isSeen = before?.serial === serial && sameOctets(before.digests, shardDigests);
  // An operator's confirmation is used up here. It holds only for the version that was held, and
  // makes that version be read again.
  const isConfirmed = tracker.confirmed.delete(apex) && isSeen;
  if (isSeen && !isConfirmed) return false;

  const version = { serial, digests: shardDigests.slice() };
  const lastGood = lists.get(apex);
  // After a start, a version that is older than the saved state is ignored (G4).
  if (before === undefined && lastGood !== undefined && serialNewer(lastGood.serial, serial)) {
    seen.set(apex, { ...version, broken: null });
    return false;
  }

  const catalog = readWithinMemory(views, header, lastGood);
  if ("broken" in catalog) {
    // A version whose members do not fit into memory (`isShort`) is held, so that an operator's
    // reload reads it again.
    seen.set(apex, { ...version, broken: catalog.broken, isHeld: "isShort" in catalog });
    const text = "catalog cannot be used; its members stay as they were";
    log.warn({ zone: apex, serial, reason: catalog.broken }, text);
    return false;
  }

  // Members are kept if their removal would take most zones and is not confirmed (G5).
  const droppedMembers = listDroppedMembers(tracker, apex, catalog.members);
  // `total` is the number of zones that the removal is measured against.
  const total =
    droppedMembers.length === 0 ? 0 : countGuarded(tracker.given!) + tracker.memberships.length;
  const holdReason = isConfirmed
    ? null
    : describeMassRemoval(
        droppedMembers.map(({ zone }) => zone),
        total,
      );

  seen.set(apex, { ...version, broken: holdReason, isHeld: holdReason !== null });
  lists.set(apex, {
    serial,
    members: [...catalog.members, ...(holdReason === null ? [] : droppedMembers)],
  });
  if (holdReason !== null) {
    const fields = { zone: apex, serial, code: "CONFIG_ZONES_REMOVED", reason: holdReason };
    log.warn(fields, "catalog would remove most zones; they stay in service");
  }
  return true;
}

/** A version whose new members do not fit counts as broken. An operator's reload reads it again. */
function readWithinMemory(
  views: TableViews,
  header: ZoneHeader,
  lastGood: CatalogList | undefined,
) {
  const refuse = (shortage: string) => ({
    broken: `to serve its members, ${shortage}`,
    isShort: true,
  });
  const readShortage = explainShortage(estimateCatalog(header.ownerCount));
  if (readShortage !== null) return refuse(readShortage);

  const catalog = readCatalog(header.apex.slice(), readZoneRRsets(views, header));
  if ("broken" in catalog) return catalog;

  const shortage = explainShortage(
    estimateZones(catalog.members.length - (lastGood?.members.length ?? 0)),
  );
  return shortage === null ? catalog : refuse(shortage);
}

/** Members of a catalog that neither its new version, nor another catalog, nor the configuration has. */
function listDroppedMembers(
  { lists, owned, given }: CatalogState,
  apex: string,
  members: readonly CatalogMember[],
): readonly CatalogMember[] {
  const others = [...lists].flatMap(([catalog, list]) => (catalog === apex ? [] : list.members));
  const listed = new Set([...members, ...others].map(({ zone }) => zone));
  return (lists.get(apex)?.members ?? []).filter(
    ({ zone }) => !listed.has(zone) && owned.has(zone) && !(given && findZoneByApex(given, zone)),
  );
}

/** Decides which catalog owns each listed zone. Returns true if the members have changed. */
function assignMembers(tracker: CatalogState): boolean {
  const { log, leaving, forgotten } = tracker;
  const members = new Map([...tracker.lists].map(([apex, list]) => [apex, list.members]));
  const configured = new Set(Array.from(tracker.given?.zones ?? [], apexOf));
  const settled = settleCatalogs(members, configured, tracker.memberships);
  const { memberships, clashes, reset, removed } = settled;
  const changed = !areMembershipsEqual(memberships, tracker.memberships);

  tracker.clashes = clashes;
  tracker.memberships = memberships;
  tracker.owned = byZone(memberships);
  tracker.unsaved = true;

  // A member that is reset has to leave the table first. `handedOn` turns the `false` into true.
  // The saved copies of reset and removed members are deleted there too.
  for (const zone of reset) leaving.set(zone, false);
  for (const zone of removed) leaving.delete(zone);
  for (const zone of [...reset, ...removed]) forgotten.add(zone);

  const clashWarning =
    "catalogs list zones that already belong to another catalog or the configuration";
  tracker.warnOnce("clashes", clashes, clashWarning);
  if (changed) log.info({ members: memberships.length }, "the members of catalogs have changed");
  if (reset.length > 0) {
    log.info({ zones: reset.slice(0, NAMED_MAX) }, "members were reset and are fetched again");
  }
  return changed || reset.length > 0;
}

/**
 * Ends the reset of members that have left the table, so that they are added again. Returns true if
 * there are any.
 */
function restoreResetMembers({ leaving }: CatalogState, views: TableViews, root: number): boolean {
  let hasRestored = false;
  for (const [zone, isOutOfConfiguration] of leaving) {
    // A header offset of 0 means that the zone has left the table.
    if (!isOutOfConfiguration || findZoneHeader(views, root, nameFromText(zone)!) !== 0) continue;
    leaving.delete(zone);
    hasRestored = true;
  }
  return hasRestored;
}

/** Null for a zone that is no catalog. */
function findCatalogTemplates(
  desired: DesiredState | null,
  catalog: string,
): CatalogTemplates | null {
  return (desired && findZoneByApex(desired, catalog)?.transfer.catalog) ?? null;
}

function findMembership(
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
function findMemberTemplate(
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

function addMemberZones(tracker: CatalogState, desired: DesiredState): SortedList<Zone> {
  const members = tracker.memberships.flatMap(({ zone }) =>
    findZoneByApex(desired, zone) ? [] : (createMemberZone(tracker, zone, desired) ?? []),
  );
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

function warnOfMissingSettings(tracker: CatalogState): void {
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

/**
 * Deletes the saved copies of former members, unless another zone uses the file, and returns their
 * paths (G3).
 */
function deleteSavedCopies({ given, zones, forgotten, folders }: CatalogState): string[] {
  if (forgotten.size === 0) return [];
  const inUse = new Set(Array.from(zones ?? given?.zones ?? [], ({ file }) => file));
  const files = [...forgotten].map((zone) => buildSavedZonePath(folders.zones, zone));
  const unused = files.filter((file) => !inUse.has(file));
  for (const file of unused) removeSavedZone(file);
  forgotten.clear();
  return unused;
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
  if (!tracker.unsaved || tracker.leaving.size + tracker.forgotten.size > 0) return;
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

function byZone(memberships: readonly Membership[]): ReadonlyMap<string, Membership> {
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

/**
 * Returns a function that logs a warning about a list, unless the list is empty or the same as last
 * time.
 */
function createWarner(log: Pick<Log, "warn">) {
  const logged = new Map<string, string>();
  return (kind: string, list: readonly unknown[], text: string): void => {
    const serialized = JSON.stringify(list);
    if (serialized === (logged.get(kind) ?? "[]")) return;
    logged.set(kind, serialized);
    if (list.length === 0) return;
    log.warn({ count: list.length, [kind]: list.slice(0, NAMED_MAX) }, text);
  };
}
