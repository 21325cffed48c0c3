// SPDX-License-Identifier: Apache-2.0
/**
 * Prepares the steering overrides (the store's rows of changes by API) for the merge with a new
 * export. The rows are adjusted as if the export had been in force as it was written, and had then
 * been rolled back. The usual merge then keeps both the later changes by API and the edits of the
 * export. ../after-export.ts has an example. Nothing is written here: the rows reach the store when
 * that merge updates them.
 *
 * To adjust a row is to add the export's change to its list of remembered changes, `taken`. That
 * change is marked as "ahead": the files in force so far have not seen it. A remembered change that
 * no export contains yet is "open". A `base` is the text of the value before a change; a row whose
 * base is null has ended. An export's "mark" is its number and its version of the store.
 */

import { isRollback } from "../../../steering/resource/changes.ts";
import {
  isChange,
  keyText,
  type Override,
  type Overrides,
  resourceKeyFromText,
  resourceText,
  type TakenChange,
  toWholeResourceKey,
} from "../../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../../steering/resource/overlay/row-map.ts";
import { type View, viewOfFiles } from "../../../steering/resource/overlay/view.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import { canonicalText } from "../../../steering/resource/written.ts";
import { type ExportMark, isSameExport } from "../../config/export-mark.ts";
import type { StoreReader } from "../../store/reader.ts";
import { STEERING_SCOPE } from "../../store/steering-rows.ts";
import {
  findExportedChanges,
  isOwnExport,
  listKeysInExport,
  readLaterChanges,
} from "../after-export.ts";
import { isSame, parseBase, rowValueIn } from "./three-way.ts";

/**
 * The facts about one export, which are read only once. Both maps are by row key, and lose their
 * entries as the rows are updated.
 */
interface KnownExport {
  readonly mark: ExportMark;
  /** The changes of the export that the API has replaced since. */
  readonly replaced: Map<string, TakenChange>;
  /** The rows that the export was written with, and that an editor has changed in it. */
  readonly edited: Map<string, Override>;
}

/**
 * Creates a function that adjusts the overrides for the export in `files`. It usually returns the
 * same object, and caches its last result.
 */
export function createOverridesAfterExport(
  reader: () => StoreReader,
): (overrides: Overrides, files: DesiredState) => Overrides {
  let knownExport: KnownExport | undefined;
  let last: { readonly given: Overrides; readonly result: Overrides } | undefined;

  return (storedOverrides, files) => {
    if (knownExport === undefined || !isSameExport(knownExport.mark, files)) {
      last = undefined;
      try {
        knownExport = {
          mark: files,
          replaced: findReplacedChanges(reader(), files),
          edited: findEditedRows(reader(), files, storedOverrides),
        };
      } catch {
        // A store that cannot be read is reported where its rows are read.
        return storedOverrides;
      }
    }

    if (last?.given !== storedOverrides) {
      const result = adjustReplacedRows(
        adjustEditedRows(storedOverrides, knownExport.edited, files),
        knownExport.replaced,
      );
      last = { given: storedOverrides, result };
    }
    return last.result;
  };
}

/**
 * Predicts how the rows that a request has just `written` will be adjusted once the files that are
 * being rolled out (`staged`) come into force. The request made them from the `stored` rows, which
 * do not remember the changes of a staged export yet. `inForce` is the export mark of the files in
 * force. A null row is a deletion, and stays null.
 */
export function adjustWrittenRows(
  written: ReadonlyMap<string, Override | null>,
  stored: Overrides,
  inForce: ExportMark,
  staged: { readonly files: View; readonly overrides: Overrides },
): Map<string, Override | null> {
  const { exportNumber = 0, exportPoint } = staged.files.state;
  const isNewExport = exportPoint !== undefined && exportNumber > (inForce.exportNumber ?? 0);

  const adjustRow = (key: string, row: Override): Override => {
    const before = stored.rows.get(key);
    const { taken = [] } = staged.overrides.rows.get(key) ?? {};
    // The merge with the staged files has already adjusted the remembered changes, so use those.
    if (!isSame(taken, before?.taken ?? [])) return { ...row, taken };

    // If the staged files are a new export that has the row's former value, the row needed no
    // adjustment so far. The request replaces that value, so the row must now remember it as the
    // export's change.
    if (!isNewExport || before === undefined || before.base === null) return row;
    if (!isSame(before.value, rowValueIn(staged.files, resourceKeyFromText(key)))) return row;
    const { base, value } = before;
    return rememberExport(row, { exportNumber, base, value, isAhead: true });
  };
  return new Map([...written].map(([key, row]) => [key, row && adjustRow(key, row)]));
}

/** Finds the changes in the export that the API has replaced since, by row key. */
function findReplacedChanges(reader: StoreReader, state: DesiredState): Map<string, TakenChange> {
  const changes = findExportedChanges(reader, readLaterChanges(reader, state), state);
  // `state.written` has the resources as the files write them, if these are known.
  // If the export had no change of a row, the row's open change is a later one, and must stay.
  if (isRollback(state)) {
    for (const [key, change] of changes) if (!isChange(change)) changes.delete(key);
  }
  if (changes.size === 0 || state.written === undefined || isOwnExport(reader, state))
    return changes;

  // If an export of another store lacks a resource, it may never have had it, and so has not removed it.
  const files = viewOfFiles(state, []);
  return new Map(
    [...changes].filter(
      ([key, { value }]) => value === null || rowValueIn(files, resourceKeyFromText(key)) !== null,
    ),
  );
}

/**
 * Finds the rows that the export was written with, and whose value an editor has changed in it. If
 * the export comes by a rollback, it finds all rows that the export was written with. Rows that
 * have ended, and those that the export lists as omitted, are left out.
 */
function findEditedRows(
  reader: StoreReader,
  state: DesiredState,
  { rows }: Overrides,
): Map<string, Override> {
  const edited = new Map<string, Override>();
  if (state.written === undefined) return edited;

  const files = viewOfFiles(state, []);
  const omitted = new Set(state.exportOmits);
  for (const rowKey of listKeysInExport(reader, state, STEERING_SCOPE)) {
    const key = resourceKeyFromText(rowKey);
    const row = rows.get(rowKey);
    if (row === undefined || row.base === null || omitted.has(resourceText(key))) continue;

    // The merge with a rollback does not record changes as taken up. The export may also have been
    // in force too briefly for them to be recorded then.
    if (isRollback(state) || !isSame(row.value, rowValueIn(files, key))) edited.set(rowKey, row);
  }
  return edited;
}

/**
 * Makes the rows in `edited` remember the export's change. Rows that have been written since are
 * removed from `edited`.
 */
function adjustEditedRows(
  overrides: Overrides,
  edited: Map<string, Override>,
  { exportNumber = 0 }: ExportMark,
): Overrides {
  const rows = new Map<string, Override>();
  for (const [key, row] of edited) {
    const change = { exportNumber, base: row.base!, value: row.value, isAhead: true };
    if (isSame(overrides.rows.get(key), row)) rows.set(key, rememberExport(row, change));
    else edited.delete(key);
  }
  if (rows.size === 0) return overrides;
  return { ...withRows(overrides, rows), inExport: new Set(rows.keys()) };
}

/**
 * Makes the rows in `replaced` remember the export's change. Changes that the rows already remember
 * are removed from `replaced`.
 */
function adjustReplacedRows(overrides: Overrides, replaced: Map<string, TakenChange>): Overrides {
  const rows = new Map<string, Override>();
  for (const [key, change] of replaced) {
    const { base, exportNumber } = change;

    // If the row is gone, the later change has either restored the value of the files or deleted
    // the endpoint's pool. A row with that value stands in for it.
    const pool = overrides.rows.get(keyText(toWholeResourceKey(resourceKeyFromText(key))));
    const isPoolDeleted = pool?.value === null && pool.base !== null;
    const row: Override = overrides.rows.get(key) ?? {
      base,
      value: isPoolDeleted ? null : parseBase(base),
    };

    // The export may have been in force before, and rolled back. Then there is nothing to add: the
    // row remembers this very change as ahead, or a change that this export or a later one has
    // taken up.
    const isRemembered = row.taken?.some((taken) =>
      taken.isAhead
        ? !taken.isOpen && taken.exportNumber === exportNumber && isSame(taken.value, change.value)
        : taken.exportNumber >= exportNumber,
    );
    const next = isRemembered || row.base === null ? row : rememberExport(row, change);
    if (next === row) replaced.delete(key);
    else rows.set(key, next);
  }
  return withRows(overrides, rows);
}

/**
 * Adds the export's change to a row, in place of the open one (the change that no export has yet).
 * Returns the same row if the export has nothing new.
 */
function rememberExport(row: Override, change: TakenChange): Override {
  const openChange = row.taken?.find(({ isOpen }) => isOpen);
  const earlier = row.taken?.filter((taken) => taken !== openChange) ?? [];

  // The base of the export's change is that of the open change, if there is one. Otherwise, if an
  // earlier export was rolled back, it is the value of that export.
  const ahead = earlier.findLast(
    ({ isAhead, exportNumber }) => isAhead && exportNumber <= change.exportNumber,
  );
  const base = openChange?.base ?? (ahead ? canonicalText(ahead.value) : change.base);
  if (isChange({ ...change, base })) return { ...row, taken: [...earlier, { ...change, base }] };
  return openChange ? { ...row, taken: earlier } : row;
}

const withRows = (overrides: Overrides, rows: ReadonlyMap<string, Override>): Overrides =>
  rows.size === 0 ? overrides : { ...overrides, rows: RowMap.from(overrides.rows).with(rows) };
