// SPDX-License-Identifier: Apache-2.0
/**
 * The "home" of a zone that was created by API: the part of its row in the store that records
 * whether its settings belong to the configuration files or to the API, and what a rollback needs.
 * An export writes the zone into the files. Exports are numbered from 1; an edited export keeps its
 * number, and other files have 0.
 *
 *   Event                                  Field of the row
 *   the API creates the zone               settings
 *   export 1 comes into force              exported
 *   then files from before export 1        settings, wasExported
 *   or an edit removes the zone            removed
 *   or the API deletes it                  deletedUntil; wasDeleted while the files lack the zone
 */

import { findZoneByApex, isRollback } from "../../../steering/resource/changes.ts";
import type { Uptake } from "../../../steering/resource/overlay/keys.ts";
import type { DesiredState, Zone } from "../../../steering/resource/types.ts";
import type { ZoneSettings } from "../../../steering/resource/zone-settings.ts";
import { isRolledBack } from "../uptake.ts";
import type { Field } from "./fields.ts";

export interface ZoneHome {
  /** The settings, while the API owns the zone. Null for a zone of the files or of a catalog. */
  readonly settings: ZoneSettings | null;
  /** The files in force have the zone from an export. */
  readonly exported?: Exported | undefined;
  /** Later files have removed the exported zone. It returns with a rollback past the export. */
  readonly removed?: Exported | undefined;
  /**
   * The value of `exported` when older files made the zone belong to the API again. It is restored
   * when the export returns.
   */
  readonly wasExported?: Exported | undefined;
  /** The API has deleted the zone. It stays deleted in all files up to this export number. */
  readonly deletedUntil?: number | undefined;
  /**
   * Replaces `deletedUntil` while the files lack the zone. The deletion applies again if the
   * earlier files return.
   */
  readonly wasDeleted?: Deletion | undefined;
  /** Set once files of a cluster have taken the zone over. It records the revision that did. */
  readonly adopted?: Adoption | undefined;
}

/**
 * Records that files have taken over a zone of the API without an export. Then only revisions show
 * which files are older.
 */
export interface Adoption extends Uptake {
  /** The settings that the API had. Absent if they are in `exported`. */
  readonly settings?: ZoneSettings;
}

interface Deletion {
  /** The former `deletedUntil`. */
  readonly until: number;
  /**
   * The export number of the files that dropped the zone. Other exports, up to `until`, were
   * written before the deletion.
   */
  readonly after: number;
}

export interface Exported {
  /** The lowest export number of the files that have had the zone. */
  readonly exportNumber: number;
  /** The earlier `exportNumber`, if files without an export number have lowered that to 0. */
  readonly firstNumber?: number;
  /**
   * The highest export number of the files that have had the zone, if it differs from
   * `exportNumber`.
   */
  readonly lastNumber?: number;
  /** As the API has set them, before the export and since. */
  readonly settings: ZoneSettings;
  /** The fields that the API has changed since the export. */
  readonly changes: readonly FieldChange[];
  /** The edits of the files that the API has overwritten. */
  readonly covered?: readonly CoveredEdit[];
  /**
   * Only in `removed`: a rollback has removed the zone, not an edit. So it also returns with a
   * corrected copy of its export.
   */
  readonly isRolledBack?: true;
}

/**
 * An edit of the files that the API has overwritten. If the API changes the field back, the value
 * still belongs to the files.
 */
interface CoveredEdit {
  readonly field: Field;
  readonly exportNumber: number;
  /** The value in the files (`fieldText`). */
  readonly text: string;
  /** The value that the API had before the edit. */
  readonly value: unknown;
  /** The change of this field at that time. */
  readonly change?: FieldChange | undefined;
}

/**
 * A change of one field by API. The new value is in `Exported.settings`. It is served unless
 * `takenBy` is set.
 */
export interface FieldChange {
  readonly field: Field;
  /** The value in the files when the API changed it (`fieldText`). */
  readonly base: string;
  /** The number of the export that has "taken the change up", that is, contains it. */
  readonly takenBy?: number;
  /** Replaces `takenBy` while the files in force are older than that export. */
  readonly wasTakenBy?: number;
  /**
   * The values that exports have had for the field. If an export has its value again, that is not
   * an edit.
   */
  readonly said?: ValuesByExport;
  /**
   * The files of a rollout or rollback agree with the change without having seen it, so it outlasts the next rollback.
   *
   * Example: `allowTransfer` is `.1` in revision 2 and `.2` in revision 3, an edit with the same export number. The
   * API sets `.1`, and a rollback to revision 2 takes that up by chance. Back at revision 3, `.1` is still served.
   */
  readonly isChance?: true;
}

/** `fieldText` by export number. */
export type ValuesByExport = Readonly<Record<number, string>>;

type DeletionFields = Pick<ZoneHome, "deletedUntil" | "wasDeleted">;

/** Whether the deletion by API also holds for a zone of this name in these files. */
export function isDeleted(files: DesiredState, row: ZoneHome | undefined): boolean {
  const { exportNumber = 0 } = files;
  if (row?.wasDeleted === undefined) return exportNumber <= (row?.deletedUntil ?? -1);

  // Files have dropped the zone since its deletion. An edit of those files that lists the zone
  // again adds a new zone. Such an edit has their number, `after`, or 0 if it has lost the export
  // line.
  const { after, until } = row.wasDeleted;
  // So the deletion holds only for a rollback or for another export, and only up to `until`.
  const isOtherExport = exportNumber !== after && exportNumber > 0;
  return exportNumber <= until && (isRollback(files) || isOtherExport);
}

/** Returns the zone as the files have it, unless the API has deleted it. */
export function zoneOfFiles(
  files: DesiredState,
  apex: string,
  row: ZoneHome | undefined,
): Zone | undefined {
  return isDeleted(files, row) ? undefined : findZoneByApex(files, apex);
}

/** Whether files have had the zone, so that other files may change its row. */
export function hasFilePast(row: ZoneHome): boolean {
  const { exported, wasExported, removed, deletedUntil, wasDeleted, adopted } = row;
  return (
    (exported ?? wasExported ?? removed ?? deletedUntil ?? wasDeleted ?? adopted) !== undefined
  );
}

/** Lists the fields whose value from the API is served in place of that of the files. */
export function changedFields(exported: Exported | undefined): Field[] {
  return (
    exported?.changes.flatMap(({ field, takenBy }) => (takenBy === undefined ? field : [])) ?? []
  );
}

export const lastNumberIn = ({ exportNumber, lastNumber }: Exported): number =>
  lastNumber ?? exportNumber;

/** Returns the highest export number that the row mentions. */
export function lastExportIn(row: ZoneHome): number {
  const numbers = [row.exported, row.removed, row.wasExported].map((exported) =>
    exported ? lastNumberIn(exported) : 0,
  );
  return Math.max(...numbers, row.deletedUntil ?? 0, row.wasDeleted?.until ?? 0);
}

/**
 * Returns the fields to keep when the API deletes a zone, so that no export that has had the zone
 * brings it back.
 */
export function recordZoneDeletion(
  { exportNumber = 0 }: DesiredState,
  { exported, wasExported, deletedUntil, wasDeleted, adopted }: Partial<ZoneHome> = {},
): DeletionFields {
  if (exported) return { deletedUntil: Math.max(exportNumber, lastNumberIn(exported)) };

  // The files in force lack the zone. If files that were rolled back have it, the deletion must
  // cover their numbers. Otherwise an earlier deletion stays as it is.
  const isInLaterFiles = wasExported || isRolledBack(adopted ?? {});
  if (!isInLaterFiles) return { deletedUntil, wasDeleted };

  const last = wasExported ? lastNumberIn(wasExported) : exportNumber;
  return { deletedUntil: Math.max(last, deletedUntil ?? 0, wasDeleted?.until ?? 0) };
}

/**
 * Returns the fields that a new zone inherits from an earlier one of its name, so that exports with
 * the earlier zone do not replace it.
 */
export function inheritZoneDeletion({
  removed,
  deletedUntil,
  wasDeleted,
}: Partial<ZoneHome> = {}): DeletionFields {
  return removed ? { deletedUntil: lastNumberIn(removed) } : { deletedUntil, wasDeleted };
}
