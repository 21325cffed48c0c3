// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the changes by API that were made after `azimuth export` wrote azimuth.yaml, but before
 * that export came into force. Without this step, the merge would take the older values in the
 * export for edits that conflict with them.
 *
 * Example: the export has an endpoint with the address `.2`. Then the API sets `.3`, and the row in
 * the store records "from `.1` to `.3`". The export would look like a conflicting edit to `.2`. But
 * the history of `azimuth undo` shows that `.3` has replaced `.2`. So the row is read as if the
 * export had been in force and was rolled back, and the usual merge keeps `.3`.
 *
 * The export was written with all earlier changes, except those that it lists as suspended. Where
 * it differs from one of them, somebody has edited it, which is not a conflict either.
 *
 * This file reads the history, and steering/after-export.ts and settings/exported-zones.ts adjust
 * the rows. An export is identified by the mark in its first line: `exportNumber` counts the
 * exports, and `exportPoint` is the version of the store that it was written from. Each change in
 * the history records the mark of the files that were in force then.
 */

import { findZoneByApex, isRollback } from "../../steering/resource/changes.ts";
import {
  keyText,
  NO_OVERRIDES,
  resourceKeyFromText,
  type TakenChange,
} from "../../steering/resource/overlay/keys.ts";
import { omitPoolEndpoints, readWrittenEndpoints } from "../../steering/resource/overlay/view.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { canonicalText } from "../../steering/resource/written.ts";
import type { ZoneSettings } from "../../steering/resource/zone-settings.ts";
import { type ExportMark, isSameExport } from "../config/export-mark.ts";
import {
  type FormerResource,
  hasGapAfter,
  isOwnPoint,
  type PastChange,
  readHistory,
  versionAt,
} from "../store/history-rows.ts";
import type { StoreReader } from "../store/reader.ts";
import { applySteeringRows, STEERING_SCOPE } from "../store/steering-rows.ts";
import type { Key } from "../store/transaction.ts";
import { staleExportText } from "./records/export-line.ts";
import { isSame } from "./steering/three-way.ts";

interface LaterChanges {
  /**
   * The changes that were made after the export was written, while files with a lower export number
   * were in force. Oldest first.
   */
  readonly changes: readonly PastChange[];
  /**
   * Whether the row has not been written since the last of `changes`, and so still belongs to the
   * earlier files. False once it has been written with the export in force.
   */
  isUnsettled(row: Key): boolean;
}

/**
 * Reads the history from the writing of this export up to the first change that was made with it,
 * or a later one, in force.
 */
export function readLaterChanges(
  reader: StoreReader,
  { exportNumber = 0, exportPoint }: ExportMark,
): LaterChanges {
  const history =
    exportPoint === undefined ? [] : [...readHistory(reader, versionAt(exportPoint))].reverse();
  // Entries of the history without an export number cannot be placed, and are left out.
  const numbered = history.filter((change) => change.exportNumber !== undefined);
  const firstWithExportInForce = numbered.findIndex(
    (change) => change.exportNumber! >= exportNumber,
  );
  const changes = firstWithExportInForce < 0 ? numbered : numbered.slice(0, firstWithExportInForce);

  // The id of a change begins with the version of the store that it made.
  const lastVersion = Number.parseInt(changes.at(-1)?.id ?? "0", 10);
  return { changes, isUnsettled: (row) => (reader.get(row)?.version ?? 0) <= lastVersion };
}

/**
 * Whether the export was made from this store, so that the store version in its mark is valid here.
 */
export const isOwnExport = (reader: StoreReader, { exportPoint }: ExportMark): boolean =>
  exportPoint !== undefined && isOwnPoint(reader, exportPoint);

/**
 * Returns a warning if `next` is a new export that cannot be merged exactly, because the history
 * does not show everything that was changed after it.
 */
export function checkStaleExport(
  reader: StoreReader,
  inForce: ExportMark,
  next: ExportMark,
): string[] {
  const { exportNumber = 0, exportPoint } = next;
  const numberInForce = inForce.exportNumber ?? 0;
  if (exportPoint === undefined || isRollback(next)) return [];
  // An older export, or the one in force, is not new.
  if (exportNumber < numberInForce || isSameExport(inForce, next)) return [];

  // If changes were made while this export was in force, the rows already account for it.
  const version = versionAt(exportPoint);
  const history = readHistory(reader, version);
  const isHigher = exportNumber > numberInForce;
  if (isHigher && history.some((change) => change.exportPoint === exportPoint)) return [];

  // The merge is not exact in four cases: the export has the same number as the files in force; a
  // change was made while files with its number or a higher one were in force; the history has a
  // gap; or a later export with its number has been in force. That matters only if the store has
  // changed since the export.
  const isOvertaken = history.some((change) => (change.exportNumber ?? -1) >= exportNumber);
  const isStale =
    !isHigher ||
    isOvertaken ||
    hasGapAfter(reader, version) ||
    hasLaterExportWithSameNumber(reader, next);
  return isStale && reader.head().version > version ? [staleExportText("this export")] : [];
}

/**
 * Whether a later export with the same number has been in force. Changes that only that one has
 * would look as if they had been removed.
 */
function hasLaterExportWithSameNumber(reader: StoreReader, mark: ExportMark): boolean {
  // The rows count as unsettled, so that all changes of the export are listed.
  const later = { ...readLaterChanges(reader, mark), isUnsettled: () => true };
  // A row remembers in `taken` what the export with each number contained. Another value under this
  // number must come from another export.
  return [...findExportedChanges(reader, later, mark)].some(([key, { exportNumber, value }]) => {
    const row = reader.get({ scope: STEERING_SCOPE, key });
    const { taken = [] } = applySteeringRows(NO_OVERRIDES, row ? [row] : []).rows.get(key) ?? {};
    const remembered = taken.find((change) => change.exportNumber === exportNumber);
    return remembered !== undefined && !isSame(remembered.value, value);
  });
}

/**
 * Lists the keys of the rows that have not been written since the export. Returns none for an
 * export of another store.
 */
export function listKeysInExport(
  reader: StoreReader,
  mark: ExportMark,
  scope: string,
  prefix = "",
): string[] {
  if (!isOwnExport(reader, mark)) return [];
  return reader.keysBetween(scope, prefix, 0, versionAt(mark.exportPoint!));
}

/**
 * A zone that was created by API, and was changed after an export was written: by the API, or by an
 * editor of the export.
 */
export interface LaterZone {
  /** The settings at the time of the export. */
  readonly settings: ZoneSettings;
  /** The API has deleted the zone. */
  readonly wasDeleted: boolean;
  /** An editor has removed the zone from the export. */
  readonly isTakenOut?: true;
  /** An editor has changed a field that the API had changed. */
  readonly isEdited?: true;
}

/**
 * Finds the zones that the API has changed after the export, by apex. `scope` is that of their
 * rows. `isOlder` tests whether the row of a zone refers only to earlier exports; such a row is
 * included even if it has been written since.
 */
export function findZonesChangedAfterExport(
  reader: StoreReader,
  files: DesiredState,
  scope: string,
  isOlder: (apex: string) => boolean,
): Map<string, LaterZone> {
  const { changes, isUnsettled } = readLaterChanges(reader, files);
  const isOwn = changes.length > 0 && isOwnExport(reader, files);

  const zones = new Map<string, LaterZone>();
  // `zone` is set in a change of a zone's settings, and has the zone as it was before. Other
  // changes are grouped under undefined.
  for (const [apex, zoneChanges] of Map.groupBy(changes, ({ zone, apex }) => zone && apex)) {
    // The oldest change has replaced the settings that the export has. There are none if it has created the zone.
    const settings = zoneChanges[0]!.zone?.properties?.settings;
    if (apex === undefined || settings === undefined) continue;
    if (!isUnsettled({ scope, key: apex }) && !isOlder(apex)) continue;
    // An export of another store may never have had the zone.
    if (!isOwn && findZoneByApex(files, apex) === undefined) continue;

    // The history records a deletion with the tag null.
    zones.set(apex, { settings, wasDeleted: zoneChanges.some(({ zone }) => zone!.tag === null) });
  }
  return zones;
}

/**
 * For each zone that the API has changed since an export, returns its settings before the first of
 * these changes, by apex.
 */
export function readSettingsAtExport(
  reader: StoreReader,
  mark: ExportMark,
): Map<string, ZoneSettings> {
  const later = isOwnExport(reader, mark) ? readHistory(reader, versionAt(mark.exportPoint!)) : [];
  const byApex = Map.groupBy(later, ({ zone, apex }) => zone && apex);

  const settingsByApex = new Map<string, ZoneSettings>();
  for (const [apex, newestFirst] of byApex) {
    const settings = newestFirst.at(-1)!.zone?.properties?.settings;
    if (apex !== undefined && settings !== undefined) settingsByApex.set(apex, settings);
  }
  return settingsByApex;
}

/**
 * For each steering resource that was changed after the export, returns the change that the export
 * contains, by the key of its row. Its base is the value in the files from before the export. It is
 * marked as "ahead", since those files have not seen it.
 */
export function findExportedChanges(
  reader: StoreReader,
  { changes, isUnsettled }: LaterChanges,
  { exportNumber = 0 }: ExportMark,
): Map<string, TakenChange> {
  // Only the oldest change of a resource has replaced the value of the export.
  const handledKeys = new Set<string>();
  const exported = new Map<string, TakenChange>();
  for (const former of changes.flatMap(({ resources = [] }) => resources)) {
    // A change of a whole pool has already supplied the former values of all its endpoints.
    const pool = keyText({ kind: "pools", parent: "", id: former.parent });
    if (former.kind === "endpoints" && handledKeys.has(pool)) continue;
    if (handledKeys.has(keyText(former))) continue;

    for (const [key, value, inFiles] of listFormerRows(reader, former)) {
      if (handledKeys.has(key)) continue;
      handledKeys.add(key);
      if (isUnsettled({ scope: STEERING_SCOPE, key }))
        exported.set(key, { exportNumber, base: canonicalText(inFiles), value, isAhead: true });
    }
  }
  return exported;
}

/** The key of a row, its value before the change, and the value that the files had then. */
type FormerRow = readonly [key: string, value: unknown, inFiles: unknown];

/** The history has a pool as a whole, but the store has one row for its settings and one for each endpoint. */
function listFormerRows(reader: StoreReader, former: FormerResource): FormerRow[] {
  // `value` was served before the change. `inFiles` is recorded only if the files had another
  // value.
  const { value, inFiles = value } = former;
  if (former.kind !== "pools") return [[keyText(former), value, inFiles]];

  // Endpoints that were added later get a row too, with null: the export has seen the pool without
  // them.
  const apiEndpoints = readWrittenEndpoints(value);
  const fileEndpoints = readWrittenEndpoints(inFiles);
  const prefix = keyText({ kind: "endpoints", parent: former.id, id: "" });
  const storedIds = reader
    .keysBetween(STEERING_SCOPE, prefix, 0)
    .map((key) => resourceKeyFromText(key).id);
  const endpoints = [
    ...new Set([...apiEndpoints.keys(), ...fileEndpoints.keys(), ...storedIds]),
  ].map(
    (id): FormerRow => [prefix + id, apiEndpoints.get(id) ?? null, fileEndpoints.get(id) ?? null],
  );
  return [[keyText(former), omitPoolEndpoints(value), omitPoolEndpoints(inFiles)], ...endpoints];
}
