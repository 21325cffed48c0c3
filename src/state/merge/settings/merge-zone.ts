// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the changes of one zone of the API with the next files. Its settings are merged like any value. A deletion always
 * holds against files that have not seen it, and a zone that is created afterwards is another zone. Otherwise the records
 * of one customer could return in the zone of the next.
 */

import { getOrCompute } from "../../../base/common/remembered.ts";
import { findZoneByApex } from "../../../steering/resource/changes.ts";
import { hasOwnFile } from "../../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../../steering/resource/types.ts";
import { decodeApiZoneSettings, hasPrimaries } from "../../../steering/resource/zone-settings.ts";
import type { StoreReader } from "../../store/reader.ts";
import { listUnseen, markSeen, mergeChanges, OPEN, type Outcome } from "../changes.ts";
import { readConfigPast, ZONES_PAST_SCOPE } from "../configuration.ts";
import { hasConflictIn } from "../fields.ts";
import { NO_PAST, type Past, type StoredFiles, UNREADABLE_PAST } from "../past.ts";
import { hasSeen, type Step } from "../positions.ts";
import { FIELDS, type Field, type FieldTexts, fieldText, readFieldTexts } from "./fields.ts";
import {
  DELETION,
  decodeZonePast,
  isCreation,
  isDeletion,
  listSinceDeletion,
  listZoneChanges,
  type ReadTexts,
  sumSettings,
  toStoredChange,
  type ZoneAtExport,
  type ZoneChange,
} from "./zone-changes.ts";
import { changedFields, hasSameRole, type ZoneRow } from "./zone-row.ts";

/** All that is the same for each zone. */
export interface ZonesStep {
  readonly past: Past;
  /** By apex. Null if the history no longer shows what the export had. */
  readonly atExport: ReadonlyMap<string, ZoneAtExport | null>;
  readonly readTexts: ReadTexts;
}

export interface MergedZone {
  readonly row: ZoneRow;
  /** The past to store; null deletes it. Absent if it stays. */
  readonly pastText?: string | null;
  /** One message for each setting that the files override. */
  readonly overridden: readonly string[];
  /** Files that have not seen the zone take it over. */
  readonly isAdopted: boolean;
  /** They make a zone with records a secondary or a forwarded one. Storing that would cost it its records. */
  readonly hidesRecords: boolean;
}

/** `scope` is that of the rows. Without a reader, or if it fails, nothing is recorded. */
export function readZonesStep(
  files: DesiredState,
  reader: StoreReader | null,
  scope: string,
  known?: StoredFiles,
): ZonesStep {
  const textsBySettings = new Map<string, FieldTexts>();
  const readTexts: ReadTexts = (settings) =>
    getOrCompute(textsBySettings, JSON.stringify(settings), () =>
      readFieldTexts(files, decodeApiZoneSettings(settings, files)),
    );
  if (reader === null) return { past: NO_PAST, atExport: new Map(), readTexts };

  try {
    const past = readConfigPast(reader, ZONES_PAST_SCOPE, files, known);
    return { past, atExport: findZonesAtExport(reader, scope, past, readTexts), readTexts };
  } catch {
    return { past: UNREADABLE_PAST, atExport: new Map(), readTexts };
  }
}

function findZonesAtExport(reader: StoreReader, scope: string, past: Past, readTexts: ReadTexts) {
  const atExport = new Map<string, ZoneAtExport | null>();
  if (past.sinceExport === null) {
    for (const apex of reader.keysBetween(scope, "", past.step.exportedAt!))
      atExport.set(apex, null);
    return atExport;
  }

  // An entry that has changed settings has `zone`: the `properties` before it, and the `tag` null if it deleted the zone.
  // So the first entry of a zone has the settings of the export.
  const byApex = Map.groupBy(past.sinceExport, ({ zone, apex }) => zone && apex);
  for (const [apex, entries] of byApex) {
    if (apex === undefined) continue;
    const settings = entries[0]!.zone!.properties?.settings ?? null;
    const wasDeleted = entries.some(({ zone }) => zone!.tag === null);
    atExport.set(apex, { texts: settings && readTexts(settings), settings, wasDeleted });
  }
  return atExport;
}

/** Returns null if the row needs no change. */
export function mergeZone(
  step: ZonesStep,
  files: DesiredState,
  apex: string,
  row: ZoneRow,
): MergedZone | null {
  const { past, readTexts } = step;
  const zone = findZoneByApex(files, apex);
  // After a rollback or a new export, other changes count as seen, so even a row that still fits may have to change.
  const needsPast = !past.step.isEdit && (row.wasInFiles || past.step.exportedAt !== undefined);
  if (!needsPast && isUntouched(files, zone, row)) return null;

  const inFile = zone ? readFieldTexts(files, zone) : null;
  const found = step.atExport.get(apex);
  const atExport = found === null ? guessZoneAtExport(row, inFile) : found;
  const pastText = row.wasInFiles ? past.read(apex) : null;
  const earlier = decodeZonePast(pastText, readTexts);
  const all = listZoneChanges(past.step, earlier, row, readTexts, atExport);

  const outcome = mergeZoneChanges(past.step, separateZones(past.step, all, zone), zone, inFile);
  const next = toRow(past.step, files, row, outcome, inFile);
  // A zone that no files have had needs no past.
  const isOnlyOfApi =
    !row.wasInFiles && inFile === null && outcome.changes.every(({ version }) => version === OPEN);
  const nextText = isOnlyOfApi ? null : past.encode(outcome.changes.map(toStoredChange));

  const isCreationUnseen = listUnseen(past.step.to, listSinceDeletion(all)).some(isCreation);
  const isAdopted = zone !== undefined && isCreationUnseen && !outcome.isIgnored;
  const hidesRecords = isAdopted && !hasOwnFile(zone) && !hasPrimaries(all.at(-1)!.settings!);
  const overridden = describeConflicts(files, apex, all, outcome, isAdopted ? zone : undefined);
  if (hidesRecords)
    overridden.push(
      `all records of the zone ${apex}, set by API, are not served until the zone is removed from the files`,
    );
  return {
    row: nextText === null ? next : { ...next, wasInFiles: true },
    ...(nextText !== pastText && { pastText: nextText }),
    overridden,
    isAdopted,
    hidesRecords,
  };
}

/** Whether the files still have what the row assumes: the zone that it deletes, no zone where it adds one, or its bases. */
function isUntouched(files: DesiredState, zone: Zone | undefined, row: ZoneRow): boolean {
  const { settings, exported, isDeleted } = row;
  if (isDeleted) return zone !== undefined;
  if (exported === undefined) return settings === null || zone === undefined;
  if (zone === undefined) return false;

  const fields = changedFields(exported);
  if (fields.length > 0 && !hasSameRole(zone, exported.settings)) return false;
  return fields.every((field) => exported.bases[field] === fieldText(files, zone, field));
}

/** Without the history, the files stand in for the export as it was written, so all later changes stay. */
function guessZoneAtExport(row: ZoneRow, inFile: FieldTexts | null): ZoneAtExport | undefined {
  if (!row.settings && !row.wasInFiles) return undefined;
  const settings = row.settings ?? row.exported?.settings ?? {};
  return { texts: inFile, settings: inFile === null ? null : settings, wasDeleted: false };
}

/** Older files that have not seen the last of two creations mean the earlier zone. So a deletion is put between the two. */
function separateZones(step: Step, changes: readonly ZoneChange[], zone: Zone | undefined) {
  if (zone === undefined || step.isEdit) return changes;

  const createdAt = changes.findLastIndex(isCreation);
  const hasEarlierZone = createdAt > 0 && !isDeletion(changes[createdAt - 1]!);
  if (!hasEarlierZone || hasSeen(step.to, changes[createdAt]!)) return changes;

  const { version, seenBy } = changes[createdAt]!;
  return changes.toSpliced(createdAt, 0, { ...DELETION, version, seenBy });
}

interface ZoneOutcome extends Outcome<ZoneChange> {
  /** The zone in the files is one that the API has deleted. */
  readonly isIgnored: boolean;
}

/** An unseen deletion ends a zone. Only the changes after it are merged, as those of a zone that the files lack. */
function mergeZoneChanges(
  step: Step,
  changes: readonly ZoneChange[],
  zone: Zone | undefined,
  inFile: FieldTexts | null,
): ZoneOutcome {
  const end = changes.findLastIndex((change) => isDeletion(change) && !hasSeen(step.to, change));
  const ended = changes.slice(0, end + 1);
  const rest = changes.slice(end + 1);
  const isIgnored = zone !== undefined && ended.length > 0;

  // The settings of a primary do not fit a secondary, nor the reverse.
  const settings = rest.at(-1)?.settings;
  const hasOtherRole = !isIgnored && !!zone && !!settings && !hasSameRole(zone, settings);
  const rules = { isOverridden: hasOtherRole, isAddedWhole: true };
  const outcome = mergeChanges(step, rest, isIgnored ? null : inFile, rules);

  // Files that lack the zone agree with its deletion.
  const earlier = ended.map((change) =>
    isIgnored || hasSeen(step.to, change) ? change : markSeen(step, change),
  );
  return { ...outcome, changes: [...earlier, ...outcome.changes], isIgnored };
}

/** Returns the row for a zone of the API alone (`settings`), of the files and the API (`exported`), or of the files alone. */
function toRow(
  step: Step,
  files: DesiredState,
  row: ZoneRow,
  { value, changes, isIgnored }: ZoneOutcome,
  inFile: FieldTexts | null,
): ZoneRow {
  const sinceDeletion = listSinceDeletion(changes);
  const sinceCreation = sinceDeletion.slice(Math.max(0, sinceDeletion.findLastIndex(isCreation)));
  const hasSettings = value !== null && sinceCreation.length > 0;
  const settings = hasSettings ? sumSettings(sinceCreation) : null;
  if (isIgnored) return { settings, isDeleted: true };
  if (settings === null || inFile === null) return { settings };

  // A zone that is written into the files by hand belongs to them alone, also after further edits (`row.settings` is null).
  const isOfExport = files.exportPoint !== undefined && (row.settings !== null || !step.isEdit);
  const served = FIELDS.filter((field) => (value as FieldTexts)[field] !== inFile[field]);
  if (!row.exported && !isOfExport && served.length === 0) return { settings: null };

  const bases = Object.fromEntries(served.map((field) => [field, inFile[field]]));
  return { settings: null, exported: { settings, bases } };
}

/** `adopting` is the zone in the files, if they take it over without having seen it. */
function describeConflicts(
  files: DesiredState,
  apex: string,
  changes: readonly ZoneChange[],
  { value, wanted, conflicts }: ZoneOutcome,
  adopting: Zone | undefined,
): string[] {
  const settings = changes.at(-1)?.settings ?? {};
  const isSetByApi = (field: Field): boolean =>
    adopting
      ? field in settings
      : changes.some(({ before, after }) => before && after && before[field] !== after[field]);
  const isReplaced = (field: Field): boolean => {
    const text = (wanted as FieldTexts)[field];
    return text !== undefined && text !== (value as FieldTexts | null)?.[field];
  };
  const lost: string[] = FIELDS.filter(
    (field) => hasConflictIn(conflicts, field) && isSetByApi(field) && isReplaced(field),
  );
  const isCatalog = adopting && decodeApiZoneSettings(settings, files).transfer.catalog;
  if (isCatalog && !adopting.transfer.catalog) lost.push("catalog");

  return lost.map((field) => `${field} of the zone ${apex}, set by API, is replaced by the files`);
}
