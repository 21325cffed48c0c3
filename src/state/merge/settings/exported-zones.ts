// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks who owns the settings of a zone that was created by API, as the configuration files
 * change. An export moves the zone into the files, where the API can still change its settings
 * (field-changes.ts) and delete it. After a rollback to files from before the export, it belongs to
 * the API again. Files can also "adopt" the zone, by listing it without an export. To "settle" the
 * zone's row in the store is to update it for the files in force.
 *
 * The fields of the row (home.ts):
 *   settings       set while the API owns the zone, and otherwise null
 *   exported       set while the files have the zone from an export
 *   wasExported    the former `exported`, after older files have given the zone back to the API
 *   removed        the former `exported`, after later files have dropped the zone
 *   deletedUntil   the API has deleted the zone; that holds for all files up to this export number
 *   wasDeleted     the former `deletedUntil`, while the files lack the zone
 *   adopted        the revision of a cluster that first had the zone, and its "crossings": the
 *                  rollbacks past that revision, and the returns (../uptake.ts)
 *
 * Exports are numbered from 1, and files that come from none have the number 0. An export has
 * "taken up" a change of a field if it contains that change (`takenBy`).
 */

import { sameValue } from "../../../base/common/same-value.ts";
import { findZoneByApex, isRollback } from "../../../steering/resource/changes.ts";
import { hasOwnFile } from "../../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../../steering/resource/types.ts";
import {
  decodeApiZoneSettings,
  hasPrimaries,
  type ZoneSettings,
} from "../../../steering/resource/zone-settings.ts";
import type { LaterZone } from "../after-export.ts";
import { addCrossing, isRolledBack, predatesUptake } from "../uptake.ts";
import { addExportValue, dropRestoredEdit, findChange, settleChanges } from "./field-changes.ts";
import { FIELDS, fieldText, isAlike } from "./fields.ts";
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

/** Updates the row for these files. Returns the same object if it is up to date. */
export function settleHome<T extends ZoneHome>(files: DesiredState, apex: string, row: T): T {
  const settled = settleByNumber(files, apex, row);
  const { adopted } = settled;
  if (adopted === undefined || findZoneByApex(files, apex)) return settled;
  return settleByRevision(files, settled, adopted);
}

/**
 * Settles a zone that other files have adopted, and that these files lack. Only the revisions show
 * whether they have removed it or are older.
 */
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
  // The settings come from the export that was removed, or else from the adoption.
  const { settings } = removed ?? adopted;
  const { firstNumber = 0, isRolledBack: __, ...formerExport } = removed ?? {};
  // The zone was first exported with a higher number than these files have, so it resumes when that
  // export returns. Otherwise the rollback is recorded as a crossing (../uptake.ts).
  if (firstNumber > (files.exportNumber ?? 0)) {
    const wasExported = { ...formerExport, exportNumber: firstNumber };
    return { ...rest, adopted, settings, wasExported } as T;
  }
  if (settings === undefined) return row;
  return { ...rest, settings, adopted: addCrossing(adopted, files) } as T;
}

const hasSeenAdoption = (files: DesiredState, adopted: Adoption): boolean =>
  !predatesUptake(adopted, files) && !isRolledBack(adopted, files);

/**
 * Whether the adoption was rolled back, and these files have seen it: they have come forward again.
 */
const isAdoptedAgain = (files: DesiredState, adopted: Adoption): boolean =>
  isRolledBack(adopted) && hasSeenAdoption(files, adopted);

/**
 * Settles the row by the export number of the files. A branch that only moves a field, such as
 * `deletedUntil` to `wasDeleted`, calls this function again with the new row.
 */
function settleByNumber<T extends ZoneHome>(files: DesiredState, apex: string, row: T): T {
  const { exportNumber = 0 } = files;
  const { settings, exported, removed, deletedUntil, wasDeleted } = row;
  const isInFiles = findZoneByApex(files, apex) !== undefined;

  // The API has deleted the zone, and now the files lack it too.
  if (!isInFiles && deletedUntil !== undefined && exportNumber <= deletedUntil) {
    const deletion = { until: deletedUntil, after: exportNumber };
    return settleByNumber(files, apex, { ...row, deletedUntil: undefined, wasDeleted: deletion });
  }

  // The files have the deleted zone again. The deletion returns if it applies to these files. It is
  // also kept if they are a later export with a new zone of that name, so that earlier exports do
  // not replace the new zone. Otherwise an editor has added the zone, and the deletion ends.
  if (isInFiles && wasDeleted !== undefined) {
    const keepsDeletion = isDeleted(files, row) || exportNumber > wasDeleted.until;
    const until = keepsDeletion ? wasDeleted.until : undefined;
    return settleByNumber(files, apex, { ...row, deletedUntil: until, wasDeleted: undefined });
  }

  if (settings !== null) return settleZoneOfApi(files, apex, row, settings);

  // Files had removed the zone. These files have it again, or are older than its export, so the
  // removal ends.
  const zone = zoneOfFiles(files, apex, row);
  if (removed !== undefined && (zone !== undefined || exportNumber < removed.exportNumber)) {
    const { isRolledBack: wasRolledBack, ...formerExport } = removed;
    const isItsExport =
      exportNumber >= removed.exportNumber && exportNumber <= lastNumberIn(removed);
    // `exported` is restored if these files are a rollback, or if a rollback had removed the zone
    // and these files have one of its export numbers. Otherwise an editor has added the zone, and
    // it belongs to the files alone.
    const restored = isRollback(files) || (wasRolledBack && isItsExport) ? formerExport : undefined;
    return settleByNumber(files, apex, { ...row, exported: restored, removed: undefined });
  }

  if (exported === undefined) return row;
  const withoutEdit = dropRestoredEdit(files, exported);
  if (withoutEdit !== exported)
    return settleByNumber(files, apex, { ...row, exported: withoutEdit });
  return settleExportedZone(files, zone, row, exported);
}

/** Settles a zone that has belonged to the API so far. */
function settleZoneOfApi<T extends ZoneHome>(
  files: DesiredState,
  apex: string,
  row: T,
  settings: ZoneSettings,
): T {
  const { exportNumber = 0, revision } = files;
  const { wasExported: _, ...rest } = row;
  const zone = zoneOfFiles(files, apex, row);
  // Set if these files are the zone's export again, or later than it.
  const resumed = resumeExport(files, row);

  // Files that have seen its export and lack the zone have removed it.
  if (zone === undefined)
    return resumed ? ({ ...rest, settings: null, removed: asRemoved(files, resumed) } as T) : row;

  // The API has made the zone a primary, and the files list it without a zone file. The zone stays
  // with the API, so that this mistake does not cost it its records.
  if (!hasOwnFile(zone) && !hasPrimaries(settings)) return row;

  if (resumed)
    return settleByNumber(files, apex, { ...rest, settings: null, exported: resumed } as T);

  // The files get the zone for the first time, by an export or by hand.
  const exported = exportNumber === 0 ? undefined : { exportNumber, settings, changes: [] };
  const { adopted = {} } = row;
  // Only a cluster has a `revision`. There `adopted` records the revision that takes the zone over,
  // or that the files have come forward to it again. It keeps the API's settings only if `exported`
  // does not.
  const uptake = isAdoptedAgain(files, adopted) ? addCrossing(adopted, files) : { revision };
  const adoption = revision && { adopted: { ...uptake, ...(!exported && { settings }) } };
  return { ...rest, settings: null, exported, ...adoption } as T;
}

/** Settles a zone that has been in the files so far. `zone` is its version in these files. */
function settleExportedZone<T extends ZoneHome>(
  files: DesiredState,
  zone: Zone | undefined,
  row: T,
  exported: Exported,
): T {
  const { exportNumber = 0 } = files;
  // Files without the zone give it back to the API if they are older than its export. Otherwise
  // they have removed it.
  if (zone === undefined) {
    const isOlder = exportNumber < exported.exportNumber;
    const nextHome = isOlder
      ? { settings: exported.settings, wasExported: exported }
      : { removed: asRemoved(files, exported) };
    return { ...row, exported: undefined, ...nextHome };
  }

  // The files still have the zone. Widen the range of export numbers that have had it, and merge
  // the changed fields.
  const lowestNumber = Math.min(exportNumber, exported.exportNumber);
  const lastNumber = Math.max(exportNumber, lastNumberIn(exported));
  // Files without an export number lower the range to 0. `firstNumber` then keeps its former start.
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

/** The value for `removed`, which notes whether a rollback has removed the zone. */
const asRemoved = (files: DesiredState, exported: Exported): Exported =>
  isRollback(files) ? { ...exported, isRolledBack: true } : exported;

/**
 * If the files have come forward to the export again, returns `wasExported` with the changes that
 * the API has made meanwhile.
 */
export function resumeExport(
  files: DesiredState,
  { settings, wasExported }: ZoneHome,
): Exported | undefined {
  const { exportNumber = 0 } = files;
  if (!settings || !wasExported || exportNumber < wasExported.exportNumber) return undefined;

  const before = decodeApiZoneSettings(wasExported.settings, files);
  const current = decodeApiZoneSettings(settings, files);
  // A field that the API has changed since the rollback becomes a change that no export has taken
  // up. Other fields keep their earlier change, if any. `base` is the field's value in the files,
  // and `said` its value by export number.
  const changes = FIELDS.flatMap((field): FieldChange | [] => {
    const earlier = findChange(wasExported, field);
    if (isAlike(files, before, current, field)) return earlier ?? [];
    if (earlier) return { field, base: earlier.base, said: earlier.said ?? {} };

    const base = fieldText(files, before, field);
    return { field, base, said: { [wasExported.exportNumber]: base } };
  });
  return { ...wasExported, settings, changes };
}

/**
 * Adjusts the row of a zone that was changed after these files were exported, as if the export had
 * been in force at that time. `later.settings` are the zone's settings when the export was written.
 */
export function withChangesAfterExport<T extends ZoneHome>(
  files: DesiredState,
  row: T,
  later: LaterZone,
): T {
  const { exportNumber = 0 } = files;
  const { settings, wasDeleted, isTakenOut, isEdited } = later;
  const asExported = { exportNumber, settings, changes: [] };
  // An editor has removed the zone from the export (`isTakenOut`) or changed a field that the API
  // had set (`isEdited`), or the API has deleted the zone since.
  if (isTakenOut) return { ...row, settings: null, removed: asExported };
  if (isEdited) return markAllTaken(files, row);
  if (wasDeleted) return { ...row, deletedUntil: exportNumber, wasDeleted: undefined };

  if (row.settings !== null) {
    // The API still owns the zone. The row is made to look as if this export had been rolled back,
    // so that settling resumes it. If an earlier export that was rolled back had the zone too, its
    // record is kept, and its changes count as taken up by this one.
    const hasEarlierExport =
      row.wasExported !== undefined && row.wasExported.exportNumber < exportNumber;
    if (!hasEarlierExport) return { ...row, wasExported: asExported };
    return { ...markAllTaken(files, { ...row, settings }), settings: row.settings };
  }
  if (row.exported === undefined) return row;

  // The zone is in the files already. Record the export's values, so that they do not look like
  // edits.
  const atExport = decodeApiZoneSettings(settings, files);
  const changes = row.exported.changes.map((change) => ({
    ...change,
    said: addExportValue(change.said, exportNumber, fieldText(files, atExport, change.field)),
  }));
  return { ...row, exported: { ...row.exported, changes } };
}

/**
 * Whether an editor has changed, in an export that was written with this row, a field that the API
 * had set.
 */
export function isEditedIn(files: DesiredState, zone: Zone | undefined, row: ZoneHome): boolean {
  const exported = row.exported ?? resumeExport(files, row);
  return changedFields(exported).some(
    (field) =>
      !zone || !isAlike(files, zone, decodeApiZoneSettings(exported!.settings, files), field),
  );
}

/**
 * Marks all changes of the row as taken up by the export in `files`, which was written with them,
 * even if it has been edited since. A change that an earlier export has taken up keeps that number.
 */
function markAllTaken<T extends ZoneHome>(files: DesiredState, row: T): T {
  const { exportNumber = 0 } = files;
  const exported = row.exported ?? resumeExport(files, row);
  if (exported === undefined) return row;

  const apiZone = decodeApiZoneSettings(exported.settings, files);
  const changes = exported.changes.map(({ wasTakenBy = exportNumber, ...change }) => {
    const said = addExportValue(change.said, exportNumber, fieldText(files, apiZone, change.field));
    return { takenBy: wasTakenBy, ...change, said };
  });
  return { ...row, [row.exported ? "exported" : "wasExported"]: { ...exported, changes } };
}
