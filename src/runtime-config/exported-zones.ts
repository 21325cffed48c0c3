// SPDX-License-Identifier: Apache-2.0
/**
 * Zones of the API that an export has put into the files. The API can still change their settings, field by
 * field, and delete them. With files from before the export they are zones of the API again.
 */

import { sameValue } from "../base/same-value.ts";
import { isRollback, zoneAt } from "../resource/changes.ts";
import { hasOwnFile, isSecondary } from "../resource/roles.ts";
import type { DesiredState, Zone } from "../resource/types.ts";
import { crossed, isAside, isBefore, type Uptake } from "../resource/uptake.ts";
import { decodeSettings, hasPrimaries, type ZoneSettings } from "../resource/zone-settings.ts";
import type { LaterZone } from "./after-export.ts";
import { FIELDS, type Field, fieldText, isAlike, writtenField } from "./zone-fields.ts";

/** The part of a zone's row that says where its settings are. */
export interface ZoneHome {
  /** Null for a zone of the files or of a catalog. */
  readonly settings: ZoneSettings | null;
  readonly exported?: Exported | undefined;
  /** Later files have removed the exported zone. It returns with a rollback past the export. */
  readonly removed?: Exported | undefined;
  /** As it was when older files made it a zone of the API again. It counts again with the export. */
  readonly wasExported?: Exported | undefined;
  /** The API has deleted the zone that the files have, up to the export of this number. */
  readonly deletedUntil?: number | undefined;
  /** The same while the files lack the zone. It counts again if the earlier ones return. */
  readonly wasDeleted?: Deletion | undefined;
  readonly adopted?: Adoption | undefined;
}

/** Files can also get a zone of the API without an export. Then only revisions tell which files are older. */
interface Adoption extends Uptake {
  /** Of the API; not given if they are in `exported`. */
  readonly settings?: ZoneSettings;
}

interface Deletion {
  readonly until: number;
  /** The number of the files that lack it. Other exports, up to `until`, were written before the deletion. */
  readonly after: number;
}

export interface Exported {
  /** Of the first files that had the zone. */
  readonly exportNumber: number;
  /** What that was before files without a number made it 0. */
  readonly firstNumber?: number;
  /** Of the last ones, if that is another. */
  readonly lastNumber?: number;
  /** As the API has set them, before the export and since. */
  readonly settings: ZoneSettings;
  /** The fields that it has changed since. */
  readonly changes: readonly FieldChange[];
  readonly covered?: readonly CoveredEdit[];
  /** Only in `removed`: no edit has removed it, so it also returns with a corrected copy of its export. */
  readonly isRolledBack?: true;
}

/** An edit of the files that the API has changed again. If it changes it back, the value is still that of the files. */
interface CoveredEdit {
  readonly field: Field;
  readonly exportNumber: number;
  /** What the files said (`fieldText`). */
  readonly text: string;
  /** What the API had before the edit. */
  readonly value: unknown;
  readonly change?: FieldChange | undefined;
}

interface FieldChange {
  readonly field: Field;
  /** What the files said (`fieldText`). */
  readonly base: string;
  /** The number of the export that has taken it up. */
  readonly takenBy?: number;
  /** The same while the files in force are older. */
  readonly wasTakenBy?: number;
  /** What exports have said, by their number. If one says it again, that is no edit. */
  readonly said?: Said;
  /** The files of a rollout or rollback agree with it without having seen it, so it outlasts the next rollback. */
  readonly isChance?: true;
}

type Said = Readonly<Record<number, string>>;

/** Exports that are remembered for one field. */
const SAID_MAX = 8;

const withSaid = (said: Said | undefined, exportNumber: number, text: string): Said =>
  Object.fromEntries(Object.entries({ ...said, [exportNumber]: text }).slice(-SAID_MAX));

const saidBy = (said: Said, exportNumber: number): string | undefined =>
  Object.entries(said).findLast(([number]) => Number(number) <= exportNumber)?.[1];

export function isDeleted(files: DesiredState, row: ZoneHome | undefined): boolean {
  const { exportNumber = 0 } = files;
  if (row?.wasDeleted === undefined) return exportNumber <= (row?.deletedUntil ?? -1);
  const { after, until } = row.wasDeleted;
  // Files may lose their number by accident.
  const isOther = exportNumber !== after && exportNumber > 0;
  return exportNumber <= until && (isRollback(files) || isOther);
}

/** Whether files have had the zone, so that other files may change its row. */
export function hasFilePast(row: ZoneHome): boolean {
  const { exported, wasExported, removed, deletedUntil, wasDeleted, adopted } = row;
  return (
    (exported ?? wasExported ?? removed ?? deletedUntil ?? wasDeleted ?? adopted) !== undefined
  );
}

export const ignoredZoneText = (apex: string): string =>
  `${apex}: its file and settings in the new revision do not count, because the zone belongs to the API. Export it to edit it`;

/** The zone of the files, unless the API has deleted it. */
export function zoneOfFiles(
  files: DesiredState,
  apex: string,
  row: ZoneHome | undefined,
): Zone | undefined {
  return isDeleted(files, row) ? undefined : zoneAt(files, apex);
}

/** A row as it is to be beside these files; the same object if it is so. */
export function settleHome<T extends ZoneHome>(files: DesiredState, apex: string, row: T): T {
  const settled = settleExports(files, apex, row);
  const { adopted, removed, ...rest } = settled;
  if (adopted === undefined || zoneAt(files, apex)) return settled;
  if (settled.settings !== null) {
    if (!isAdoptedAgain(files, adopted)) return settled;
    return {
      ...settled,
      settings: null,
      adopted: { ...crossed(adopted, files), settings: settled.settings },
    };
  }
  if (isAside(adopted) || hasSeen(files, adopted)) return settled;
  const { settings } = removed ?? adopted;
  const { firstNumber = 0, isRolledBack: _, ...earlier } = removed ?? {};
  if (firstNumber > (files.exportNumber ?? 0))
    return {
      ...rest,
      adopted,
      settings,
      wasExported: { ...earlier, exportNumber: firstNumber },
    } as T;
  return settings === undefined
    ? settled
    : ({ ...rest, settings, adopted: crossed(adopted, files) } as T);
}

const hasSeen = (files: DesiredState, adopted: Adoption): boolean =>
  !isBefore(adopted, files) && !isAside(adopted, files);

/** Whether the files have come forward again after a rollback. */
const isAdoptedAgain = (files: DesiredState, adopted: Adoption): boolean =>
  isAside(adopted) && hasSeen(files, adopted);

function settleExports<T extends ZoneHome>(files: DesiredState, apex: string, row: T): T {
  const { exportNumber = 0 } = files;
  const { settings, exported, removed, deletedUntil, wasDeleted } = row;
  const isWritten = zoneAt(files, apex) !== undefined;
  if (!isWritten && deletedUntil !== undefined && exportNumber <= deletedUntil) {
    const deletion = { until: deletedUntil, after: exportNumber };
    return settleExports(files, apex, { ...row, deletedUntil: undefined, wasDeleted: deletion });
  }
  if (isWritten && wasDeleted !== undefined) {
    // A later export has a new zone of this name, which the earlier ones must not replace.
    const counts = isDeleted(files, row) || exportNumber > wasDeleted.until;
    const until = counts ? wasDeleted.until : undefined;
    return settleExports(files, apex, { ...row, deletedUntil: until, wasDeleted: undefined });
  }
  const zone = zoneOfFiles(files, apex, row);
  if (settings !== null) {
    const { wasExported: _, ...rest } = row;
    const again = exportedAgain(files, row);
    if (zone === undefined)
      return again ? ({ ...rest, settings: null, removed: asRemoved(files, again) } as T) : row;
    // A mistake in the files must not cost a zone its records.
    if (!(hasOwnFile(zone) || hasPrimaries(settings))) return row;
    if (again) return settleExports(files, apex, { ...rest, settings: null, exported: again } as T);
    const taken = exportNumber === 0 ? undefined : { exportNumber, settings, changes: [] };
    const [{ revision }, { adopted = {} }] = [files, row];
    const uptake = isAdoptedAgain(files, adopted) ? crossed(adopted, files) : { revision };
    const adoption = revision && { adopted: { ...uptake, ...(!taken && { settings }) } };
    return { ...rest, settings: null, exported: taken, ...adoption } as T;
  }
  if (removed !== undefined && (zone !== undefined || exportNumber < removed.exportNumber)) {
    const { isRolledBack, ...earlier } = removed;
    const isCopy =
      isRolledBack && exportNumber >= removed.exportNumber && exportNumber <= lastOf(removed);
    const back = isRollback(files) || isCopy ? earlier : undefined;
    return settleExports(files, apex, { ...row, exported: back, removed: undefined });
  }
  if (exported === undefined) return row;
  const uncovered = withoutCancelled(files, exported);
  if (uncovered !== exported) return settleExports(files, apex, { ...row, exported: uncovered });
  if (zone === undefined) {
    const isUnseen = exportNumber < exported.exportNumber;
    const rest = isUnseen
      ? { settings: exported.settings, wasExported: exported }
      : { removed: asRemoved(files, exported) };
    return { ...row, exported: undefined, ...rest };
  }
  const lastNumber = Math.max(exportNumber, lastOf(exported));
  const next = {
    ...exported,
    ...(lastNumber > Math.min(exportNumber, exported.exportNumber) && { lastNumber }),
    ...(exportNumber === 0 && exported.exportNumber > 0 && { firstNumber: exported.exportNumber }),
    exportNumber: Math.min(exportNumber, exported.exportNumber),
    changes: settleChanges(files, zone, exported),
  };
  return sameValue(next, exported) ? row : { ...row, exported: next };
}

const asRemoved = (files: DesiredState, exported: Exported): Exported =>
  isRollback(files) ? { ...exported, isRolledBack: true } : exported;

/** Older files take back an edit that the API has only restored. */
function withoutCancelled(files: DesiredState, exported: Exported): Exported {
  const { settings, changes, covered = [] } = exported;
  const edit = covered.find(
    ({ field, exportNumber, text }) =>
      (files.exportNumber ?? 0) < exportNumber &&
      changes.some(
        (one) => one.field === field && one.takenBy !== undefined && one.base === text,
      ) &&
      fieldText(files, decodeSettings(settings, files), field) === text,
  );
  if (edit === undefined) return exported;
  return {
    ...exported,
    settings: withValues(settings, [[edit.field, edit.value]]),
    changes: changes.flatMap((one) => (one.field === edit.field ? (edit.change ?? []) : one)),
    covered: covered.filter((one) => one !== edit),
  };
}

/** With the changes since its export, if the files have come forward to that again. */
function exportedAgain(
  files: DesiredState,
  { settings, wasExported }: ZoneHome,
): Exported | undefined {
  const { exportNumber = 0 } = files;
  if (!settings || !wasExported || exportNumber < wasExported.exportNumber) return undefined;
  const before = decodeSettings(wasExported.settings, files);
  const now = decodeSettings(settings, files);
  const changes = FIELDS.flatMap((field): FieldChange | [] => {
    const earlier = wasExported.changes.find((one) => one.field === field);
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
  const { settings, wasDeleted, isTakenOut } = later;
  if (isTakenOut)
    return { ...row, settings: null, removed: { exportNumber, settings, changes: [] } };
  if (later.isEdited) return withAllTaken(files, row);
  if (wasDeleted) return { ...row, deletedUntil: exportNumber, wasDeleted: undefined };
  if (row.settings !== null) {
    // An earlier export that was rolled back has had the zone too.
    const isKnown = row.wasExported !== undefined && row.wasExported.exportNumber < exportNumber;
    if (isKnown) return { ...withAllTaken(files, { ...row, settings }), settings: row.settings };
    return { ...row, wasExported: { exportNumber, settings, changes: [] } };
  }
  if (row.exported === undefined) return row;
  const seen = decodeSettings(settings, files);
  const changes = row.exported.changes.map((one) => {
    return { ...one, said: withSaid(one.said, exportNumber, fieldText(files, seen, one.field)) };
  });
  return { ...row, exported: { ...row.exported, changes } };
}

/** Whether an export that was written with this row no longer has a field as the API had changed it. */
export function isEditedIn(files: DesiredState, zone: Zone | undefined, row: ZoneHome): boolean {
  const exported = row.exported ?? exportedAgain(files, row);
  return changedFields(exported).some(
    (field) => !zone || !isAlike(files, zone, decodeSettings(exported!.settings, files), field),
  );
}

function withAllTaken<T extends ZoneHome>(files: DesiredState, row: T): T {
  const { exportNumber = 0 } = files;
  const exported = row.exported ?? exportedAgain(files, row);
  if (exported === undefined) return row;
  const ours = decodeSettings(exported.settings, files);
  const changes = exported.changes.map(({ wasTakenBy = exportNumber, ...one }) => {
    const said = withSaid(one.said, exportNumber, fieldText(files, ours, one.field));
    return { takenBy: wasTakenBy, ...one, said };
  });
  return { ...row, [row.exported ? "exported" : "wasExported"]: { ...exported, changes } };
}

const lastOf = ({ exportNumber, lastNumber }: Exported): number => lastNumber ?? exportNumber;

/** The highest number of an export that the row knows. */
export function lastExportIn(row: ZoneHome): number {
  const all = [row.exported, row.removed, row.wasExported].map((one) => (one ? lastOf(one) : 0));
  return Math.max(...all, row.deletedUntil ?? 0, row.wasDeleted?.until ?? 0);
}

/** What is kept of a zone that the API deletes: no export that has had it brings it back. */
export function afterDeletion(
  { exportNumber = 0 }: DesiredState,
  { exported, wasExported, deletedUntil, wasDeleted, adopted }: Partial<ZoneHome> = {},
): Pick<ZoneHome, "deletedUntil" | "wasDeleted"> {
  if (exported) return { deletedUntil: Math.max(exportNumber, lastOf(exported)) };
  if (!wasExported && !isAside(adopted ?? {})) return { deletedUntil, wasDeleted };
  const last = wasExported ? lastOf(wasExported) : exportNumber;
  return { deletedUntil: Math.max(last, deletedUntil ?? 0, wasDeleted?.until ?? 0) };
}

/** What a new zone keeps of an earlier one of its name: the exports that have had that one must not replace it. */
export function deletionIn({
  removed,
  deletedUntil,
  wasDeleted,
}: Partial<ZoneHome> = {}): Pick<ZoneHome, "deletedUntil" | "wasDeleted"> {
  return removed ? { deletedUntil: lastOf(removed) } : { deletedUntil, wasDeleted };
}

/** Without those that lose a conflict. */
function settleChanges(
  files: DesiredState,
  zone: Zone,
  { settings, changes }: Exported,
): FieldChange[] {
  const { exportNumber = 0 } = files;
  if (!hasSameRole(zone, settings)) return [];
  return changes.flatMap((change) => {
    const { field, base, said = {}, isChance } = change;
    const takenBy = change.takenBy ?? change.wasTakenBy ?? Number.POSITIVE_INFINITY;
    const text = fieldText(files, zone, field);
    const isKnown = saidBy(said, exportNumber) === text;
    if (isAlike(files, zone, decodeSettings(settings, files), field)) {
      const all = isKnown ? said : withSaid(said, exportNumber, text);
      const isUnseen = isChance || (isRollback(files) && !Number.isFinite(takenBy));
      const chance = isUnseen && { isChance: true as const };
      return { field, base, takenBy: Math.min(takenBy, exportNumber), said: all, ...chance };
    }
    if (isChance && text === base && (isRollback(files) || change.takenBy === undefined))
      return { field, base, said: withSaid(said, exportNumber, text), isChance };
    if (takenBy <= exportNumber && !isKnown) return { field, base, takenBy, said };
    const isAhead = takenBy > exportNumber && Number.isFinite(takenBy);
    return isKnown || text === base
      ? { field, base, said, ...(isAhead && { wasTakenBy: takenBy }) }
      : [];
  });
}

export function hasSameRole(zone: Zone, settings: ZoneSettings): boolean {
  return hasPrimaries(settings) ? isSecondary(zone) : hasOwnFile(zone);
}

/** The fields in which the API differs from the files. */
export function changedFields(exported: Exported | undefined): Field[] {
  return (
    exported?.changes.flatMap(({ field, takenBy }) => (takenBy === undefined ? field : [])) ?? []
  );
}

/** One line for each change by API that these files override. */
export function overriddenIn(files: DesiredState, apex: string, row: ZoneHome): string[] {
  const { settings, exported } = settleHome(files, apex, row);
  const isLost = (field: Field): boolean =>
    settings === null && !exported?.changes.some((one) => one.field === field);
  const before = row.exported ?? exportedAgain(files, row);
  const isUnseen = ({ takenBy, wasTakenBy }: FieldChange): boolean =>
    (takenBy ?? wasTakenBy ?? Number.POSITIVE_INFINITY) > (files.exportNumber ?? 0);
  return (before?.changes ?? [])
    .filter((one) => isLost(one.field) && isUnseen(one))
    .map(({ field }) => replacedText(field, apex));
}

/** The same for files that get a zone of the API, if their author has not seen it. */
export function lostByAdoption(files: DesiredState, apex: string, row: ZoneHome): string[] {
  const [{ settings }, zone] = [row, zoneOfFiles(files, apex, row)];
  if (settings === null || zone === undefined || exportedAgain(files, row)) return [];
  const ours = decodeSettings(settings, files);
  const lost = FIELDS.filter((field) => field in settings && !isAlike(files, zone, ours, field));
  const rests = !hasOwnFile(zone) && !hasPrimaries(settings);
  return [
    ...lost.map((field) => replacedText(field, apex)),
    ...(ours.transfer.catalog && !zone.transfer.catalog ? [replacedText("catalog", apex)] : []),
    ...(rests
      ? [`all records of the zone ${apex}, set by API, until it is removed from the files`]
      : []),
  ];
}

const replacedText = (field: Field | "catalog", apex: string): string =>
  `${field} of the zone ${apex}, set by API, is replaced by the files`;

/** The settings of `zone`: as the API has written them, unless the files have changed them. */
export function shownSettings(
  files: DesiredState,
  zone: Zone,
  { settings }: Exported,
): ZoneSettings {
  const ours = decodeSettings(settings, files);
  const edits = FIELDS.filter((field) => !isAlike(files, zone, ours, field)).map(
    (field) => [field, writtenField(files, zone, field)] as const,
  );
  const catalog = zone.transfer.catalog === null ? undefined : settings.catalog;
  return withValues({ ...settings, catalog }, edits);
}

/** Undefined removes a field. */
function withValues(
  settings: ZoneSettings,
  values: readonly (readonly [Field, unknown])[],
): ZoneSettings {
  const all = Object.entries({ ...settings, ...Object.fromEntries(values) });
  return Object.fromEntries(all.filter(([, value]) => value !== undefined));
}

/**
 * After a request has turned the settings that it was `shown` into `wanted`. `zone`: as the files have it, and
 * `staged`: as it will be after a rollout.
 */
export function withEdit(
  files: DesiredState,
  zone: Zone,
  exported: Exported,
  [shown, wanted]: readonly [ZoneSettings, ZoneSettings],
  staged?: Zone,
): Exported {
  const { exportNumber = 0 } = files;
  const [before, after] = [decodeSettings(shown, files), decodeSettings(wanted, files)];
  const edited = FIELDS.filter(
    (field) => !sameValue(shown[field], wanted[field]) || !isAlike(files, before, after, field),
  );
  const changes = [
    ...exported.changes.filter(({ field }) => !edited.includes(field)),
    ...edited.map((field) => {
      const base = fieldText(files, zone, field);
      const { said } = exported.changes.find((one) => one.field === field) ?? {};
      const taken = isAlike(files, zone, after, field) && { takenBy: exportNumber };
      const isChance = !taken && staged !== undefined && isAlike(files, staged, after, field);
      const chance = isChance && { isChance };
      return { field, base, ...taken, ...chance, said: withSaid(said, exportNumber, base) };
    }),
  ];
  // What the files have set stays theirs, so that a rollback takes it back. The primaries give the zone its role.
  const given = hasSameRole(zone, exported.settings) ? edited : [...edited, "primaries"];
  const others = FIELDS.filter((field) => !given.includes(field));
  const kept = others.map((field) => [field, exported.settings[field]] as const);
  const ours = decodeSettings(exported.settings, files);
  const ofFiles = edited.filter((field) => !isAlike(files, before, ours, field));
  const covered = [
    ...(exported.covered ?? []).filter(({ field }) => !ofFiles.includes(field)),
    ...ofFiles.map((field) => {
      const change = exported.changes.find((one) => one.field === field);
      const text = fieldText(files, zone, field);
      return { field, exportNumber, text, value: exported.settings[field], change };
    }),
  ];
  return { ...exported, settings: withValues(wanted, kept), changes, covered };
}
