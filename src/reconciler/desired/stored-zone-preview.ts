// SPDX-License-Identifier: Apache-2.0
/**
 * Predicts what other configuration files would do to the zones of the API, for reviews and during a
 * rollout. It merges the rows with those files in a copy of the cache, so the zones in force stay as they are.
 */

import { sameValue } from "../../base/common/same-value.ts";
import { withChanges } from "../../base/common/sorted-list.ts";
import { FIELDS, isAlike, readFieldTexts } from "../../state/merge/settings/fields.ts";
import { ignoredZoneText } from "../../state/merge/settings/zone-row.ts";
import type { Write } from "../../state/store/transaction.ts";
import { apexOf, findZoneByApex } from "../../steering/resource/changes.ts";
import { lostToRolloutText } from "../../steering/resource/staged.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { decodeApiZoneSettings } from "../../steering/resource/zone-settings.ts";
import {
  findOwnSettings,
  prepareStep,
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

/** A cache for other files. It shares the rows, and leaves the results for the files in force alone. */
export function copyForFiles(cache: ZoneCache, files: DesiredState): ZoneCache {
  const copy = { ...cache, decoded: new Map(), unsettled: new Map(), broken: new Map() };
  prepareStep(copy, files);
  return copy;
}

/** Resolves the zones that the files `next` can affect, and lists what the API would lose. */
export function previewZones(cache: ZoneCache, next: DesiredState): ZonesPreview {
  const nextCache = copyForFiles(cache, next);
  const changes = resolveZones(nextCache, next, listAffectedZones(nextCache, next));
  const isFromApiNow = (apex: string) =>
    cache.last && findZoneByApex(cache.last.state, apex)?.isFromApi;
  return {
    state: { ...next, zones: withChanges(next.zones, changes, apexOf) },
    ended: changes.removed.filter(isFromApiNow),
    overridden: [...nextCache.unsettled.values().flatMap(({ overridden }) => overridden)],
  };
}

/**
 * Lists the zones that any files have had, or that `next` has. A new export also affects the others that existed when it was
 * written, since it ends those that it lacks.
 */
function listAffectedZones({ rows, step, last }: ZoneCache, next: DesiredState): string[] {
  const isNewExport = step.past.step.exportedAt !== undefined;
  const wasCreatedAfterExport = (apex: string) => step.atExport.get(apex)?.texts === null;
  const isNamed = (files: DesiredState | undefined, apex: string) =>
    files && findZoneByApex(files, apex);
  return [...new Set([...rows.keys(), ...step.atExport.keys()])].filter(
    (apex) =>
      rows.get(apex)?.wasInFiles ||
      isNamed(next, apex) ||
      isNamed(last?.files, apex) ||
      (isNewExport && !wasCreatedAfterExport(apex)),
  );
}

/** A request that changes or creates a zone. */
export interface ZoneRequest {
  /** Undefined for a new zone. */
  readonly before: Zone | undefined;
  readonly after: Zone;
  /** The writes of its transaction. */
  readonly writes: readonly Write[];
}

/** One line for each part of a request that is lost when `staged` comes into force. */
export function listRolloutLosses(
  cache: ZoneCache,
  staged: DesiredState,
  { before, after, writes }: ZoneRequest,
): string[] {
  const { apex } = after;
  const row = findWrittenZone(writes, apex) ?? cache.rows.get(apex);
  const rows = new Map(row === undefined ? [] : [[apex, row]]);
  const stagedCache = { ...copyForFiles(cache, staged), rows };

  // If the staged files are a new export, this request is the first change after it, but is not in the history yet.
  const { step } = stagedCache;
  if (row !== undefined && !step.atExport.has(apex)) {
    const atExport = describeAtExport(staged, before, row);
    stagedCache.step = { ...step, atExport: new Map([[apex, atExport]]) };
  }

  const afterRollout = resolveZone(stagedCache, staged, apex);
  if (afterRollout === undefined) return [lostToRolloutText(`removes the zone ${apex}`)];
  if (afterRollout.isFromApi) {
    const hidesZoneOfFiles = !before && findZoneByApex(staged, apex);
    return hidesZoneOfFiles ? [ignoredZoneText(apex)] : [];
  }

  // A field is lost if the request changes it, and the rollout ends with another value.
  const isLost = (field: (typeof FIELDS)[number]): boolean =>
    (!before || !isAlike(staged, before, after, field)) &&
    !isAlike(staged, afterRollout, after, field);
  return FIELDS.filter(isLost).map((field) =>
    lostToRolloutText(`replaces ${field} of the zone ${apex}`),
  );
}

function describeAtExport(staged: DesiredState, before: Zone | undefined, row: StoredZone) {
  if (before === undefined) return { texts: null, settings: null, wasDeleted: false };
  const settings = row.settings ?? row.exported?.settings ?? {};
  return { texts: readFieldTexts(staged, before), settings, wasDeleted: false };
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
  if (sameValue(listIds(cache.last?.files), listIds(next))) return [];

  // This fills `nextCache.unsettled` with the rows as they would be.
  const nextCache = copyForFiles(cache, next);
  resolveZones(nextCache, next, listAffectedZones(nextCache, next));

  // By the text of the settings, which many zones share.
  const errors = new Map<string, string | undefined>();
  const lines: string[] = [];
  for (const [apex, row] of cache.rows) {
    const settings = findOwnSettings(next, apex, nextCache.unsettled.get(apex)?.row ?? row);
    if (settings === null || cache.broken.has(apex)) continue;

    const text = settingsText(settings);
    if (!errors.has(text))
      errors.set(text, decodeApiZoneSettings(settings, next).errors[0]?.detail);
    const error = errors.get(text);
    if (error !== undefined)
      lines.push(`the zone ${apex}, whose settings were made by API, would not work: ${error}`);
  }
  return lines;
}
