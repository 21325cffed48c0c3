// SPDX-License-Identifier: Apache-2.0
/**
 * Predicts what other configuration files would do to the zones of the API: which zones would end,
 * and which settings would be overridden. This is used by reviews, and during a rollout, whose
 * files are called "staged" until their "promotion" brings them into force. An export is a
 * configuration that was written with the API's zones in it. Files "adopt" a zone of the API when
 * they come to name it. Each zone of the API has a row with its settings in the store. In the
 * cache, `last.given` is the files in force, and `last.state` what is served with them. `later` has
 * the zones that were changed after the export, and `unsettled` the rows that the files change and
 * that are not rewritten yet.
 */

import { sameValue } from "../../base/common/same-value.ts";
import { withChanges } from "../../base/common/sorted-list.ts";
import { isSameExport } from "../../state/config/export-mark.ts";
import { listKeysInExport, readSettingsAtExport } from "../../state/merge/after-export.ts";
import { settleHome } from "../../state/merge/settings/exported-zones.ts";
import {
  FIELDS,
  type Field,
  isAlike,
  listContestedFields,
  reconstructApiSettings,
} from "../../state/merge/settings/fields.ts";
import {
  hasFilePast,
  inheritZoneDeletion,
  isDeleted,
  zoneOfFiles,
} from "../../state/merge/settings/home.ts";
import {
  ignoredZoneText,
  listOverriddenSettings,
  listSettingsLostByAdoption,
  listSettingsLostToExport,
} from "../../state/merge/settings/lost-settings.ts";
import type { Write } from "../../state/store/transaction.ts";
import { apexOf, findZoneByApex } from "../../steering/resource/changes.ts";
import { lostToRolloutText } from "../../steering/resource/staged.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { decodeApiZoneSettings } from "../../steering/resource/zone-settings.ts";
import {
  findLaterZones,
  findOwnSettings,
  findRow,
  NO_ROW,
  resolveZone,
  resolveZones,
  settingsText,
  type ZoneCache,
} from "./stored-zone-cache.ts";
import { decodeStoredZone, type StoredZone, ZONES_SCOPE } from "./stored-zone-rows.ts";

export interface ZonesPreview {
  /** The files with the exported zones as they would be. */
  readonly state: DesiredState;
  /** Zones of the API that end, because they were taken out of an export. */
  readonly ended: readonly string[];
  /** One line for each change by API that the files would override. */
  readonly overridden: readonly string[];
}

/**
 * A cache for other files. It shares the rows, and leaves the results for the files in force alone.
 * With `prefix` it is valid only for apexes that begin with it.
 */
function copyForFiles(cache: ZoneCache, files: DesiredState, prefix?: string): ZoneCache {
  const later = findLaterZones(cache, files, prefix);
  return { ...cache, decoded: new Map(), unsettled: new Map(), broken: new Map(), later };
}

/** The zone as it would be with these files; undefined if there would be none. */
export const previewZone = (cache: ZoneCache, files: DesiredState, apex: string) =>
  resolveZone(copyForFiles(cache, files, apex), files, apex);

/** Resolves the zones that the files `next` can affect, and lists what the API would lose. */
export function previewZones(cache: ZoneCache, next: DesiredState): ZonesPreview {
  const { last } = cache;
  const nextCache = copyForFiles(cache, next);
  const isFromApiNow = (apex: string) => last && findZoneByApex(last.state, apex)?.isFromApi;
  const isAdopted = (apex: string) => findZoneByApex(next, apex) && isFromApiNow(apex);
  // The files in force have the zone, but it is not served, because the API has deleted it.
  const isDeletedNow = (apex: string) =>
    last && findZoneByApex(last.given, apex) && !findZoneByApex(last.state, apex);

  // Only these rows can be affected: those of zones that some files have had (`hasFilePast`),
  // unsettled ones, and those of zones that `next` adopts.
  const rows = [...new Set([...cache.rows.keys(), ...nextCache.later.keys()])]
    .map((apex) => [apex, findRow(nextCache, next, apex) ?? NO_ROW] as const)
    .filter(([apex, row]) => hasFilePast(row) || cache.unsettled.has(apex) || isAdopted(apex));

  // Three kinds of loss are reported: a deletion that is undone, the settings of an adopted zone,
  // and changes by API to a zone of the files.
  const overridden = rows.flatMap(([apex, row]) => {
    if (row.settings === null && isDeletedNow(apex) && zoneOfFiles(next, apex, row))
      return `the zone ${apex} was deleted by API, but these files bring it back`;
    return isAdopted(apex)
      ? listOverridden(cache, next, apex, row)
      : listOverriddenSettings(next, apex, row);
  });

  const apexes = rows.map(([apex]) => apex);
  const changes = resolveZones(nextCache, next, apexes);
  const ended = changes.removed.filter(isFromApiNow);
  const zones = withChanges(next.zones, changes, apexOf);
  const state = { ...next, zones };

  const lines = new Set([...overridden, ...listLostToOtherExport(nextCache, next, state)]);
  return { state, ended, overridden: [...lines] };
}

/**
 * Lists the settings that are lost because `files` are another export than that in force. `state`
 * is what would be served with `files`. An edit of the export in force loses nothing here, since
 * its author knew what that export serves.
 */
function listLostToOtherExport(
  nextCache: ZoneCache,
  files: DesiredState,
  state: DesiredState,
): string[] {
  const { last } = nextCache;
  if (last === null || isSameExport(last.given, files)) return [];

  try {
    return [...readSettingsAtExport(nextCache.reader(), files)].flatMap(([apex, atExport]) => {
      const versions = {
        atExport,
        inForce: findZoneByApex(last.state, apex),
        next: findZoneByApex(state, apex),
      };
      return listSettingsLostToExport(
        files,
        apex,
        findRow(nextCache, files, apex) ?? NO_ROW,
        versions,
      );
    });
  } catch {
    // If the store cannot be read, no loss is reported. The error is logged where the rows are
    // read.
    return [];
  }
}

/** One line for each setting of the API that the files in force override, until its row is settled. */
export function listOverriddenNow(cache: ZoneCache, apex: string): string[] {
  const { given: files, state } = cache.last!;
  const row = findRow(cache, files, apex) ?? NO_ROW;
  const lines = listOverridden(cache, files, apex, row);

  // `later` has an entry if the zone has changed since the export. Only a change by API can be lost
  // to the export, and not one by an editor.
  const later = cache.later.get(apex);
  if (later === undefined || later.isEdited || later.isTakenOut) return lines;

  const versions = { atExport: later.settings, next: findZoneByApex(state, apex) };
  return [...new Set([...lines, ...listSettingsLostToExport(files, apex, row, versions)])];
}

/**
 * One line for each setting of the API that these files override. That includes files which adopt
 * the zone without being an export of it.
 */
function listOverridden(
  cache: ZoneCache,
  files: DesiredState,
  apex: string,
  row: StoredZone,
): string[] {
  const lost = listSettingsLostByAdoption(files, apex, row);
  // The author of the files has not seen the zone, unless the files are an export that was written
  // with its present row.
  const isUnseen =
    lost.length > 0 && !listKeysInExport(cache.reader(), files, ZONES_SCOPE, apex).includes(apex);
  return isUnseen ? lost : listOverriddenSettings(files, apex, row);
}

/** A request that changes or creates a zone. */
export interface ZoneRequest {
  /** Undefined for a new zone. */
  readonly before: Zone | undefined;
  readonly after: Zone;
  /** The writes of its transaction. */
  readonly writes: readonly Write[];
}

/**
 * One line for each part of a request that is lost when `staged` comes into force. There are three
 * cases: the request creates a zone whose name the staged files have from a deleted zone; the
 * staged files remove the zone; or they set other values for its fields.
 */
export function listRolloutLosses(
  cache: ZoneCache,
  staged: DesiredState,
  request: ZoneRequest,
): string[] {
  const { before, after } = request;
  const { apex } = after;
  const stagedZone = previewZone(cache, staged, apex);

  // If the staged files still have an earlier zone of this name, which the API has deleted, the new
  // zone stays and theirs is ignored. That holds if their zone counts as deleted now, or will once
  // the new row has inherited the deletion.
  const isStagedZoneDeleted =
    !stagedZone ||
    isDeleted(staged, { settings: null, ...inheritZoneDeletion(cache.rows.get(apex)) });
  if (!before && isStagedZoneDeleted && findZoneByApex(staged, apex))
    return [ignoredZoneText(apex)];

  if (stagedZone === undefined)
    return before ? [lostToRolloutText(`removes the zone ${apex}`)] : [];
  // The zone stays with the API. The staged files can change only its defaults (`zoneDefaults`),
  // and those override nothing.
  if (stagedZone.isFromApi) return [];

  const fields = new Set([
    ...listContestedFields(staged, before, after, stagedZone),
    ...listFieldsLostAtPromotion(cache, staged, request),
  ]);
  return [...fields].map((field) => lostToRolloutText(`replaces ${field} of the zone ${apex}`));
}

/**
 * Simulates the promotion with the request's row written, and returns the fields that lose their
 * requested value. Comparing the zones would miss some. Example: the API has set a field to A, the
 * staged files were edited to A too, and the request sets B. The zones agreed before the request,
 * but that edit conflicts with it.
 */
function listFieldsLostAtPromotion(
  cache: ZoneCache,
  staged: DesiredState,
  { before, after, writes }: ZoneRequest,
): Field[] {
  const { apex } = after;
  const row = findWrittenZone(writes, apex);
  if (before === undefined || row === undefined) return [];

  const stagedCache = { ...copyForFiles(cache, staged, apex), rows: new Map([[apex, row]]) };

  // If the staged files are an export of the present row, this request is the first change after
  // it. The store will record that with the settings from before the request, so the simulation
  // does too.
  if (listKeysInExport(cache.reader(), staged, ZONES_SCOPE, apex).includes(apex)) {
    const settings = reconstructApiSettings(cache.last!.given, before);
    stagedCache.later.set(apex, { settings, wasDeleted: false });
  }

  const promoted = resolveZone(stagedCache, staged, apex);
  if (promoted === undefined || promoted.isFromApi) return [];
  // A field is lost if the request changes it, and the promoted zone does not have the requested
  // value.
  return FIELDS.filter((field) =>
    [before, promoted].every((zone) => !isAlike(staged, zone, after, field)),
  );
}

function findWrittenZone(writes: readonly Write[], apex: string): StoredZone | undefined {
  for (const write of writes) {
    const isItsRow = write.kind === "put" && write.scope === ZONES_SCOPE && write.key === apex;
    if (isItsRow && write.value !== null) return decodeStoredZone(write.value);
  }
  return undefined;
}

/** One line for each zone that works now, and refers to a key, remote or signing policy that `next` lacks. */
export function listBrokenZones(cache: ZoneCache, next: DesiredState): readonly string[] {
  const sections = ["keys", "remotes", "signing"] as const;
  const listIds = (state?: DesiredState) =>
    sections.map((section) => state?.[section]?.map(({ id }) => id));
  // Nothing can break if both have the same ids.
  if (sameValue(listIds(cache.last?.given), listIds(next))) return [];

  // By the text of the settings, which many zones share.
  const errors = new Map<string, string | undefined>();
  return [...cache.rows].flatMap(([apex, row]) => {
    const settings = findOwnSettings(next, apex, settleHome(next, apex, row));
    if (settings === null || cache.broken.has(apex)) return [];

    const text = settingsText(settings);
    if (!errors.has(text))
      errors.set(text, decodeApiZoneSettings(settings, next).errors[0]?.detail);
    const error = errors.get(text);
    return error === undefined
      ? []
      : `the zone ${apex}, whose settings were made by API, would not work: ${error}`;
  });
}
