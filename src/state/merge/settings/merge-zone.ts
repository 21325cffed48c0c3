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
import { NO_PAST, type Past, type StoredFiles, UNREADABLE_PAST } from "../past.ts";
import { hasSeen } from "../positions.ts";
import { FIELDS, type FieldTexts, fieldText, readFieldTexts } from "./fields.ts";
import {
  DELETION,
  decodeZonePast,
  isCreation,
  isDeletion,
  listOfLastZone,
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
  const atExport = new Map<string, ZoneAtExport | null>();
  const withoutStore = { past: NO_PAST, atExport: new Map(), readTexts };
  if (reader === null) return withoutStore;

  try {
    const past = readConfigPast(reader, ZONES_PAST_SCOPE, files, known);
    for (const apex of past.later === null
      ? reader.keysBetween(scope, "", past.step.exportedAt!)
      : [])
      atExport.set(apex, null);

    for (const [apex, changes] of Map.groupBy(
      past.later ?? [],
      (change) => change.zone && change.apex,
    )) {
      if (apex === undefined) continue;
      const settings = changes[0]!.zone!.properties?.settings ?? null;
      const wasDeleted = changes.some(({ zone }) => zone!.tag === null);
      atExport.set(apex, { texts: settings && readTexts(settings), settings, wasDeleted });
    }
    return { past, atExport, readTexts };
  } catch {
    return { ...withoutStore, past: UNREADABLE_PAST };
  }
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
  const needsPast = !past.step.isEdit && (row.wasInFiles || past.step.exportedAt !== undefined);
  if (!needsPast && isUntouched(files, zone, row)) return null;

  const inFile = zone ? readFieldTexts(files, zone) : null;
  const found = step.atExport.get(apex);
  // Without the history, the files stand in for the export as it was written, so all later changes stay.
  const standIn = {
    texts: inFile,
    settings: inFile && (row.settings ?? row.exported?.settings ?? {}),
    wasDeleted: false,
  };
  const atExport = found === null ? (row.settings || row.wasInFiles ? standIn : undefined) : found;

  const pastText = row.wasInFiles ? past.read(apex) : null;
  const all = listZoneChanges(
    past.step,
    decodeZonePast(pastText, readTexts),
    row,
    readTexts,
    atExport,
  );
  const outcome = mergeZoneChanges(step, separateZones(step, all, zone), zone, inFile);
  const next = toRow(step, files, row, outcome, inFile);

  // A zone that no files have had needs no past.
  const isOnlyOfApi =
    !row.wasInFiles && inFile === null && outcome.changes.every(({ version }) => version === OPEN);
  const nextText = isOnlyOfApi ? null : past.encode(outcome.changes.map(toStoredChange));
  const creation = listUnseen(past.step.to, listOfLastZone(all)).find(isCreation);
  const isAdopted = zone !== undefined && creation !== undefined && !outcome.isIgnored;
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

function isUntouched(files: DesiredState, zone: Zone | undefined, row: ZoneRow): boolean {
  const { settings, exported, isDeleted } = row;
  if (isDeleted) return zone !== undefined;
  if (exported === undefined) return settings === null || zone === undefined;

  const fields = changedFields(exported);
  return (
    zone !== undefined &&
    (fields.length === 0 || hasSameRole(zone, exported.settings)) &&
    fields.every((field) => exported.bases[field] === fieldText(files, zone, field))
  );
}

/** Older files that have a zone of this name, and have seen an earlier creation, mean that earlier zone. */
function separateZones(
  { past: { step } }: ZonesStep,
  changes: readonly ZoneChange[],
  zone: Zone | undefined,
) {
  const last = changes.findLastIndex(isCreation);
  const earlier = listOfLastZone(changes.slice(0, Math.max(0, last)));
  const meansEarlier =
    zone && !step.isEdit && earlier.length > 0 && !hasSeen(step.to, changes[last]!);
  if (!meansEarlier) return changes;

  const { version, seenBy } = changes[last]!;
  return changes.toSpliced(last, 0, { ...DELETION, version, seenBy });
}

interface ZoneOutcome extends Outcome<ZoneChange> {
  /** The zone in the files is one that the API has deleted. */
  readonly isIgnored: boolean;
}

function mergeZoneChanges(
  { past: { step } }: ZonesStep,
  changes: readonly ZoneChange[],
  zone: Zone | undefined,
  inFile: FieldTexts | null,
): ZoneOutcome {
  const unseen = listUnseen(step.to, changes);
  const ended = changes.slice(0, changes.lastIndexOf(unseen.findLast(isDeletion)!) + 1);
  const isIgnored = zone !== undefined && ended.length > 0;
  const rest = changes.slice(ended.length);

  // The settings of a primary do not fit a secondary, nor the reverse.
  const settings = rest.at(-1)?.settings;
  const isOverridden =
    !isIgnored && zone !== undefined && !!settings && !hasSameRole(zone, settings);
  const outcome = mergeChanges(step, rest, isIgnored ? null : inFile, {
    isOverridden,
    isAddedWhole: true,
  });
  // Files that lack the zone agree with its deletion.
  const earlier = ended.map((change) =>
    isIgnored || hasSeen(step.to, change) ? change : markSeen(step, change),
  );
  return { ...outcome, changes: [...earlier, ...outcome.changes], isIgnored };
}

function toRow(
  { past: { step } }: ZonesStep,
  files: DesiredState,
  row: ZoneRow,
  { value, changes, isIgnored }: ZoneOutcome,
  inFile: FieldTexts | null,
): ZoneRow {
  const ofLastZone = listOfLastZone(changes);
  const sinceCreation = ofLastZone.slice(Math.max(0, ofLastZone.findLastIndex(isCreation)));
  const settings = sinceCreation.length === 0 ? null : sumSettings(sinceCreation);
  if (isIgnored) return { settings: value === null ? null : settings, isDeleted: true };
  if (value === null || inFile === null) return { settings: value === null ? null : settings };

  // A zone that is written into the files by hand belongs to them alone.
  const isOfExport = files.exportPoint !== undefined && (row.settings !== null || !step.isEdit);
  const served = FIELDS.filter((field) => (value as FieldTexts)[field] !== inFile[field]);
  if (settings === null || !(row.exported || isOfExport || served.length > 0))
    return { settings: null };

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
  const lost: string[] = FIELDS.filter(
    (field) =>
      conflicts.some(([name = field]) => name === field) &&
      (adopting
        ? field in settings
        : changes.some(({ before, after }) => before && after && before[field] !== after[field])) &&
      (wanted as FieldTexts)[field] !== undefined &&
      (wanted as FieldTexts)[field] !== (value as FieldTexts | null)?.[field],
  );
  const isCatalog = adopting && decodeApiZoneSettings(settings, files).transfer.catalog;
  if (isCatalog && !adopting.transfer.catalog) lost.push("catalog");

  return lost.map((field) => `${field} of the zone ${apex}, set by API, is replaced by the files`);
}
