// SPDX-License-Identifier: Apache-2.0
/**
 * Holds the rows of all zones of the API in memory, and resolves each zone from its row and the configuration files.
 * stored-zones.ts keeps the cache for the files in force, and stored-zone-preview.ts copies it for other files.
 */

import { join } from "node:path";
import { remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { SAVED_ZONES_FOLDER } from "../../state/config/load-sections.ts";
import type { StoredFiles } from "../../state/merge/past.ts";
import { withFields } from "../../state/merge/settings/fields.ts";
import {
  type MergedZone,
  mergeZone,
  readZonesStep,
  type ZonesStep,
} from "../../state/merge/settings/merge-zone.ts";
import { changedFields, zoneOfFiles } from "../../state/merge/settings/zone-row.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { buildSavedZonePath } from "../../steering/resource/saved-path.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import {
  type DecodedSettings,
  decodeApiZoneSettings,
  hasPrimaries,
  type ZoneSettings,
} from "../../steering/resource/zone-settings.ts";
import { type StoredZone, ZONES_SCOPE } from "./stored-zone-rows.ts";

export interface UnsettledZone extends MergedZone {
  readonly row: StoredZone;
}

export interface ZoneCache {
  readonly reader: () => StoreReader;
  readonly stateFolder: string;
  /** By apex, as the store has them. */
  readonly rows: Map<string, StoredZone>;
  /** The last argument and result of `StoredZones.extend`. */
  last: { readonly files: DesiredState; readonly state: DesiredState } | null;
  /** By the text of the settings: zones with equal settings share the result. */
  readonly decoded: Map<string, DecodedSettings>;
  /** The versions of the files, of which the first is the one that `rows` belong to. */
  knownFiles: StoredFiles | undefined;
  /** From that version to the files that zones are resolved with. */
  step: ZonesStep;
  /** By apex: the zones that this step changes in the store. */
  readonly unsettled: Map<string, UnsettledZone>;
  /** By apex: the error of a zone that refers to a key, remote or signing policy that the files lack. */
  readonly broken: Map<string, string>;
}

/** The row of a zone about which the store has nothing. */
export const NO_ROW: StoredZone = { settings: null, attributes: {} };

/** Stands in for the row of a served zone while the store cannot be read. It allows no transfers and updates. */
const CLOSED_ROW: StoredZone = {
  settings: { allowTransfer: [], allowUpdate: [], notify: [] },
  attributes: {},
};

/** All stand-ins, so that they can be told from rows of the store. */
const standIns = new WeakSet([CLOSED_ROW]);

/** `allowQuery` is the list that the table has. Without it a private zone would become public. */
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
  cache.broken.delete(apex);
  const row = mergeRow(cache, files, apex);
  // Undefined if the files lack the zone, or if the API has deleted it.
  const inFiles = zoneOfFiles(files, apex, row);
  if (row === undefined) return inFiles;

  // While the store cannot be read, a zone that was private stays so even if the files have no `allowQuery`: the API may have set it.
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

/** Returns the row as it applies to the files, and notes in `unsettled` if that is not what the store has. */
function mergeRow(cache: ZoneCache, files: DesiredState, apex: string): StoredZone | undefined {
  const stored = cache.rows.get(apex);
  cache.unsettled.delete(apex);
  if (stored !== undefined && standIns.has(stored)) return stored;
  // A zone without a row needs a merge only if the API has changed it since a new export.
  if (stored === undefined && !cache.step.atExport.has(apex)) return undefined;

  const old = stored ?? NO_ROW;
  const merged = mergeZone(cache.step, files, apex, old);
  if (merged === null) return stored;

  const { attributes, copy } = old;
  const row = { ...merged.row, attributes, ...(copy !== undefined && { copy }) };
  if (merged.pastText === undefined && sameValue(row, old)) return stored;
  cache.unsettled.set(apex, { ...merged, row });
  return row;
}

/**
 * Reads the step to these files, and returns the zones that it may concern even if their entry in the files is the same: none
 * for an edit, all for a new export, and for a rollback those that any files have had.
 */
export function prepareStep(cache: ZoneCache, files: DesiredState): Iterable<string> {
  const { knownFiles } = cache;
  cache.step = readZonesStep(files, knownFiles ? cache.reader() : null, ZONES_SCOPE, knownFiles);

  const { past, atExport } = cache.step;
  if (past.step.isEdit) return [];
  const isNewExport = past.step.exportedAt !== undefined;
  if (isNewExport) return [...cache.rows.keys(), ...atExport.keys()];
  return cache.rows.keys().filter((apex) => cache.rows.get(apex)!.wasInFiles);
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

/** The path of the file in which a secondary saves its zone. */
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
