// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the changes of one zone of the API: its creation, changes of its settings, and its deletion. They come from its
 * past, from its row, and from what a new export had of it.
 *
 * The merge compares each field as a text of its effect (fields.ts): `allowTransfer: [second]` and the address of that remote
 * give the same text. The effect depends on the files, so the store keeps `settings`, and `after` is computed from them.
 */

import type { ZoneSettings } from "../../../steering/resource/zone-settings.ts";
import { type Change, dateAsExported, listUnseen, OPEN, splitAtExport } from "../changes.ts";
import { sumDifferences } from "../fields.ts";
import { decodePast } from "../past.ts";
import type { Position, Step } from "../positions.ts";
import { FIELDS, type Field, type FieldTexts, withValues } from "./fields.ts";
import { changedFields, type ZoneRow } from "./zone-row.ts";

/** `before` is null for a creation, and `after` for a deletion. Otherwise both may lack the fields that stay. */
export interface ZoneChange extends Change {
  readonly before: FieldTexts | null;
  readonly after: FieldTexts | null;
  /** All settings, as the request has written them. */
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

export function listZoneChanges(
  step: Step,
  past: readonly ZoneChange[],
  row: ZoneRow,
  readTexts: ReadTexts,
  atExport: ZoneAtExport | undefined,
): readonly ZoneChange[] {
  // The export has a zone that was deleted since, and perhaps created again.
  if (atExport?.wasDeleted) {
    const isInPast = listSinceDeletion(past).length > 0;
    const exported = isInPast ? past : [...past, ...listCreation(atExport.settings, readTexts)];
    return [...dateAsExported(step, exported), DELETION, ...listCreation(row.settings, readTexts)];
  }

  const changes = [...past, ...listOpenChanges(step.from, past, row, readTexts)];
  if (atExport === undefined || changes.length === 0) return dateAsExported(step, changes);
  return splitZoneAtExport(step, changes, atExport);
}

function listCreation(settings: ZoneSettings | null, readTexts: ReadTexts): ZoneChange[] {
  if (settings === null) return [];
  return [{ before: null, after: readTexts(settings), settings, version: OPEN }];
}

/** Returns what the row has beyond the past. */
function listOpenChanges(
  position: Position,
  past: readonly ZoneChange[],
  { settings, exported, isDeleted }: ZoneRow,
  readTexts: ReadTexts,
): ZoneChange[] {
  const unseen = listUnseen(position, past);
  const sinceDeletion = listSinceDeletion(unseen);

  // The API has deleted the zone of the files, and the past lacks that. Or it has also deleted the zone that it made next.
  const isNextZoneGone = settings === null && sinceDeletion.length > 0;
  const hasNewDeletion = isDeleted && (!unseen.some(isDeletion) || isNextZoneGone);
  if (hasNewDeletion) return [DELETION, ...listCreation(settings, readTexts)];

  // The zone belongs to the API. If the past has its creation, only its settings can be new.
  const inPast = sinceDeletion.length > 0 ? sumTexts(sinceDeletion) : undefined;
  if (settings !== null) {
    const isCreatedInPast = inPast?.before === null;
    if (!isCreatedInPast) return listCreation(settings, readTexts);
    return [{ before: inPast.after, after: readTexts(settings), settings, version: OPEN }];
  }
  if (exported === undefined) return [];

  // The files have the zone from an export. The open change begins where the past ends. Example: the past has `strict` from
  // "default" to "true", and the row no longer changes that field. So the open change leads from "true" to "default".
  const inRow = pick(readTexts(exported.settings), changedFields(exported));
  const before = { ...exported.bases, ...inPast?.after };
  const after = { ...inPast?.before, ...inRow };
  return [{ before, after, settings: exported.settings, version: OPEN }];
}

function splitZoneAtExport(step: Step, changes: readonly ZoneChange[], atExport: ZoneAtExport) {
  const { texts, settings } = atExport;
  // The split compares whole values, but the last change may have only some fields. The others are as the export had them.
  const complete = (value: FieldTexts | null) => value && { ...texts, ...value };
  const last = changes.at(-1)!;
  const completed = isDeletion(last)
    ? { ...last, before: texts ?? {} }
    : { ...last, before: complete(last.before), after: complete(last.after) };

  // The split copies `settings` to both parts. The first, which ends at `texts`, must get those of the export.
  const split = splitAtExport(step, changes.with(-1, completed), texts);
  return split.map((change) => (change.after === texts ? { ...change, settings } : change));
}

/** All changes if none is a deletion. */
export const listSinceDeletion = (changes: readonly ZoneChange[]): readonly ZoneChange[] =>
  changes.slice(changes.findLastIndex(isDeletion) + 1);

const sumTexts = (changes: readonly ZoneChange[]) =>
  sumDifferences(changes) as Pick<ZoneChange, "before" | "after">;

/**
 * The settings after these changes. A request sends all settings, also those that come from an edit of the files. So each
 * field is taken from the last request that has changed it.
 */
export function sumSettings(changes: readonly ZoneChange[]): ZoneSettings {
  const values = changes.flatMap((change) => {
    const fields = isCreation(change) ? FIELDS : listChangedFields(change);
    return fields.map((field) => [field, change.settings![field]] as const);
  });
  return withValues(changes.at(-1)!.settings!, values);
}

/** A stored change has only the changed fields in `before`, and the settings in `after`. */
export function toStoredChange(change: ZoneChange): Change {
  const { version, seenBy, settings } = change;
  const before = change.before && pick(change.before, listChangedFields(change));
  return { version, seenBy, before, after: settings };
}

export function decodeZonePast(text: string | null, readTexts: ReadTexts): ZoneChange[] {
  return decodePast(text).map((stored) => {
    const before = stored.before as FieldTexts | null;
    const settings = stored.after as ZoneSettings | null;
    const after = settings && pick(readTexts(settings), before ? Object.keys(before) : FIELDS);
    return { ...stored, before, after, settings };
  });
}

function listChangedFields({ before, after }: ZoneChange): readonly Field[] {
  return after === null ? [] : FIELDS.filter((field) => before?.[field] !== after[field]);
}

const pick = (texts: FieldTexts, fields: readonly string[]): FieldTexts =>
  Object.fromEntries(fields.map((field) => [field, texts[field as Field]]));
