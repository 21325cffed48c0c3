// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the zones that were made by API to those of the configuration. Each has a row in the store with
 * its settings. Its records are other rows (src/store/zone-rows.ts).
 *
 * Invariants
 *   A1  While the files name a zone, its settings are theirs. The API cannot create a zone that they
 *       name. src/merge/settings/exported-zones.ts has the exceptions.
 *   A2  The work for a changed row does not depend on the number of zones.
 *   A3  A store that cannot be read removes no zone. At a start the zones of the saved table stay,
 *       closed to transfers and updates.
 *   A4  A secondary that is deleted and made again has another file, so no server takes the old copy.
 */

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../base/reason.ts";
import { remembered } from "../base/remembered.ts";
import { sameValue } from "../base/same-value.ts";
import { withChanges } from "../base/sorted-list.ts";
import { isSameExport } from "../config/export-mark.ts";
import { keysInExport, type LaterZone, zonesAfterExport } from "../merge/after-export.ts";
import { changedFields, deletionIn, hasFilePast, isDeleted, lastExportIn, zoneOfFiles } from "../merge/settings/home.ts";
import { ignoredZoneText, isEditedIn, lostByAdoption, overriddenIn, settleHome, withLater } from "../merge/settings/exported-zones.ts";
import { contestedFields, withFields } from "../merge/settings/fields.ts";
import { apexOf, zoneAt, zoneChanges } from "../resource/changes.ts";
import { savedFile } from "../resource/decode/decode-zones.ts";
import { lostToRolloutText } from "../resource/staged.ts";
import type { DesiredState, Zone } from "../resource/types.ts";
import { canonicalText } from "../resource/written.ts";
import {
  type DecodedSettings,
  decodeSettings,
  hasPrimaries,
  type ZoneSettings,
} from "../resource/zone-settings.ts";
import type { StoreReader } from "../store/reader.ts";
import type { Log } from "../telemetry/log.ts";
import type { StoreChanges } from "./store.ts";
import {
  decodeStoredZone,
  listStoredZones,
  type StoredZone,
  ZONES_SCOPE,
} from "./stored-zone-rows.ts";

/** Below the state folder: what the secondaries among these zones have received. */
const COPIES_FOLDER = "zones/api";

export interface StoredZones {
  /** `state` with these zones. The same object as long as nothing changes. */
  extend(state: DesiredState): DesiredState;
  /** Takes changes of the store, or reads it again after a failure. True if a row is another now. */
  take(changes: StoreChanges): boolean;
  /** As it counts beside the files. */
  rowOf(apex: string): StoredZone | undefined;
  /** By apex: the rows that the files have changed, as the store is to get them. */
  readonly unsettled: ReadonlyMap<string, StoredZone>;
  /** The highest number of an export that any row knows. */
  lastExport(): number;
  /** What the files override of a row, until it is settled. */
  overriddenOf(apex: string): readonly string[];
  /** Other files with the exported zones as they would be, and what they would override. */
  preview(next: DesiredState): {
    readonly state: DesiredState;
    /** Zones of the API that end, because they were taken out of an export. */
    readonly ended: readonly string[];
    readonly overridden: readonly string[];
  };
  /** The files that are being rolled out; null if there are none any more. */
  stage(files: DesiredState | null): void;
  /** As it will be with those files, which may have removed it. */
  stagedZone(apex: string): Zone | undefined;
  /** One line for each part of a change that will be lost when those files come into force. */
  lostToRollout(before: Zone | undefined, after: Zone): readonly string[];
  /** What extend() gave is in force. Gives the files of secondaries that are gone. */
  handedOn(): readonly string[];
  warnings(): readonly string[];
  /** One line for each zone whose settings fit the configuration in force, and not this one. */
  brokenBy(next: DesiredState): readonly string[];
}

export interface StoredZonesOptions {
  readonly reader: () => StoreReader;
  readonly stateFolder: string;
  readonly log: Pick<Log, "error">;
  /** A3: the apexes of the table in force, without members of catalogs. */
  readonly served: () => readonly string[];
}

interface State extends StoredZonesOptions {
  readonly rows: Map<string, StoredZone>;
  /** `failed`: `rows` may be incomplete. */
  reading: "none" | "done" | "failed";
  /** Rows that extend() has not seen. */
  readonly fresh: Set<string>;
  last: { readonly given: DesiredState; readonly state: DesiredState } | null;
  staged: DesiredState | null;
  /** By the text of the settings: zones with equal ones share the result. */
  readonly decoded: Map<string, DecodedSettings>;
  readonly unsettled: Map<string, StoredZone>;
  /** By apex: changes that the export in force has not seen, until their rows are settled. */
  later: Map<string, LaterZone>;
  /** By apex: a reference that the configuration lacks by now. */
  readonly broken: Map<string, string>;
  readonly forgotten: string[];
}

const NO_ROW: StoredZone = { settings: null, attributes: {} };

const CLOSED: StoredZone = {
  settings: { allowTransfer: [], allowUpdate: [], notify: [] },
  attributes: {},
};

export function createStoredZones(options: StoredZonesOptions): StoredZones {
  const s: State = {
    ...options,
    rows: new Map(),
    reading: "none",
    fresh: new Set(),
    last: null,
    staged: null,
    decoded: new Map(),
    unsettled: new Map(),
    later: new Map(),
    broken: new Map(),
    forgotten: [],
  };
  return {
    extend: (given) => extend(s, given),
    take(changes) {
      if (changes === null || s.reading !== "done") return readAll(s);
      const own = changes.filter(({ scope }) => scope === ZONES_SCOPE);
      return (
        own.filter(({ key, value }) => put(s, key, value && decodeStoredZone(value))).length > 0
      );
    },
    rowOf: (apex) => s.unsettled.get(apex) ?? s.rows.get(apex),
    unsettled: s.unsettled,
    lastExport: () => s.rows.values().reduce((last, row) => Math.max(last, lastExportIn(row)), 0),
    overriddenOf: (apex) =>
      overriddenBy(s, s.last!.given, apex, rowBeside(s, s.last!.given, apex) ?? NO_ROW),
    preview: (next) => preview(s, next),
    stage(files) {
      s.staged = files;
    },
    stagedZone: (apex) => stagedZone(s, apex),
    lostToRollout: (before, after) => lostToRollout(s, before, after),
    handedOn: () => s.forgotten.splice(0),
    brokenBy: (next) => brokenBy(s, next),
    warnings() {
      const [first] = s.broken;
      if (first === undefined) return [];
      const what = "zones of the API that refer to what the configuration lacks";
      return [`${what}: ${s.broken.size}, such as ${first[0]} (${first[1]})`];
    },
  };
}

/** For other files than those in force. `prefix`: of the zones that will be asked for. */
function trialOf(s: State, files: DesiredState, prefix?: string): State {
  const later = laterZones(s, files, prefix);
  return { ...s, decoded: new Map(), unsettled: new Map(), broken: new Map(), later };
}

const stagedZone = (s: State, apex: string): Zone | undefined =>
  s.staged ? zoneOf(trialOf(s, s.staged, apex), s.staged, apex) : undefined;

function lostToRollout(s: State, before: Zone | undefined, after: Zone): string[] {
  if (s.staged === null) return [];
  const { apex } = after;
  const theirs = stagedZone(s, apex);
  const isReplaced =
    !theirs || isDeleted(s.staged, { settings: null, ...deletionIn(s.rows.get(apex)) });
  if (!before && isReplaced && zoneAt(s.staged, apex)) return [ignoredZoneText(apex)];
  if (theirs === undefined) return before ? [lostToRolloutText(`removes the zone ${apex}`)] : [];
  // Other `zoneDefaults` override nothing.
  if (theirs.isFromApi) return [];
  return contestedFields(s.staged, before, after, theirs).map((field) =>
    lostToRolloutText(`replaces ${field} of the zone ${apex}`),
  );
}

function preview(s: State, next: DesiredState): ReturnType<StoredZones["preview"]> {
  const trial = trialOf(s, next);
  const isAdopted = (apex: string) =>
    s.last && zoneAt(next, apex) && zoneAt(s.last.state, apex)?.isFromApi;
  const rows = [...new Set([...s.rows.keys(), ...trial.later.keys()])]
    .map((apex) => [apex, rowBeside(trial, next, apex) ?? NO_ROW] as const)
    .filter(([apex, row]) => hasFilePast(row) || s.unsettled.has(apex) || isAdopted(apex));
  const overridden = rows.flatMap(([apex, row]) => {
    const wasDeleted =
      row.settings === null &&
      s.last !== null &&
      zoneAt(s.last.given, apex) &&
      !zoneAt(s.last.state, apex);
    if (wasDeleted && zoneOfFiles(next, apex, row))
      return `the zone ${apex}, deleted by API, returns with the files`;
    return isAdopted(apex) ? overriddenBy(s, next, apex, row) : overriddenIn(next, apex, row);
  });
  const changes = changesFor(
    trial,
    next,
    rows.map(([apex]) => apex),
  );
  const ended = changes.removed.filter((apex) => s.last && zoneAt(s.last.state, apex)?.isFromApi);
  const zones = withChanges(next.zones, changes, apexOf);
  return { state: { ...next, zones }, ended, overridden };
}

function overriddenBy(s: State, files: DesiredState, apex: string, row: StoredZone): string[] {
  const lost = lostByAdoption(files, apex, row);
  const isUnseen =
    lost.length > 0 && !keysInExport(s.reader(), files, ZONES_SCOPE, apex).includes(apex);
  return isUnseen ? lost : overriddenIn(files, apex, row);
}

function laterZones(s: State, files: DesiredState, prefix?: string): Map<string, LaterZone> {
  const isOlder = (apex: string): boolean => {
    const last = lastExportIn(s.rows.get(apex) ?? NO_ROW);
    return last > 0 && last < (files.exportNumber ?? 0);
  };
  try {
    const later = zonesAfterExport(s.reader(), files, ZONES_SCOPE, isOlder);
    for (const apex of keysInExport(s.reader(), files, ZONES_SCOPE, prefix)) {
      const [row, zone] = [s.rows.get(apex) ?? NO_ROW, zoneAt(files, apex)];
      const seen = { settings: row.settings ?? {}, wasDeleted: false };
      if (!zone && row.settings !== null && !row.wasExported)
        later.set(apex, { ...seen, isTakenOut: true });
      else if (isEditedIn(files, zone, row)) later.set(apex, { ...seen, isEdited: true });
    }
    return later;
  } catch {
    // A3
    return new Map();
  }
}

function rowBeside(s: State, files: DesiredState, apex: string): StoredZone | undefined {
  const [row, later] = [s.rows.get(apex), s.later.get(apex)];
  if (later === undefined || (row === undefined && !later.wasDeleted)) return row;
  return withLater(files, row ?? NO_ROW, later);
}

function brokenBy(s: State, next: DesiredState): readonly string[] {
  const parts = ["keys", "remotes", "signing"] as const;
  const ids = (state?: DesiredState) => parts.map((part) => state?.[part]?.map(({ id }) => id));
  if (sameValue(ids(s.last?.given), ids(next))) return [];
  const errors = new Map<string, string | undefined>();
  return [...s.rows].flatMap(([apex, row]) => {
    const settings = ownSettings(next, apex, settleHome(next, apex, row));
    if (settings === null || s.broken.has(apex)) return [];
    const text = textOf(settings);
    if (!errors.has(text)) errors.set(text, decodeSettings(settings, next).errors[0]?.detail);
    const error = errors.get(text);
    return error === undefined ? [] : `the zone ${apex} of the API would not work: ${error}`;
  });
}

function readAll(s: State): boolean {
  const isFirst = s.reading === "none";
  try {
    const reader = s.reader();
    const list = reader.consistently(() => listStoredZones(reader));
    const found = new Set(s.rows.size === 0 ? [] : list.apexes);
    const gone = [...s.rows.keys()].filter((apex) => !found.has(apex) && put(s, apex, null));
    const others = list.apexes.filter((apex, i) => put(s, apex, list.rows[i]!));
    if (isFirst) forgetStrays(s);
    s.reading = "done";
    return gone.length + others.length > 0;
  } catch (error) {
    // A3
    if (s.reading !== "failed") {
      s.log.error({ reason: reasonOf(error) }, "the zones of the store cannot be read");
    }
    s.reading = "failed";
    if (isFirst) for (const apex of s.served()) put(s, apex, CLOSED);
    return isFirst;
  }
}

/** False if the row is as it was. */
function put(s: State, apex: string, row: StoredZone | null): boolean {
  const before = s.rows.get(apex) ?? null;
  if (before === row || (before !== null && sameValue(before, row))) return false;
  if (before?.copy !== undefined && before.copy !== row?.copy) {
    s.forgotten.push(fileOf(s, apex, before));
  }
  if (row === null) s.rows.delete(apex);
  else s.rows.set(apex, row);
  s.unsettled.delete(apex);
  if (s.later.has(apex) && !laterZones(s, s.last!.given, apex).has(apex)) s.later.delete(apex);
  s.fresh.add(apex);
  return true;
}

function fileOf({ stateFolder }: State, apex: string, { copy = "0" }: StoredZone): string {
  return savedFile(join(stateFolder, COPIES_FOLDER), `${apex}${copy}.`);
}

/** Copies of secondaries that were deleted while this server did not run. */
function forgetStrays(s: State): void {
  const folder = join(s.stateFolder, COPIES_FOLDER);
  let names: readonly string[];
  try {
    names = readdirSync(folder);
  } catch {
    return;
  }
  const strays = new Set(
    names.filter((one) => one.endsWith(".zone")).map((one) => join(folder, one)),
  );
  for (const [apex, row] of s.rows) if (row.copy !== undefined) strays.delete(fileOf(s, apex, row));
  for (const file of strays) s.forgotten.push(file);
}

function extend(s: State, given: DesiredState): DesiredState {
  if (s.reading === "none") readAll(s);
  const { last, fresh } = s;
  if (!isSameExport(last?.given ?? {}, given)) {
    const before = s.later;
    s.later = laterZones(s, given);
    for (const apex of [...before.keys(), ...s.later.keys()]) fresh.add(apex);
  }
  if (last === null && fresh.size === 0) return given;
  if (last?.given === given && fresh.size === 0) return last.state;
  if (last !== null) noteChanges(s, last.given, given);
  const zones = withChanges((last?.state ?? given).zones, changesFor(s, given, fresh), apexOf);
  fresh.clear();
  s.last = { given, state: { ...given, zones } };
  return s.last.state;
}

function changesFor(s: State, given: DesiredState, apexes: Iterable<string>) {
  const removed: string[] = [];
  const put: Zone[] = [];
  for (const apex of apexes) {
    const zone = zoneOf(s, given, apex);
    if (zone === undefined) removed.push(apex);
    else put.push(zone);
  }
  return { removed, put };
}

/** Notes the zones that another configuration concerns. */
function noteChanges(s: State, before: DesiredState, given: DesiredState): void {
  const { removed, put } = zoneChanges(before, given);
  for (const apex of [...removed, ...put.map(apexOf)]) s.fresh.add(apex);
  const parts = ["keys", "remotes", "signing", "zoneDefaults", "exportNumber", "restores"] as const;
  if (parts.every((part) => sameValue(before[part], given[part]))) return;
  s.decoded.clear();
  for (const apex of s.rows.keys()) s.fresh.add(apex);
}

/** A1. Null if all settings come from the files. */
function ownSettings(given: DesiredState, apex: string, row: StoredZone): ZoneSettings | null {
  if (zoneOfFiles(given, apex, row) === undefined) return row.settings;
  return changedFields(row.exported).length > 0 ? row.exported!.settings : null;
}

function zoneOf(s: State, given: DesiredState, apex: string): Zone | undefined {
  const stored = rowBeside(s, given, apex);
  const ofFiles = zoneOfFiles(given, apex, stored);
  s.unsettled.delete(apex);
  s.broken.delete(apex);
  if (stored === undefined) return ofFiles;
  const row = stored === CLOSED ? stored : settleHome(given, apex, stored);
  const inStore = s.rows.get(apex);
  if (row !== inStore && canonicalText(row) !== canonicalText(inStore)) s.unsettled.set(apex, row);
  const settings = ownSettings(given, apex, row);
  if (settings === null) return ofFiles;
  const decoded = decodeOnce(s, settings, given);
  const { transfer, strict, dnssec, errors } = decoded;
  if (errors.length > 0) s.broken.set(apex, errors[0]!.detail);
  if (ofFiles !== undefined) return withFields(ofFiles, decoded, changedFields(row.exported));
  const zone: Zone = hasPrimaries(settings)
    ? { apex, file: fileOf(s, apex, row), steered: NONE, transfer, strict, isFromApi: true }
    : { apex, file: "", steered: NONE, transfer, strict, isFromApi: true, isFromStore: true };
  return dnssec === undefined ? zone : { ...zone, dnssec };
}

const textOf = remembered((settings: ZoneSettings) => JSON.stringify(settings));

function decodeOnce(s: State, settings: ZoneSettings, given: DesiredState): DecodedSettings {
  const text = textOf(settings);
  if (!s.decoded.has(text)) s.decoded.set(text, decodeSettings(settings, given));
  return s.decoded.get(text)!;
}

const NONE: Zone["steered"] = [];
