// SPDX-License-Identifier: Apache-2.0
/**
 * Holds the settings rows of all zones of the API in memory, and resolves each zone from its row
 * and the configuration files. stored-zones.ts keeps the cache for the files in force, and
 * stored-zone-preview.ts copies it for other files. An export is a numbered configuration that was
 * written with the API's zones in it. Once it is in force, those zones belong to the files, and
 * `exported` in a row has the fields that the API has changed on top of them. `settings` in a row
 * is null for a zone that does not belong to the API. A row is "unsettled" while a change of the
 * files has yet to be written to it.
 */

import { join } from "node:path";
import { remembered } from "../../base/common/remembered.ts";
import { SAVED_ZONES_FOLDER } from "../../state/config/load-sections.ts";
import {
  findZonesChangedAfterExport,
  type LaterZone,
  listKeysInExport,
} from "../../state/merge/after-export.ts";
import {
  isEditedIn,
  settleHome,
  withChangesAfterExport,
} from "../../state/merge/settings/exported-zones.ts";
import { withFields } from "../../state/merge/settings/fields.ts";
import { changedFields, lastExportIn, zoneOfFiles } from "../../state/merge/settings/home.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { buildSavedZonePath } from "../../steering/resource/saved-path.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { canonicalText } from "../../steering/resource/written.ts";
import {
  type DecodedSettings,
  decodeApiZoneSettings,
  hasPrimaries,
  type ZoneSettings,
} from "../../steering/resource/zone-settings.ts";
import { type StoredZone, ZONES_SCOPE } from "./stored-zone-rows.ts";

export interface ZoneCache {
  readonly reader: () => StoreReader;
  readonly stateFolder: string;
  /** By apex, as the store has them. */
  readonly rows: Map<string, StoredZone>;
  /** The last argument (`given`, the state from the files) and result of `StoredZones.extend`. */
  last: { readonly given: DesiredState; readonly state: DesiredState } | null;
  /** By the text of the settings: zones with equal settings share the result. */
  readonly decoded: Map<string, DecodedSettings>;
  /** By apex: the rows that must be rewritten because of the files, with their new contents. */
  readonly unsettled: Map<string, StoredZone>;
  /**
   * By apex: the zones that the API or an editor has changed after the export was written, until
   * their rows are settled.
   */
  later: Map<string, LaterZone>;
  /** By apex: the error of a zone that refers to a key, remote or signing policy that the files lack. */
  readonly broken: Map<string, string>;
}

/** The row of a zone about which the store has nothing. */
export const NO_ROW: StoredZone = { settings: null, attributes: {} };

/**
 * The substitute for the row of a served zone while the store cannot be read. It allows no
 * transfers and updates.
 */
const CLOSED_ROW: StoredZone = {
  settings: { allowTransfer: [], allowUpdate: [], notify: [] },
  attributes: {},
};

/** All substitute rows, so that they can be told from rows of the store. */
const standIns = new WeakSet([CLOSED_ROW]);

/**
 * Creates such a substitute row. `allowQuery` is the list that the table has. Without it a private
 * zone would become public.
 */
export function createStandIn(allowQuery: ZoneSettings["allowQuery"]): StoredZone {
  if (allowQuery === undefined) return CLOSED_ROW;

  const row = { ...CLOSED_ROW, settings: { ...CLOSED_ROW.settings, allowQuery } };
  standIns.add(row);
  return row;
}

const NO_STEERED_NAMES: Zone["steered"] = [];

/**
 * Resolves the zone with this apex from the files and its row. Undefined if there is no such zone.
 * Also updates its entries in `unsettled` and `broken`. There are three results: the zone as the
 * files have it, that zone with the fields that the API has changed since its export, or a zone
 * that only the API has.
 */
export function resolveZone(cache: ZoneCache, files: DesiredState, apex: string): Zone | undefined {
  const stored = findRow(cache, files, apex);
  // Undefined if the files lack the zone, or if the API has deleted it.
  const inFiles = zoneOfFiles(files, apex, stored);
  cache.unsettled.delete(apex);
  cache.broken.delete(apex);
  if (stored === undefined) return inFiles;

  // `settleHome` updates the row's record of whether the zone belongs to the files or to the API.
  // If the row then differs from that in the store, it is unsettled.
  const row = standIns.has(stored) ? stored : settleHome(files, apex, stored);
  const inStore = cache.rows.get(apex);
  if (row !== inStore && canonicalText(row) !== canonicalText(inStore))
    cache.unsettled.set(apex, row);

  // A substitute other than CLOSED_ROW means that the store is unreadable, and that the table has
  // an `allowQuery` for the zone. The API may have set it, so the zone keeps it if the files have
  // none.
  const wasPrivate = standIns.has(row) && row !== CLOSED_ROW;
  if (wasPrivate && inFiles !== undefined && inFiles.transfer.allowQuery === undefined)
    return withFields(inFiles, decodeOnce(cache, row.settings!, files), ["allowQuery"]);

  const settings = findOwnSettings(files, apex, row);
  if (settings === null) return inFiles;

  const decoded = decodeOnce(cache, settings, files);
  const { transfer, strict, dnssec, errors } = decoded;
  if (errors.length > 0) cache.broken.set(apex, errors[0]!.detail);
  if (inFiles !== undefined) return withFields(inFiles, decoded, changedFields(row.exported));

  const steered = NO_STEERED_NAMES;
  // A secondary is read from its received copy. A primary has all its records in the store.
  const zone: Zone = hasPrimaries(settings)
    ? { apex, file: locateCopy(cache, apex, row), steered, transfer, strict, isFromApi: true }
    : { apex, file: "", steered, transfer, strict, isFromApi: true, isFromStore: true };
  return dnssec === undefined ? zone : { ...zone, dnssec };
}

/** Resolves several zones, and returns them as changes to a list of zones. */
export function resolveZones(cache: ZoneCache, files: DesiredState, apexes: Iterable<string>) {
  const removed: string[] = [];
  const put: Zone[] = [];
  for (const apex of apexes) {
    const zone = resolveZone(cache, files, apex);
    if (zone === undefined) removed.push(apex);
    else put.push(zone);
  }
  return { removed, put };
}

/** The row of the store, adjusted if the zone was changed after the export in these files. */
export function findRow(
  cache: ZoneCache,
  files: DesiredState,
  apex: string,
): StoredZone | undefined {
  const row = cache.rows.get(apex);
  const later = cache.later.get(apex);
  if (later === undefined || (row === undefined && !later.wasDeleted)) return row;
  return withChangesAfterExport(files, row ?? NO_ROW, later);
}

/**
 * The settings that the API has given the zone: all of them if the files lack the zone, and
 * otherwise those in `exported`. Null if the API has changed none.
 */
export function findOwnSettings(
  files: DesiredState,
  apex: string,
  row: StoredZone,
): ZoneSettings | null {
  if (zoneOfFiles(files, apex, row) === undefined) return row.settings;
  return changedFields(row.exported).length > 0 ? row.exported!.settings : null;
}

/** The value of `ZoneCache.later` for these files. With `prefix` it is complete only for apexes that begin with it. */
export function findLaterZones(
  { rows, reader }: ZoneCache,
  files: DesiredState,
  prefix?: string,
): Map<string, LaterZone> {
  // The row mentions an export, but none as late as that of these files.
  const knowsOnlyEarlierExports = (apex: string): boolean => {
    const last = lastExportIn(rows.get(apex) ?? NO_ROW);
    return last > 0 && last < (files.exportNumber ?? 0);
  };

  try {
    const later = findZonesChangedAfterExport(
      reader(),
      files,
      ZONES_SCOPE,
      knowsOnlyEarlierExports,
    );

    // These rows have not been written since the export, so any difference comes from an edit of
    // the exported files. The edit has either taken the zone out, or changed a field that the API
    // had changed.
    for (const apex of listKeysInExport(reader(), files, ZONES_SCOPE, prefix)) {
      const row = rows.get(apex) ?? NO_ROW;
      const zone = findZoneByApex(files, apex);
      const atExport = { settings: row.settings ?? {}, wasDeleted: false };
      if (!zone && row.settings !== null && !row.wasExported)
        later.set(apex, { ...atExport, isTakenOut: true });
      else if (isEditedIn(files, zone, row)) later.set(apex, { ...atExport, isEdited: true });
    }
    return later;
  } catch {
    // A store that cannot be read must remove no zone. The error is logged where the rows are read.
    return new Map();
  }
}

/**
 * The path of the saved version of a secondary. `copy` is a random part of its name, which is new when the
 * zone is created again.
 */
export function locateCopy(
  { stateFolder }: ZoneCache,
  apex: string,
  { copy = "0" }: StoredZone,
): string {
  return buildSavedZonePath(join(stateFolder, SAVED_ZONES_FOLDER), apex, copy);
}

export const settingsText = remembered((settings: ZoneSettings) => JSON.stringify(settings));

function decodeOnce(
  { decoded }: ZoneCache,
  settings: ZoneSettings,
  files: DesiredState,
): DecodedSettings {
  const text = settingsText(settings);
  if (!decoded.has(text)) decoded.set(text, decodeApiZoneSettings(settings, files));
  return decoded.get(text)!;
}
