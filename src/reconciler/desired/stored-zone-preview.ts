// SPDX-License-Identifier: Apache-2.0
/**
 * Predicts what other configuration files would do to the zones of the API: which zones would end,
 * and which settings would be overridden. This is used by reviews, and during a rollout, whose
 * files are called "staged". An export is a configuration that was written with the API's zones in
 * it. Files "adopt" a zone of the API when they come to name it. In the cache, `last.given` is the
 * files in force, and `last.state` what is served with them.
 */

import { sameValue } from "../../base/common/same-value.ts";
import { withChanges } from "../../base/common/sorted-list.ts";
import { isSameExport } from "../../state/config/export-mark.ts";
import { listKeysInExport, readSettingsAtExport } from "../../state/merge/after-export.ts";
import {
  ignoredZoneText,
  listOverriddenSettings,
  listSettingsLostByAdoption,
  listSettingsLostToExport,
  settleHome,
} from "../../state/merge/settings/exported-zones.ts";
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
  const trial = copyForFiles(cache, next);
  const isFromApiNow = (apex: string) => last && findZoneByApex(last.state, apex)?.isFromApi;
  const isAdopted = (apex: string) => findZoneByApex(next, apex) && isFromApiNow(apex);
  // The files in force have the zone, but it is not served, because the API has deleted it.
  const isDeletedNow = (apex: string) =>
    last && findZoneByApex(last.given, apex) && !findZoneByApex(last.state, apex);

  // Files cannot change a zone that they have never had.
  const rows = [...new Set([...cache.rows.keys(), ...trial.later.keys()])]
    .map((apex) => [apex, findRow(trial, next, apex) ?? NO_ROW] as const)
    .filter(([apex, row]) => hasFilePast(row) || cache.unsettled.has(apex) || isAdopted(apex));

  const overridden = rows.flatMap(([apex, row]) => {
    if (row.settings === null && isDeletedNow(apex) && zoneOfFiles(next, apex, row))
      return `the zone ${apex} was deleted by API, but these files bring it back`;
    return isAdopted(apex)
      ? listOverridden(cache, next, apex, row)
      : listOverriddenSettings(next, apex, row);
  });

  const apexes = rows.map(([apex]) => apex);
  const changes = resolveZones(trial, next, apexes);
  const ended = changes.removed.filter(isFromApiNow);
  const zones = withChanges(next.zones, changes, apexOf);
  const state = { ...next, zones };

  const lines = new Set([...overridden, ...listLostToOtherExport(trial, next, state)]);
  return { state, ended, overridden: [...lines] };
}

/**
 * Lists the settings that are lost because `files` are another export than that in force. `state`
 * is what would be served with `files`. An edit of the export in force loses nothing here, since it
 * was made with knowledge of what that export serves.
 */
function listLostToOtherExport(
  trial: ZoneCache,
  files: DesiredState,
  state: DesiredState,
): string[] {
  const { last } = trial;
  if (last === null || isSameExport(last.given, files)) return [];

  try {
    return [...readSettingsAtExport(trial.reader(), files)].flatMap(([apex, atExport]) => {
      const versions = {
        atExport,
        inForce: findZoneByApex(last.state, apex),
        next: findZoneByApex(state, apex),
      };
      return listSettingsLostToExport(files, apex, findRow(trial, files, apex) ?? NO_ROW, versions);
    });
  } catch {
    // A store that cannot be read removes no zone (unreadable-keeps-zones). The error is logged
    // where the rows are read.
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

/** One line for each setting of the API that these files override, also if they get the zone without an export. */
function listOverridden(
  cache: ZoneCache,
  files: DesiredState,
  apex: string,
  row: StoredZone,
): string[] {
  const lost = listSettingsLostByAdoption(files, apex, row);
  // The author of the files has not seen the zone, unless they are an export that was written with
  // its present row.
  const isUnseen =
    lost.length > 0 && !listKeysInExport(cache.reader(), files, ZONES_SCOPE, apex).includes(apex);
  return isUnseen ? lost : listOverriddenSettings(files, apex, row);
}

/** A request that changes or creates a zone. */
export interface ZoneRequest {
  /** Undefined for a new zone. */
  readonly before: Zone | undefined;
  readonly after: Zone;
  readonly writes: readonly Write[];
}

/** One line for each part of a request that is lost when `staged` comes into force. */
export function listRolloutLosses(
  cache: ZoneCache,
  staged: DesiredState,
  request: ZoneRequest,
): string[] {
  const { before, after } = request;
  const { apex } = after;
  const stagedZone = previewZone(cache, staged, apex);

  // The revision has a zone of this name that the API has deleted. The new zone stays, and that one is ignored.
  const isReplaced =
    !stagedZone ||
    isDeleted(staged, { settings: null, ...inheritZoneDeletion(cache.rows.get(apex)) });
  if (!before && isReplaced && findZoneByApex(staged, apex)) return [ignoredZoneText(apex)];

  if (stagedZone === undefined)
    return before ? [lostToRolloutText(`removes the zone ${apex}`)] : [];
  // A zone of the API can differ only by other `zoneDefaults`, which override nothing.
  if (stagedZone.isFromApi) return [];

  const fields = new Set([
    ...listContestedFields(staged, before, after, stagedZone),
    ...listFieldsLostAtPromotion(cache, staged, request),
  ]);
  return [...fields].map((field) => lostToRolloutText(`replaces ${field} of the zone ${apex}`));
}

/**
 * The fields of a request that the merge with `staged` drops when those files come into force
 * (their promotion). The served values cannot show them all: the staged files may have been edited
 * to the value that the API has set before, and that edit conflicts with the next change.
 */
function listFieldsLostAtPromotion(
  cache: ZoneCache,
  staged: DesiredState,
  { before, after, writes }: ZoneRequest,
): Field[] {
  const { apex } = after;
  const row = findWrittenZone(writes, apex);
  if (before === undefined || row === undefined) return [];

  const trial = { ...copyForFiles(cache, staged, apex), rows: new Map([[apex, row]]) };

  // The history will show that this is the first change after the export, which has the settings that it replaces.
  if (listKeysInExport(cache.reader(), staged, ZONES_SCOPE, apex).includes(apex)) {
    const settings = reconstructApiSettings(cache.last!.given, before);
    trial.later.set(apex, { settings, wasDeleted: false });
  }

  const promoted = resolveZone(trial, staged, apex);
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
