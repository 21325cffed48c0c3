// SPDX-License-Identifier: Apache-2.0
/**
 * Catalog zones (RFC 9432): serves the zones that they list beside those of the configuration.
 *
 * A catalog is loaded, checked and published like any other zone, and read from the table here. Its
 * members are secondary zones with the settings that the catalog has for their group. They are
 * added to the configuration each time it is passed on and never change it, so a reload of the
 * settings reaches them.
 *
 * A member that has to be reset (§5.6) is left out of the configuration until the table has nothing
 * of it. Then it is added again, and all others see a new zone, which is transferred at once.
 *
 * Invariants
 *   G1  A catalog that is broken, expired or without data keeps the members of its last good
 *       version (§5.1), also after a restart (io/catalog-file.ts).
 *   G2  A catalog never changes a zone of the configuration, or one that was made by API.
 *   G3  The data of a member is removed when no catalog has it any more, and before another catalog
 *       gets it (§5.3, §5.4). The new state is written afterwards, so that a crash repeats the
 *       removal.
 *   G4  A start does not go back: if the saved table is older than the remembered state of a
 *       catalog, the table does not decide about its members.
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
import { sourceZone, zoneRRsets } from "../../serving/table/zone-records.ts";
import {
  type CatalogMember,
  type Clash,
  groupOf,
  type Membership,
  readCatalog,
  settleCatalogs,
} from "../../serving/transfer/catalog.ts";
import { removeSavedZone } from "../../state/files/saved-zone.ts";
import { apexOf, zoneAt, zoneChanges } from "../../steering/resource/changes.ts";
import { savedFile } from "../../steering/resource/decode/decode-zones.ts";
import { dnssecOf } from "../../steering/resource/signing.ts";
import type {
  CatalogTemplates,
  DesiredState,
  MemberTemplate,
  Zone,
} from "../../steering/resource/types.ts";
import { countGuarded, massRemoval } from "../core/removals.ts";
import { type CatalogList, readCatalogs, writeCatalogs } from "./catalog-file.ts";

export interface Catalogs {
  /** Reads the catalogs of `state` in the table of `root`; true if extend() gives something else now. */
  check(state: DesiredState, views: TableViews, root: number): boolean;
  /**
   * `state` and the members on top of it. Of a state that no check has seen, those that are members
   * now and would be so then.
   */
  extend(state: DesiredState): DesiredState;
  /** What extend() gave is in force. Removes what was kept of others, and gives those files. */
  handedOn(): readonly string[];
  /** G5: the next check removes the members that the present versions no longer list. */
  confirm(): void;
  /** Of the catalogs. */
  apexes(): readonly string[];
  /** The catalogs of which no check has seen a version yet. */
  listUnread(): readonly string[];
  /** Null for a zone that is no member. */
  memberOf(apex: string): CatalogMembership | null;
  /** Null for a zone that is no catalog. */
  statusOf(apex: string): CatalogStatus | null;
  /** For the status of the server: a catalog that is invalid or held (G5) waits for an operator. */
  warnings(): readonly string[];
}

/** Which catalog a zone came from. */
export interface CatalogMembership {
  readonly catalog: string;
  /** Values of its property `group`. */
  readonly groups: readonly string[];
  /** The one whose settings it has; null for those of all members. */
  readonly group: string | null;
}

export interface CatalogStatus {
  /** Zones that are its own, and those of them without known primaries. */
  readonly members: number;
  readonly withoutPrimaries: number;
  /** Why the version in force is none; null for a good one. */
  readonly broken: string | null;
  readonly clashes: readonly Clash[];
}

/** Names of one kind that a log line has at most. */
const NAMED_MAX = 20;

/** What was read of a catalog's version. */
interface Seen {
  readonly serial: number;
  readonly digests: Uint8Array;
  readonly broken: string | null;
  /** G5: members stay that it does not list. Also set while its new members do not fit into memory. */
  readonly isHeld?: boolean;
}

/** What is known of all catalogs and their members. */
interface CatalogState {
  readonly folders: { readonly state: string; readonly zones: string };
  readonly log: Pick<Log, "warn" | "info" | "error">;
  readonly warnOnce: ReturnType<typeof createWarner>;
  /** What the last good version of each catalog lists. */
  readonly lists: Map<string, CatalogList>;
  readonly seen: Map<string, Seen>;
  memberships: readonly Membership[];
  /** The same by zone. */
  owned: ReadonlyMap<string, Membership>;
  clashes: readonly Clash[];
  /** Members that begin anew, and whether their removal has been announced. */
  readonly leaving: Map<string, boolean>;
  /** Zones whose kept files are to go. */
  readonly forgotten: Set<string>;
  given: DesiredState | null;
  /** Of the catalogs among its zones. */
  apexes: readonly string[];
  /** The zones of `given` and the members. */
  zones: SortedList<Zone> | null;
  /** What extend() gave last: others recognise a state by its identity. */
  extended: { readonly from: DesiredState; readonly state: DesiredState } | null;
  /** By catalog, as long as `zones` holds. */
  readonly counts: Map<string, Pick<CatalogStatus, "members" | "withoutPrimaries">>;
  unsaved: boolean;
  /** Why the last write failed. It is tried again at each check, and logged once. */
  failure: string | null;
  /** G5: catalogs whose present version may remove any members. */
  readonly confirmed: Set<string>;
}

export function createCatalogs(
  folders: CatalogState["folders"],
  log: CatalogState["log"],
): Catalogs {
  const { lists, memberships } = readCatalogs(folders.state, log);
  const s: CatalogState = {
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
    check(given, views, root) {
      const isGiven = given.zones !== s.given?.zones && !takeUnrelated(s, given);
      if (isGiven) s.apexes = [...catalogsIn(given.zones).keys()].sort();
      s.given = given;
      const isNew = readAll(s, views, root);
      // Asked after each publication, and most of them are none of ours.
      const mayChange = (isNew || isGiven) && s.lists.size + s.memberships.length > 0;
      const changed = mayChange ? settle(s) : false;
      const isBack = takeBack(s, views, root);
      if (isNew || isGiven || isBack) {
        s.zones = null;
        s.counts.clear();
      }
      if (isNew || isGiven) warnOfSettings(s);
      save(s);
      return changed || isBack;
    },
    listUnread: () => s.apexes.filter((apex) => !s.seen.has(apex)),
    extend(given) {
      if (s.memberships.length === 0) return given;
      if (given.zones !== s.given?.zones) return { ...given, zones: withMembers(s, given) };
      s.zones ??= withMembers(s, given);
      if (s.extended?.from !== given || s.extended.state.zones !== s.zones) {
        s.extended = { from: given, state: { ...given, zones: s.zones } };
      }
      return s.extended.state;
    },
    handedOn() {
      for (const zone of s.leaving.keys()) s.leaving.set(zone, true);
      const files = forget(s);
      save(s);
      return files;
    },
    confirm() {
      for (const [apex, { isHeld }] of s.seen) if (isHeld === true) s.confirmed.add(apex);
    },
    apexes: () => s.apexes,
    memberOf: (apex) => memberOf(s, apex),
    statusOf: (apex) => statusOf(s, apex),
    warnings: () => warningsOf(s),
  };
}

/**
 * Takes other zones than before without a pass over all, if they are not catalogs and no catalog lists
 * them. So zones can be made by API beside a large catalog.
 */
function takeUnrelated(s: CatalogState, given: DesiredState): boolean {
  if (s.given === null) return false;
  const changes = zoneChanges(s.given, given);
  const listed = new Set(s.clashes.map(({ zone }) => zone));
  const isRelated = (apex: string): boolean =>
    s.owned.has(apex) || listed.has(apex) || s.apexes.includes(apex);
  if (changes.removed.some(isRelated)) return false;
  if (changes.put.some(({ apex, transfer }) => transfer.catalog || isRelated(apex))) return false;
  s.zones &&= withChanges(s.zones, changes, apexOf);
  return true;
}

function warningsOf({ seen }: CatalogState): readonly string[] {
  const count = [...seen.values()].filter(({ broken }) => broken !== null).length;
  return count === 0
    ? []
    : [`catalogs whose latest version is not fully applied: ${count}; see azimuth zones`];
}

/** Reads each catalog whose version is new; true if any list is another one now. */
function readAll(s: CatalogState, views: TableViews, root: number): boolean {
  let isNew = false;
  for (const apex of new Set([...s.lists.keys(), ...s.seen.keys()])) {
    if (templatesOf(s.given, apex) !== null) continue;
    s.seen.delete(apex);
    isNew = s.lists.delete(apex) || isNew;
  }
  for (const apex of s.apexes) isNew = read(s, apex, views, root) || isNew;
  return isNew;
}

/** True if it lists other members now. */
function read(s: CatalogState, apex: string, views: TableViews, root: number): boolean {
  const { lists, seen, log } = s;
  const name = nameFromText(apex)!;
  const header = sourceZone(views, root, name);
  // G1
  if (header === null) return false;
  const { serial, shardDigests } = header;
  const before = seen.get(apex);
  const isSeen = before?.serial === serial && sameOctets(before.digests, shardDigests);
  const isConfirmed = s.confirmed.delete(apex) && isSeen;
  if (isSeen && !isConfirmed) return false;
  const now = { serial, digests: shardDigests.slice() };
  const known = lists.get(apex);
  // G4
  if (before === undefined && known !== undefined && serialNewer(known.serial, serial)) {
    seen.set(apex, { ...now, broken: null });
    return false;
  }
  const catalog = readWithinMemory(views, header, known);
  if ("broken" in catalog) {
    seen.set(apex, { ...now, broken: catalog.broken, isHeld: "isShort" in catalog });
    const text = "catalog cannot be used; its members stay as they were";
    log.warn({ zone: apex, serial, reason: catalog.broken }, text);
    return false;
  }
  // G5
  const gone = droppedMembers(s, apex, catalog.members);
  const total = gone.length === 0 ? 0 : countGuarded(s.given!) + s.memberships.length;
  const reason = isConfirmed
    ? null
    : massRemoval(
        gone.map(({ zone }) => zone),
        total,
      );
  seen.set(apex, { ...now, broken: reason, isHeld: reason !== null });
  lists.set(apex, { serial, members: [...catalog.members, ...(reason === null ? [] : gone)] });
  if (reason !== null) {
    const fields = { zone: apex, serial, code: "CONFIG_ZONES_REMOVED", reason };
    log.warn(fields, "catalog would remove most zones; they stay in service");
  }
  return true;
}

/** A version whose new members do not fit counts as broken. An operator's reload reads it again. */
function readWithinMemory(views: TableViews, header: ZoneHeader, known: CatalogList | undefined) {
  const refuse = (shortage: string) => ({
    broken: `to serve its members, ${shortage}`,
    isShort: true,
  });
  const unreadable = explainShortage(estimateCatalog(header.ownerCount));
  if (unreadable !== null) return refuse(unreadable);

  const catalog = readCatalog(header.apex.slice(), zoneRRsets(views, header));
  if ("broken" in catalog) return catalog;

  const shortage = explainShortage(
    estimateZones(catalog.members.length - (known?.members.length ?? 0)),
  );
  return shortage === null ? catalog : refuse(shortage);
}

/** Members of a catalog that neither its new version, nor another catalog, nor the configuration has. */
function droppedMembers(
  { lists, owned, given }: CatalogState,
  apex: string,
  members: readonly CatalogMember[],
): readonly CatalogMember[] {
  const others = [...lists].flatMap(([catalog, list]) => (catalog === apex ? [] : list.members));
  const listed = new Set([...members, ...others].map(({ zone }) => zone));
  return (lists.get(apex)?.members ?? []).filter(
    ({ zone }) => !listed.has(zone) && owned.has(zone) && !(given && zoneAt(given, zone)),
  );
}

/** Decides whose each listed zone is; true if the members are others than before. */
function settle(s: CatalogState): boolean {
  const { log, leaving, forgotten } = s;
  const members = new Map([...s.lists].map(([apex, list]) => [apex, list.members]));
  const configured = new Set(Array.from(s.given?.zones ?? [], apexOf));
  const settled = settleCatalogs(members, configured, s.memberships);
  const { memberships, clashes, reset, removed } = settled;
  const changed = !isSame(memberships, s.memberships);
  s.clashes = clashes;
  s.memberships = memberships;
  s.owned = byZone(memberships);
  s.unsaved = true;
  for (const zone of reset) leaving.set(zone, false);
  for (const zone of removed) leaving.delete(zone);
  for (const zone of [...reset, ...removed]) forgotten.add(zone);
  const taken = "catalogs list zones that already belong to another catalog or the configuration";
  s.warnOnce("clashes", clashes, taken);
  if (changed) log.info({ members: memberships.length }, "the members of catalogs have changed");
  if (reset.length > 0) {
    log.info({ zones: reset.slice(0, NAMED_MAX) }, "members were reset and are fetched again");
  }
  return changed || reset.length > 0;
}

/** Those of which the table has nothing any more come back; true if there are any. */
function takeBack({ leaving }: CatalogState, views: TableViews, root: number): boolean {
  let any = false;
  for (const [zone, isAnnounced] of leaving) {
    if (!isAnnounced || findZoneHeader(views, root, nameFromText(zone)!) !== 0) continue;
    leaving.delete(zone);
    any = true;
  }
  return any;
}

/** Null for a zone that is no catalog. */
function templatesOf(given: DesiredState | null, catalog: string): CatalogTemplates | null {
  return (given && zoneAt(given, catalog)?.transfer.catalog) ?? null;
}

function memberOf(s: CatalogState, apex: string, given = s.given): CatalogMembership | null {
  const member = s.owned.get(apex);
  if (member === undefined) return null;
  const { catalog, groups } = member;
  const known = templatesOf(given, catalog)?.groups.map(({ group }) => group) ?? [];
  return { catalog, groups, group: groupOf(groups, known) };
}

/** Null if such members have no known primaries. */
function templateOf(s: CatalogState, apex: string, given = s.given): MemberTemplate | null {
  const { catalog, group } = memberOf(s, apex, given)!;
  const templates = templatesOf(given, catalog);
  const own = templates?.groups.find((one) => one.group === group)?.template;
  const template = own ?? templates?.members;
  return template === undefined || template.transfer.primaries.length === 0 ? null : template;
}

function withMembers(s: CatalogState, given: DesiredState): SortedList<Zone> {
  const members = s.memberships.flatMap(({ zone }) =>
    zoneAt(given, zone) ? [] : (zoneOf(s, zone, given) ?? []),
  );
  return withChanges(given.zones, { removed: [], put: members }, apexOf);
}

/** A member as a zone; null while it begins anew, or without template. */
function zoneOf(s: CatalogState, apex: string, given: DesiredState): Zone | null {
  const template = s.leaving.has(apex) ? null : templateOf(s, apex, given);
  if (template === null) return null;
  const { transfer, strict } = template;
  const file = savedFile(s.folders.zones, apex);
  return { apex, file, steered: [], transfer, strict, ...dnssecOf(template) };
}

function warnOfSettings(s: CatalogState): void {
  const all = s.memberships.map(({ zone }) => ({ zone, ...memberOf(s, zone)! }));
  const unknown = all.filter(({ groups, group }) => groups.length > 0 && group === null);
  s.warnOnce(
    "groups",
    unknown,
    "members are in groups without settings of their own; the settings for all members are used",
  );
  const nobodys = all.filter(({ zone }) => templateOf(s, zone) === null);
  s.warnOnce("members", nobodys, "members have no primaries and cannot be fetched");
}

/** G3. */
function forget({ given, zones, forgotten, folders }: CatalogState): string[] {
  if (forgotten.size === 0) return [];
  const inUse = new Set(Array.from(zones ?? given?.zones ?? [], ({ file }) => file));
  const files = [...forgotten].map((zone) => savedFile(folders.zones, zone));
  const idle = files.filter((file) => !inUse.has(file));
  for (const file of idle) removeSavedZone(file);
  forgotten.clear();
  return idle;
}

function statusOf(s: CatalogState, apex: string): CatalogStatus | null {
  if (templatesOf(s.given, apex) === null) return null;
  return {
    ...(s.counts.get(apex) ?? countsOf(s, apex)),
    broken: s.seen.get(apex)?.broken ?? null,
    clashes: s.clashes.filter(({ catalog }) => catalog === apex),
  };
}

function countsOf(s: CatalogState, apex: string) {
  const own = s.memberships.filter(({ catalog }) => catalog === apex);
  const withoutPrimaries = own.filter(({ zone }) => templateOf(s, zone) === null).length;
  const made = { members: own.length, withoutPrimaries };
  s.counts.set(apex, made);
  return made;
}

function save(s: CatalogState): void {
  const { lists, memberships, folders, log } = s;
  if (!s.unsaved || s.leaving.size + s.forgotten.size > 0) return;
  try {
    writeCatalogs(folders.state, { lists, memberships });
    s.unsaved = false;
    s.failure = null;
  } catch (error) {
    const reason = reasonOf(error);
    if (reason !== s.failure) log.error({ reason }, "the members of catalogs could not be saved");
    s.failure = reason;
  }
}

function byZone(memberships: readonly Membership[]): ReadonlyMap<string, Membership> {
  return new Map(memberships.map((one) => [one.zone, one]));
}

/** Whether the same zones are served in the same way; another label is told of by itself. */
function isSame(a: readonly Membership[], b: readonly Membership[]): boolean {
  const key = ({ zone, catalog, groups }: Membership): string =>
    JSON.stringify([zone, catalog, groups]);
  return a.length === b.length && a.every((one, i) => key(one) === key(b[i]!));
}

/** Warns of a list when it is another one than the last time, and has something in it. */
function createWarner(log: Pick<Log, "warn">) {
  const logged = new Map<string, string>();
  return (kind: string, list: readonly unknown[], text: string): void => {
    const now = JSON.stringify(list);
    if (now === (logged.get(kind) ?? "[]")) return;
    logged.set(kind, now);
    if (list.length === 0) return;
    log.warn({ count: list.length, [kind]: list.slice(0, NAMED_MAX) }, text);
  };
}
