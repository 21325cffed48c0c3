// SPDX-License-Identifier: Apache-2.0
/**
 * The settings that the API changes while an exported zone is in the files. Each field is a change of its own, with
 * the value of the files as its base. This file records such changes, and merges them with other files.
 */

import { assert } from "../../../base/common/assert.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import { isRollback } from "../../../steering/resource/changes.ts";
import { hasOwnFile, isSecondary } from "../../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../../steering/resource/types.ts";
import {
  decodeSettings,
  hasPrimaries,
  type ZoneSettings,
} from "../../../steering/resource/zone-settings.ts";
import { FIELDS, type Field, fieldText, isAlike, writtenField } from "./fields.ts";
import type { Exported, FieldChange, ValuesByExport } from "./home.ts";

/** So many exports are remembered for one field. */
const SAID_MAX = 8;

export const addExportValue = (
  said: ValuesByExport | undefined,
  exportNumber: number,
  text: string,
): ValuesByExport =>
  Object.fromEntries(Object.entries({ ...said, [exportNumber]: text }).slice(-SAID_MAX));

/** The value in this export, or else in the latest one before it. */
const findExportValue = (said: ValuesByExport, exportNumber: number): string | undefined =>
  Object.entries(said).findLast(([number]) => Number(number) <= exportNumber)?.[1];

export const findChange = ({ changes }: Exported, field: Field): FieldChange | undefined =>
  changes.find((change) => change.field === field);

/** Whether both are a primary, or both a secondary. */
export function hasSameRole(zone: Zone, settings: ZoneSettings): boolean {
  return hasPrimaries(settings) ? isSecondary(zone) : hasOwnFile(zone);
}

/** The changes as they are beside these files, without those that lose a conflict. Another role ends them all. */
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

/** Null if the files override it. */
function settleChange(
  files: DesiredState,
  zone: Zone,
  settings: ZoneSettings,
  change: FieldChange,
): FieldChange | null {
  const { exportNumber = 0 } = files;
  const { field, base, said = {}, isChance } = change;
  const takenBy = change.takenBy ?? change.wasTakenBy ?? Number.POSITIVE_INFINITY;
  const wasTaken = Number.isFinite(takenBy);
  const inFiles = fieldText(files, zone, field);
  const isKnownValue = findExportValue(said, exportNumber) === inFiles;

  // The files have the value of the API.
  if (isAlike(files, zone, decodeSettings(settings, files), field)) {
    const isUnseen = isChance || (isRollback(files) && !wasTaken);
    return {
      field,
      base,
      takenBy: Math.min(takenBy, exportNumber),
      said: isKnownValue ? said : addExportValue(said, exportNumber, inFiles),
      ...(isUnseen && { isChance: true as const }),
    };
  }

  // The files have its base again, and only chance has taken it up, so it is served again.
  const returns = isRollback(files) || change.takenBy === undefined;
  if (isChance && inFiles === base && returns)
    return { field, base, said: addExportValue(said, exportNumber, inFiles), isChance };

  // Their author has seen the change, and has edited it. That is no conflict.
  if (takenBy <= exportNumber && !isKnownValue) return { field, base, takenBy, said };

  // Both sides have changed the field.
  if (!isKnownValue && inFiles !== base) return null;

  const isAhead = wasTaken && takenBy > exportNumber;
  return { field, base, said, ...(isAhead && { wasTakenBy: takenBy }) };
}

/**
 * Older files take back an edit that the API has only restored. Example: an edit sets `.2`, and the API sets `.3` and
 * then `.2` again. A rollback past that edit removes `.2`. Ends one such edit; returns the same object if there is none.
 */
export function dropRestoredEdit(files: DesiredState, exported: Exported): Exported {
  const { settings, changes, covered = [] } = exported;
  const wasRestored = (field: Field, text: string): boolean =>
    changes.some(
      (change) => change.field === field && change.takenBy !== undefined && change.base === text,
    ) && fieldText(files, decodeSettings(settings, files), field) === text;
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

/** The settings of `zone` for a client: as the API has written them, unless the files have changed them. */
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

/**
 * Records a request that has turned the settings that it was `shown` into `wanted`. `zone`: as the files have it.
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
  const before = decodeSettings(shown, files);
  const after = decodeSettings(wanted, files);
  const edited = FIELDS.filter(
    (field) => !sameValue(shown[field], wanted[field]) || !isAlike(files, before, after, field),
  );

  const newChanges = edited.map((field): FieldChange => {
    const base = fieldText(files, zone, field);
    const isInFiles = isAlike(files, zone, after, field);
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

  // `wanted` also has the values of the files. They stay theirs, so that a rollback takes them back. But if the files
  // have given the zone another role, the API takes over their primaries, which decide the role.
  const ownFields = hasSameRole(zone, exported.settings) ? edited : [...edited, "primaries"];
  const keptValues = FIELDS.filter((field) => !ownFields.includes(field)).map(
    (field) => [field, exported.settings[field]] as const,
  );

  const ours = decodeSettings(exported.settings, files);
  const coveredFields = edited.filter((field) => !isAlike(files, before, ours, field));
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

/** Undefined removes a field. */
function withValues(
  settings: ZoneSettings,
  values: readonly (readonly [Field, unknown])[],
): ZoneSettings {
  const all = Object.entries({ ...settings, ...Object.fromEntries(values) });
  return Object.fromEntries(all.filter(([, value]) => value !== undefined));
}
