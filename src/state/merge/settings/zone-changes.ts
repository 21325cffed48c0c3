// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the changes of one zone of the API: its creation, changes of its settings, and its deletion.
 *
 * Fields are compared by their effect, as a text (fields.ts): `allowTransfer: [second]` and the address of that remote give
 * the same one. The effect depends on the files, so the store has the `settings` as written, and `after` is computed from them.
 */

import type { ZoneSettings } from "../../../steering/resource/zone-settings.ts";
import { type Change, listUnseen, OPEN, splitAtExport } from "../changes.ts";
import { sumDifferences } from "../fields.ts";
import { decodePast } from "../past.ts";
import type { Step } from "../positions.ts";
import { FIELDS, type Field, type FieldTexts, withValues } from "./fields.ts";
import { changedFields, type ZoneRow } from "./zone-row.ts";

/** `before` is null for a creation, and `after` for a deletion. Otherwise both may lack the fields that stay. */
export interface ZoneChange extends Change {
  readonly before: FieldTexts | null;
  readonly after: FieldTexts | null;
  readonly settings: ZoneSettings | null;
}

/** What a new export had of a zone that was changed after it. */
export interface ZoneAtExport {
  /** Null if the zone did not exist. */
  readonly texts: FieldTexts | null;
  readonly settings: ZoneSettings | null;
  /** The API has deleted it since. */
  readonly wasDeleted: boolean;
}

export type ReadTexts = (settings: ZoneSettings) => FieldTexts;

export const DELETION: ZoneChange = { before: {}, after: null, settings: null, version: OPEN };

export const isDeletion = ({ after }: ZoneChange): boolean => after === null;
export const isCreation = ({ before }: ZoneChange): boolean => before === null;

const pick = (texts: FieldTexts, fields: readonly string[]): FieldTexts =>
  Object.fromEntries(fields.map((field) => [field, texts[field as Field]]));

export function decodeZonePast(text: string | null, readTexts: ReadTexts): ZoneChange[] {
  return decodePast(text).map((change) => {
    const [before, settings] = [
      change.before as FieldTexts | null,
      change.after as ZoneSettings | null,
    ];
    const after = settings && pick(readTexts(settings), before ? Object.keys(before) : FIELDS);
    return { ...change, before, after, settings };
  });
}

export function toStoredChange({ settings, ...change }: ZoneChange): Change {
  const before = change.before && pick(change.before, listChangedFields({ ...change, settings }));
  return { ...change, before, after: settings };
}

function listChangedFields({ before, after }: ZoneChange): readonly Field[] {
  return after === null ? [] : FIELDS.filter((field) => before?.[field] !== after[field]);
}

/** The changes since the last deletion. */
export const listOfLastZone = (changes: readonly ZoneChange[]): readonly ZoneChange[] =>
  changes.slice(changes.findLastIndex(isDeletion) + 1);

/**
 * The settings after these changes. A request sends all settings, also those that come from an edit of the files. So each
 * field is taken from the last request that has changed it.
 */
export function sumSettings(changes: readonly ZoneChange[]): ZoneSettings {
  const values = changes.flatMap((change) =>
    (isCreation(change) ? FIELDS : listChangedFields(change)).map(
      (field) => [field, change.settings![field]] as const,
    ),
  );
  return withValues(changes.at(-1)!.settings!, values);
}

/** Adds the changes that only the row shows, and dates all for a new export. */
export function listZoneChanges(
  step: Step,
  past: readonly ZoneChange[],
  row: ZoneRow,
  readTexts: ReadTexts,
  atExport: ZoneAtExport | undefined,
): readonly ZoneChange[] {
  const create = (settings: ZoneSettings | null): ZoneChange[] =>
    settings === null
      ? []
      : [{ before: null, after: readTexts(settings), settings, version: OPEN }];

  // The export has a zone that was deleted since, and perhaps created again.
  if (atExport?.wasDeleted) {
    const earlier = [
      ...past,
      ...(listOfLastZone(past).length > 0 ? [] : create(atExport.settings)),
    ];
    return [...splitAtExport(step, earlier, undefined), DELETION, ...create(row.settings)];
  }

  const changes = [...past, ...listOpenChanges(step, past, row, readTexts, create)];
  const open = changes.at(-1);
  if (atExport === undefined || open === undefined) return splitAtExport(step, changes, undefined);

  // The open change may have only some fields. The others are as the export had them.
  const { texts } = atExport;
  const complete = (value: FieldTexts | null) => value && { ...texts, ...value };
  const whole = isDeletion(open)
    ? { ...open, before: texts ?? {} }
    : { ...open, before: complete(open.before), after: complete(open.after) };
  // The part that the split makes end at `texts` gets the settings that the export had.
  return splitAtExport(step, changes.with(-1, whole), { value: texts }).map((change) =>
    change.after === texts ? { ...change, settings: atExport.settings } : change,
  );
}

/**
 * Returns what the row has beyond the past. The row has `settings` for a zone of the API, `exported` for one that the files
 * have from an export, and `isDeleted` if the API has deleted the zone of the files, with `settings` if it then made another.
 */
function listOpenChanges(
  { from }: Step,
  past: readonly ZoneChange[],
  { settings, exported, isDeleted }: ZoneRow,
  readTexts: ReadTexts,
  create: (settings: ZoneSettings | null) => ZoneChange[],
): ZoneChange[] {
  const unseen = listUnseen(from, past);
  const ofLastZone = listOfLastZone(unseen);
  const isDeletedAgain = settings === null && ofLastZone.length > 0;
  const hasNewDeletion = isDeleted && (!unseen.some(isDeletion) || isDeletedAgain);
  if (hasNewDeletion) return [DELETION, ...create(settings)];

  const sum =
    ofLastZone.length === 0
      ? null
      : (sumDifferences(ofLastZone) as Pick<ZoneChange, "before" | "after">);
  // If the past has the creation of this zone, only its settings can be new.
  if (settings !== null)
    return sum?.before === null
      ? [{ before: sum.after, after: readTexts(settings), settings, version: OPEN }]
      : create(settings);
  if (exported === undefined) return [];

  // The open change begins where the past ends. A field that the row no longer changes has gone back to where the past began.
  const before = { ...exported.bases, ...sum?.after };
  const after = { ...sum?.before, ...pick(readTexts(exported.settings), changedFields(exported)) };
  return [{ before, after, settings: exported.settings, version: OPEN }];
}
