// SPDX-License-Identifier: Apache-2.0
/**
 * Follows a zone of the API into the files and back. An export puts it into the files, where the API can still change
 * its settings (field-changes.ts) and delete it. With files from before the export it is a zone of the API again.
 * home.ts lists the states of its row.
 */

import { sameValue } from "../../../base/common/same-value.ts";
import { isRollback, zoneAt } from "../../../steering/resource/changes.ts";
import { hasOwnFile } from "../../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../../steering/resource/types.ts";
import {
  decodeSettings,
  hasPrimaries,
  type ZoneSettings,
} from "../../../steering/resource/zone-settings.ts";
import type { LaterZone } from "../after-export.ts";
import { addCrossing, isRolledBack, predatesUptake } from "../uptake.ts";
import { addExportValue, dropRestoredEdit, findChange, settleChanges } from "./field-changes.ts";
import { FIELDS, type Field, fieldText, isAlike } from "./fields.ts";
import {
  type Adoption,
  changedFields,
  type Exported,
  type FieldChange,
  isDeleted,
  lastNumberIn,
  type ZoneHome,
  zoneOfFiles,
} from "./home.ts";

/** The row as it is to be beside these files; the same object if it is up to date. */
export function settleHome<T extends ZoneHome>(files: DesiredState, apex: string, row: T): T {
  const settled = settleByNumber(files, apex, row);
  const { adopted } = settled;
  if (adopted === undefined || zoneAt(files, apex)) return settled;
  return settleByRevision(files, settled, adopted);
}

/** These files lack a zone that other files have adopted. Only the revisions show if they have removed it or are older. */
function settleByRevision<T extends ZoneHome>(files: DesiredState, row: T, adopted: Adoption): T {
  // A rollback has given the zone back to the API. Files that have seen the adoption remove it again.
  if (row.settings !== null) {
    if (!isAdoptedAgain(files, adopted)) return row;
    const adoption = { ...addCrossing(adopted, files), settings: row.settings };
    return { ...row, settings: null, adopted: adoption };
  }
  if (isRolledBack(adopted) || hasSeenAdoption(files, adopted)) return row;

  // The files are older than the adoption, so the zone returns to the API.
  const { adopted: _, removed, ...rest } = row;
  const { settings } = removed ?? adopted;
  const { firstNumber = 0, isRolledBack: __, ...earlier } = removed ?? {};
  if (firstNumber > (files.exportNumber ?? 0)) {
    const wasExported = { ...earlier, exportNumber: firstNumber };
    return { ...rest, adopted, settings, wasExported } as T;
  }
  if (settings === undefined) return row;
  return { ...rest, settings, adopted: addCrossing(adopted, files) } as T;
}

const hasSeenAdoption = (files: DesiredState, adopted: Adoption): boolean =>
  !predatesUptake(adopted, files) && !isRolledBack(adopted, files);

/** Whether the files have come forward again after a rollback. */
const isAdoptedAgain = (files: DesiredState, adopted: Adoption): boolean =>
  isRolledBack(adopted) && hasSeenAdoption(files, adopted);

/** Takes one step from state to state, and calls itself until the row fits the export number of the files. */
function settleByNumber<T extends ZoneHome>(files: DesiredState, apex: string, row: T): T {
  const { exportNumber = 0 } = files;
  const { settings, exported, removed, deletedUntil, wasDeleted } = row;
  const isWritten = zoneAt(files, apex) !== undefined;

  // The files have dropped a deleted zone.
  if (!isWritten && deletedUntil !== undefined && exportNumber <= deletedUntil) {
    const deletion = { until: deletedUntil, after: exportNumber };
    return settleByNumber(files, apex, { ...row, deletedUntil: undefined, wasDeleted: deletion });
  }

  // They have it again. If it is a new zone in a later export, the earlier exports must not replace that.
  if (isWritten && wasDeleted !== undefined) {
    const keepsDeletion = isDeleted(files, row) || exportNumber > wasDeleted.until;
    const until = keepsDeletion ? wasDeleted.until : undefined;
    return settleByNumber(files, apex, { ...row, deletedUntil: until, wasDeleted: undefined });
  }

  if (settings !== null) return settleZoneOfApi(files, apex, row, settings);

  // The files have a removed zone again, or are older than its export. After an edit it is a zone of the files alone.
  const zone = zoneOfFiles(files, apex, row);
  if (removed !== undefined && (zone !== undefined || exportNumber < removed.exportNumber)) {
    const { isRolledBack: wasRolledBack, ...earlier } = removed;
    const isItsExport =
      exportNumber >= removed.exportNumber && exportNumber <= lastNumberIn(removed);
    const restored = isRollback(files) || (wasRolledBack && isItsExport) ? earlier : undefined;
    return settleByNumber(files, apex, { ...row, exported: restored, removed: undefined });
  }

  if (exported === undefined) return row;
  const uncovered = dropRestoredEdit(files, exported);
  if (uncovered !== exported) return settleByNumber(files, apex, { ...row, exported: uncovered });
  return settleExportedZone(files, zone, row, exported);
}

/** The zone has belonged to the API so far. */
function settleZoneOfApi<T extends ZoneHome>(
  files: DesiredState,
  apex: string,
  row: T,
  settings: ZoneSettings,
): T {
  const { exportNumber = 0, revision } = files;
  const { wasExported: _, ...rest } = row;
  const zone = zoneOfFiles(files, apex, row);
  const resumed = resumeExport(files, row);

  // Files that have seen its export and lack the zone have removed it.
  if (zone === undefined)
    return resumed ? ({ ...rest, settings: null, removed: asRemoved(files, resumed) } as T) : row;

  // The files name a primary of the API without giving it a file. That mistake must not cost the zone its records.
  if (!hasOwnFile(zone) && !hasPrimaries(settings)) return row;

  if (resumed)
    return settleByNumber(files, apex, { ...rest, settings: null, exported: resumed } as T);

  // The files get the zone for the first time, by an export or by hand.
  const exported = exportNumber === 0 ? undefined : { exportNumber, settings, changes: [] };
  const { adopted = {} } = row;
  const uptake = isAdoptedAgain(files, adopted) ? addCrossing(adopted, files) : { revision };
  const adoption = revision && { adopted: { ...uptake, ...(!exported && { settings }) } };
  return { ...rest, settings: null, exported, ...adoption } as T;
}

/** The zone has been in the files so far. `zone`: as these files have it. */
function settleExportedZone<T extends ZoneHome>(
  files: DesiredState,
  zone: Zone | undefined,
  row: T,
  exported: Exported,
): T {
  const { exportNumber = 0 } = files;
  if (zone === undefined) {
    const isOlder = exportNumber < exported.exportNumber;
    const nextHome = isOlder
      ? { settings: exported.settings, wasExported: exported }
      : { removed: asRemoved(files, exported) };
    return { ...row, exported: undefined, ...nextHome };
  }

  const lowestNumber = Math.min(exportNumber, exported.exportNumber);
  const lastNumber = Math.max(exportNumber, lastNumberIn(exported));
  const losesNumber = exportNumber === 0 && exported.exportNumber > 0;
  const next = {
    ...exported,
    ...(lastNumber > lowestNumber && { lastNumber }),
    ...(losesNumber && { firstNumber: exported.exportNumber }),
    exportNumber: lowestNumber,
    changes: settleChanges(files, zone, exported),
  };
  return sameValue(next, exported) ? row : { ...row, exported: next };
}

const asRemoved = (files: DesiredState, exported: Exported): Exported =>
  isRollback(files) ? { ...exported, isRolledBack: true } : exported;

/** If the files have come forward to the export again: `wasExported` with the changes that the API has made meanwhile. */
function resumeExport(
  files: DesiredState,
  { settings, wasExported }: ZoneHome,
): Exported | undefined {
  const { exportNumber = 0 } = files;
  if (!settings || !wasExported || exportNumber < wasExported.exportNumber) return undefined;

  const before = decodeSettings(wasExported.settings, files);
  const now = decodeSettings(settings, files);
  const changes = FIELDS.flatMap((field): FieldChange | [] => {
    const earlier = findChange(wasExported, field);
    if (isAlike(files, before, now, field)) return earlier ?? [];
    if (earlier) return { field, base: earlier.base, said: earlier.said ?? {} };

    const base = fieldText(files, before, field);
    return { field, base, said: { [wasExported.exportNumber]: base } };
  });
  return { ...wasExported, settings, changes };
}

/** The row of a zone that was changed after these files were exported, as if they had been in force then. */
export function withLater<T extends ZoneHome>(files: DesiredState, row: T, later: LaterZone): T {
  const { exportNumber = 0 } = files;
  const { settings, wasDeleted, isTakenOut, isEdited } = later;
  const asExported = { exportNumber, settings, changes: [] };
  if (isTakenOut) return { ...row, settings: null, removed: asExported };
  if (isEdited) return markAllTaken(files, row);
  if (wasDeleted) return { ...row, deletedUntil: exportNumber, wasDeleted: undefined };

  if (row.settings !== null) {
    // An earlier export that was rolled back may have had the zone too.
    const hasEarlierExport =
      row.wasExported !== undefined && row.wasExported.exportNumber < exportNumber;
    if (!hasEarlierExport) return { ...row, wasExported: asExported };
    return { ...markAllTaken(files, { ...row, settings }), settings: row.settings };
  }
  if (row.exported === undefined) return row;

  const seen = decodeSettings(settings, files);
  const changes = row.exported.changes.map((change) => ({
    ...change,
    said: addExportValue(change.said, exportNumber, fieldText(files, seen, change.field)),
  }));
  return { ...row, exported: { ...row.exported, changes } };
}

/** Whether an export that was written with this row no longer has a field as the API had changed it. */
export function isEditedIn(files: DesiredState, zone: Zone | undefined, row: ZoneHome): boolean {
  const exported = row.exported ?? resumeExport(files, row);
  return changedFields(exported).some(
    (field) => !zone || !isAlike(files, zone, decodeSettings(exported!.settings, files), field),
  );
}

/** The export was written with all changes of the row, whatever it says now. */
function markAllTaken<T extends ZoneHome>(files: DesiredState, row: T): T {
  const { exportNumber = 0 } = files;
  const exported = row.exported ?? resumeExport(files, row);
  if (exported === undefined) return row;

  const ours = decodeSettings(exported.settings, files);
  const changes = exported.changes.map(({ wasTakenBy = exportNumber, ...change }) => {
    const said = addExportValue(change.said, exportNumber, fieldText(files, ours, change.field));
    return { takenBy: wasTakenBy, ...change, said };
  });
  return { ...row, [row.exported ? "exported" : "wasExported"]: { ...exported, changes } };
}

/** One line for each change by API that these files override. */
export function overriddenIn(files: DesiredState, apex: string, row: ZoneHome): string[] {
  const { settings, exported } = settleHome(files, apex, row);
  const before = row.exported ?? resumeExport(files, row);
  const zone = zoneOfFiles(files, apex, row);

  // A change can end without a loss: the API has restored an edit that these files have too.
  const isInFiles = (field: Field): boolean =>
    zone !== undefined && isAlike(files, zone, decodeSettings(before!.settings, files), field);
  const isLost = ({ field }: FieldChange): boolean =>
    settings === null && !(exported && findChange(exported, field)) && !isInFiles(field);
  const isUnseen = ({ takenBy, wasTakenBy }: FieldChange): boolean =>
    (takenBy ?? wasTakenBy ?? Number.POSITIVE_INFINITY) > (files.exportNumber ?? 0);

  return (before?.changes ?? [])
    .filter((change) => isLost(change) && isUnseen(change))
    .map(({ field }) => replacedText(field, apex));
}

/** The versions of one zone that show what an export overrides. */
export interface ZoneVersions {
  /** Before the API's first change after the export was written. */
  readonly atExport: ZoneSettings;
  /** As served so far. Undefined if that is not known. */
  readonly inForce?: Zone | undefined;
  /** As served with the export. Undefined if it removes the zone. */
  readonly next: Zone | undefined;
}

/**
 * The same for changes that count as taken up, although they are later than this export. Example: the files have `.1`,
 * and the API sets `.2`. An export is edited to `.3`, and the API sets `.1` again. The files in force take that up at
 * once, so the export seems to have seen it.
 */
export function lostAfterExport(
  files: DesiredState,
  apex: string,
  row: ZoneHome,
  versions: ZoneVersions,
): string[] {
  const exported = row.exported ?? resumeExport(files, row);
  if (exported === undefined) return [];

  // An edit that the API has only restored is no change of the API.
  const uncovered = dropRestoredEdit(files, exported);
  if (uncovered !== exported)
    return lostAfterExport(files, apex, { ...row, exported: uncovered }, versions);

  const { atExport, inForce, next } = versions;
  const ours = decodeSettings(exported.settings, files);
  const seen = decodeSettings(atExport, files);
  const wasServed = ({ field, base }: FieldChange): boolean =>
    inForce ? isAlike(files, inForce, ours, field) : base === fieldText(files, ours, field);
  const isConflict = ({ field }: FieldChange): boolean =>
    !isAlike(files, ours, seen, field) &&
    (next === undefined || [ours, seen].every((side) => !isAlike(files, next, side, field)));

  return exported.changes
    .filter((change) => wasServed(change) && isConflict(change))
    .map(({ field }) => replacedText(field, apex));
}

/** The same for files that get a zone of the API, if their author has not seen it. */
export function lostByAdoption(files: DesiredState, apex: string, row: ZoneHome): string[] {
  const { settings } = row;
  const zone = zoneOfFiles(files, apex, row);
  if (settings === null || zone === undefined || resumeExport(files, row)) return [];

  const ours = decodeSettings(settings, files);
  const lost = FIELDS.filter((field) => field in settings && !isAlike(files, zone, ours, field));
  const lines = lost.map((field) => replacedText(field, apex));
  if (ours.transfer.catalog && !zone.transfer.catalog) lines.push(replacedText("catalog", apex));
  if (!hasOwnFile(zone) && !hasPrimaries(settings))
    lines.push(
      `all records of the zone ${apex}, set by API, are not served until the zone is removed from the files`,
    );
  return lines;
}

const replacedText = (field: Field | "catalog", apex: string): string =>
  `${field} of the zone ${apex}, set by API, is replaced by the files`;

export const ignoredZoneText = (apex: string): string =>
  `${apex}: its file and settings in the new revision are ignored, because the zone is managed by API. To edit it as a file, run \`azimuth export\` and edit that export`;
