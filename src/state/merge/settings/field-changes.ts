// SPDX-License-Identifier: Apache-2.0
/**
 * Records the settings that the API changes while an exported zone is in the configuration files,
 * and merges those changes with later or earlier files. Each field is a separate change
 * (`FieldChange` in home.ts). Its `base` is the value that the files had, and `said` the value in
 * each export, by export number. An export has "taken up" a change once it contains it (`takenBy`).
 * While older files are in force, the change is "ahead" of them and is served again (`wasTakenBy`).
 * Values are compared as texts from `fieldText`.
 */

import { assert } from "../../../base/common/assert.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import { isRollback } from "../../../steering/resource/changes.ts";
import { hasOwnFile, isSecondary } from "../../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../../steering/resource/types.ts";
import {
  decodeApiZoneSettings,
  hasPrimaries,
  type ZoneSettings,
} from "../../../steering/resource/zone-settings.ts";
import { FIELDS, type Field, fieldText, isAlike, writtenField } from "./fields.ts";
import type { Exported, FieldChange, ValuesByExport } from "./home.ts";

/** The values of this many exports are remembered for one field. */
const EXPORT_VALUES_MAX = 8;

/**
 * Records the value of a field in an export. Numeric keys are in ascending order, so the lowest
 * numbers are dropped.
 */
export const addExportValue = (
  values: ValuesByExport | undefined,
  exportNumber: number,
  text: string,
): ValuesByExport =>
  Object.fromEntries(Object.entries({ ...values, [exportNumber]: text }).slice(-EXPORT_VALUES_MAX));

/** Returns the value in this export, or else in the latest one before it. */
const findExportValue = (values: ValuesByExport, exportNumber: number): string | undefined =>
  Object.entries(values).findLast(([number]) => Number(number) <= exportNumber)?.[1];

export const findChange = ({ changes }: Exported, field: Field): FieldChange | undefined =>
  changes.find((change) => change.field === field);

/** Whether both are a primary, or both a secondary. */
export function hasSameRole(zone: Zone, settings: ZoneSettings): boolean {
  return hasPrimaries(settings) ? isSecondary(zone) : hasOwnFile(zone);
}

/**
 * Updates the changes for these files, and drops those that lose a conflict. `zone` is the zone as
 * the files have it. All changes are dropped if the files turn a primary into a secondary, or the
 * reverse.
 */
export function settleChanges(
  files: DesiredState,
  zone: Zone,
  { settings, changes }: Exported,
): FieldChange[] {
  if (!hasSameRole(zone, settings)) return [];

  const settled = changes.flatMap((change) => settleChange(files, zone, settings, change) ?? []);
  for (const { takenBy, wasTakenBy, isChance } of settled) {
    if (wasTakenBy === undefined) continue;
    assert(takenBy === undefined, "a change that is ahead is not taken up");
    assert(!isChance, "a change that is ahead has no chance agreement");
  }
  return settled;
}

/**
 * Updates one change for these files. Returns null if they override it. A result with `takenBy` is
 * not served, since the export with that number has taken it up. One without is served. `isChance`
 * means that files have agreed with it without having seen it.
 */
function settleChange(
  files: DesiredState,
  zone: Zone,
  settings: ZoneSettings,
  change: FieldChange,
): FieldChange | null {
  const { exportNumber = 0 } = files;
  const { field, base, said: exportValues = {}, isChance } = change;
  // The export that has taken the change up, now or before a rollback; Infinity if none has.
  const takenBy = change.takenBy ?? change.wasTakenBy ?? Number.POSITIVE_INFINITY;
  const wasTaken = Number.isFinite(takenBy);
  const inFiles = fieldText(files, zone, field);
  // The files have the value that was recorded for their export, so nobody has edited the field.
  const isKnownValue = findExportValue(exportValues, exportNumber) === inFiles;

  // The files have the API's value, so they take the change up. That is by chance if they are a
  // rollback and no export has had the change.
  if (isAlike(files, zone, decodeApiZoneSettings(settings, files), field)) {
    const isUnseen = isChance || (isRollback(files) && !wasTaken);
    return {
      field,
      base,
      takenBy: Math.min(takenBy, exportNumber),
      said: isKnownValue ? exportValues : addExportValue(exportValues, exportNumber, inFiles),
      ...(isUnseen && { isChance: true as const }),
    };
  }

  // The change was taken up only by chance, and these files have its base again. It is served if
  // they are a rollback, or if it is not taken up at present.
  const mayReturn = isRollback(files) || change.takenBy === undefined;
  if (isChance && inFiles === base && mayReturn)
    return { field, base, said: addExportValue(exportValues, exportNumber, inFiles), isChance };

  // The author of the files has seen the change, and has edited it. That is not a conflict.
  if (takenBy <= exportNumber && !isKnownValue) return { field, base, takenBy, said: exportValues };

  // Both sides have changed the field.
  if (!isKnownValue && inFiles !== base) return null;

  // The files have not touched the field, so the change is served. It is "ahead" if a later export
  // has taken it up.
  const isAhead = wasTaken && takenBy > exportNumber;
  return { field, base, said: exportValues, ...(isAhead && { wasTakenBy: takenBy }) };
}

/**
 * Lets older files take back an edit of the files that the API has overwritten and then restored.
 * Example: an edit sets `.2`, and the API sets `.3` and then `.2` again. That `.2` still belongs to
 * the edit, so a rollback past the edit removes it. One call handles one such edit, and returns the
 * same object if there is none.
 */
export function dropRestoredEdit(files: DesiredState, exported: Exported): Exported {
  // `covered` lists the edits of the files that the API has overwritten, each with the API's value
  // and change from before.
  const { settings, changes, covered = [] } = exported;
  // Whether the API has set the field back to `text`, the value of the edit.
  const wasRestored = (field: Field, text: string): boolean =>
    changes.some(
      (change) => change.field === field && change.takenBy !== undefined && change.base === text,
    ) && fieldText(files, decodeApiZoneSettings(settings, files), field) === text;
  const edit = covered.find(
    ({ field, exportNumber, text }) =>
      (files.exportNumber ?? 0) < exportNumber && wasRestored(field, text),
  );
  if (edit === undefined) return exported;

  return {
    ...exported,
    settings: withValues(settings, [[edit.field, edit.value]]),
    changes: changes.flatMap((change) =>
      change.field === edit.field ? (edit.change ?? []) : change,
    ),
    covered: covered.filter((other) => other !== edit),
  };
}

/**
 * Returns the settings of `zone` for an API client: as the API has written them, unless the files
 * have changed them.
 */
export function buildShownSettings(
  files: DesiredState,
  zone: Zone,
  { settings }: Exported,
): ZoneSettings {
  const apiZone = decodeApiZoneSettings(settings, files);
  const edits = FIELDS.filter((field) => !isAlike(files, zone, apiZone, field)).map(
    (field) => [field, writtenField(files, zone, field)] as const,
  );
  // The zone is shown as a catalog only while the files make it one.
  const catalog = zone.transfer.catalog === null ? undefined : settings.catalog;
  return withValues({ ...settings, catalog }, edits);
}

/**
 * Records an API request that has changed the settings from `shown`, which the client got, to
 * `wanted`. `zone` is the zone as the files have it, and `staged` as it will be after a rollout.
 */
export function recordSettingsEdit(
  files: DesiredState,
  zone: Zone,
  exported: Exported,
  [shown, wanted]: readonly [ZoneSettings, ZoneSettings],
  staged?: Zone,
): Exported {
  const { exportNumber = 0 } = files;
  const before = decodeApiZoneSettings(shown, files);
  const after = decodeApiZoneSettings(wanted, files);
  // A field counts as edited if it is written differently, or has another effect.
  const edited = FIELDS.filter(
    (field) => !sameValue(shown[field], wanted[field]) || !isAlike(files, before, after, field),
  );

  const newChanges = edited.map((field): FieldChange => {
    const base = fieldText(files, zone, field);
    const isInFiles = isAlike(files, zone, after, field);
    // Only the files that are being rolled out have the new value, without having seen the request.
    const isChance = !isInFiles && staged !== undefined && isAlike(files, staged, after, field);
    return {
      field,
      base,
      ...(isInFiles && { takenBy: exportNumber }),
      ...(isChance && { isChance }),
      said: addExportValue(findChange(exported, field)?.said, exportNumber, base),
    };
  });
  const changes = [
    ...exported.changes.filter(({ field }) => !edited.includes(field)),
    ...newChanges,
  ];

  // `wanted` also repeats values that come from the files. For those fields the API's earlier value
  // is kept, so that a rollback takes the files' value back. The exception is `primaries`, which
  // decides the role: if the files have changed the role, it is taken from `wanted`.
  const fieldsSetByApi = hasSameRole(zone, exported.settings) ? edited : [...edited, "primaries"];
  const keptValues = FIELDS.filter((field) => !fieldsSetByApi.includes(field)).map(
    (field) => [field, exported.settings[field]] as const,
  );

  // If the client was shown another value than the API had set, the files have edited that field.
  // This request overwrites the edit, which is remembered in `covered` for `dropRestoredEdit`.
  const apiZone = decodeApiZoneSettings(exported.settings, files);
  const coveredFields = edited.filter((field) => !isAlike(files, before, apiZone, field));
  const covered = [
    ...(exported.covered ?? []).filter(({ field }) => !coveredFields.includes(field)),
    ...coveredFields.map((field) => ({
      field,
      exportNumber,
      text: fieldText(files, zone, field),
      value: exported.settings[field],
      change: findChange(exported, field),
    })),
  ];
  return { ...exported, settings: withValues(wanted, keptValues), changes, covered };
}

/** Sets these fields. The value undefined removes a field. */
function withValues(
  settings: ZoneSettings,
  values: readonly (readonly [Field, unknown])[],
): ZoneSettings {
  const all = Object.entries({ ...settings, ...Object.fromEntries(values) });
  return Object.fromEntries(all.filter(([, value]) => value !== undefined));
}
