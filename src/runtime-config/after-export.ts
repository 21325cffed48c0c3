// SPDX-License-Identifier: Apache-2.0
/**
 * Changes of zones and resources that were made after an export was written, and before it came into force. The
 * export has what they have replaced, and the history says what that was. Their rows are read as if that export had
 * been in force and was rolled back, so the usual merge keeps them and writes them to the store.
 *
 * The export has all earlier changes but those that it names as suspended, so where it differs from
 * another one, that is an edit.
 */
import { type ExportMark, isSameExport } from "../config/export-mark.ts";
import { isRollback, zoneAt } from "../resource/changes.ts";
import {
  isChange,
  keyOf,
  keyText,
  NO_OVERRIDES,
  type Override,
  type Overrides,
  resourceText,
  type TakenChange,
} from "../resource/overlay/keys.ts";
import { wholeOf } from "../resource/overlay/merge.ts";
import { RowMap } from "../resource/overlay/row-map.ts";
import { isSame, parseBase, rowValueIn } from "../resource/overlay/three-way.ts";
import { endpointsOf, settingsOf, viewOfFiles } from "../resource/overlay/view.ts";
import type { DesiredState } from "../resource/types.ts";
import { canonicalText } from "../resource/written.ts";
import type { ZoneSettings } from "../resource/zone-settings.ts";
import {
  type FormerResource,
  hasGapAfter,
  isOwnPoint,
  type PastChange,
  readHistory,
  versionAt,
} from "../store/history-rows.ts";
import type { StoreReader } from "../store/reader.ts";
import { STEERING_SCOPE, withRows as withStoredRows } from "../store/steering-rows.ts";
import type { Key } from "../store/transaction.ts";
import { staleExportText } from "../store/zone-export.ts";

interface Later {
  /** The oldest first. */
  readonly changes: readonly PastChange[];
  /** False once the row was written beside the export. */
  isOpen(row: Key): boolean;
}

function readLater(reader: StoreReader, { exportNumber = 0, exportPoint }: ExportMark): Later {
  const all =
    exportPoint === undefined ? [] : [...readHistory(reader, versionAt(exportPoint))].reverse();
  const known = all.filter((one) => one.exportNumber !== undefined);
  const end = known.findIndex((one) => one.exportNumber! >= exportNumber);
  const changes = end < 0 ? known : known.slice(0, end);
  const lastVersion = Number.parseInt(changes.at(-1)?.id ?? "0", 10);
  return { changes, isOpen: (row) => (reader.get(row)?.version ?? 0) <= lastVersion };
}

/** A harm if `next` is a new export, and the history does not tell all that was changed after it. */
export function staleExport(reader: StoreReader, inForce: ExportMark, next: ExportMark): string[] {
  const { exportNumber = 0, exportPoint } = next;
  const ahead = exportNumber - (inForce.exportNumber ?? 0);
  if (exportPoint === undefined || isRollback(next) || ahead < 0 || isSameExport(inForce, next))
    return [];
  const version = versionAt(exportPoint);
  const history = readHistory(reader, version);
  // It has been in force, so the rows know it.
  if (ahead > 0 && history.some((one) => one.exportPoint === exportPoint)) return [];
  const isOvertaken = history.some((one) => (one.exportNumber ?? -1) >= exportNumber);
  const isStale =
    ahead === 0 || isOvertaken || hasGapAfter(reader, version) || hasTwin(reader, next);
  return isStale && reader.head().version > version ? [staleExportText("this export")] : [];
}

/** Whether a later export with the same number has been in force. What only that one has would look removed. */
function hasTwin(reader: StoreReader, mark: ExportMark): boolean {
  const later = { ...readLater(reader, mark), isOpen: () => true };
  return [...takenByExport(reader, later, mark)].some(([key, { exportNumber, value }]) => {
    const row = reader.get({ scope: STEERING_SCOPE, key });
    const { taken = [] } = withStoredRows(NO_OVERRIDES, row ? [row] : []).rows.get(key) ?? {};
    const first = taken.find((one) => one.exportNumber === exportNumber);
    return first !== undefined && !isSame(first.value, value);
  });
}

/** The keys of the rows that are as this store's export has seen them. */
export function keysInExport(
  reader: StoreReader,
  mark: ExportMark,
  scope: string,
  prefix = "",
): string[] {
  if (!isOwnExport(reader, mark)) return [];
  return reader.keysBetween(scope, prefix, 0, versionAt(mark.exportPoint!));
}

export interface LaterZone {
  /** As the export has seen them. */
  readonly settings: ZoneSettings;
  readonly wasDeleted: boolean;
  /** Not by the API: the export was edited. */
  readonly isTakenOut?: true;
  readonly isEdited?: true;
}

/** By apex. `scope`: that of their rows. `isOlder`: whether a row is known to be from before the export. */
export function zonesAfterExport(
  reader: StoreReader,
  files: DesiredState,
  scope: string,
  isOlder: (apex: string) => boolean,
): Map<string, LaterZone> {
  const { changes, isOpen } = readLater(reader, files);
  const isOwn = changes.length > 0 && isOwnExport(reader, files);
  const zones = new Map<string, LaterZone>();
  for (const [key, all] of Map.groupBy(changes, ({ zone, apex }) => zone && apex)) {
    const settings = all[0]!.zone?.properties?.settings;
    if (key === undefined || settings === undefined) continue;
    if (!isOpen({ scope, key }) && !isOlder(key)) continue;
    if (!isOwn && zoneAt(files, key) === undefined) continue;
    zones.set(key, { settings, wasDeleted: all.some(({ zone }) => zone!.tag === null) });
  }
  return zones;
}

/** By the key of its row: the change that the export has. */
function takenByExport(
  reader: StoreReader,
  { changes, isOpen }: Later,
  mark: ExportMark,
): Map<string, TakenChange> {
  const { exportNumber = 0 } = mark;
  const seen = new Set<string>();
  const taken = new Map<string, TakenChange>();
  for (const former of changes.flatMap(({ resources = [] }) => resources)) {
    // What a pool had is known for all of its endpoints.
    const pool = keyText({ kind: "pools", parent: "", id: former.parent });
    if (former.kind === "endpoints" && seen.has(pool)) continue;
    if (seen.has(keyText(former))) continue;
    for (const [key, value, inFiles] of rowsOf(reader, former)) {
      const isFirst = !seen.has(key) && seen.add(key);
      if (isFirst && isOpen({ scope: STEERING_SCOPE, key }))
        taken.set(key, { exportNumber, base: canonicalText(inFiles), value, isAhead: true });
    }
  }
  return taken;
}

/** Only an export of this store has had what it lacks now. */
function takenIn(reader: StoreReader, state: DesiredState): Map<string, TakenChange> {
  const taken = takenByExport(reader, readLater(reader, state), state);
  if (taken.size === 0 || state.written === undefined || isOwnExport(reader, state)) return taken;
  const files = viewOfFiles(state, []);
  return new Map(
    [...taken].filter(
      ([key, { value }]) => value === null || rowValueIn(files, keyOf(key)) !== null,
    ),
  );
}

const isOwnExport = (reader: StoreReader, { exportPoint }: ExportMark): boolean =>
  exportPoint !== undefined && isOwnPoint(reader, exportPoint);

type Former = readonly [key: string, value: unknown, inFiles: unknown];

function rowsOf(reader: StoreReader, former: FormerResource): Former[] {
  const { value, inFiles = value } = former;
  if (former.kind !== "pools") return [[keyText(former), value, inFiles]];
  const [ours, theirs] = [endpointsOf(value), endpointsOf(inFiles)];
  // The export has also seen that the pool lacked the endpoints that it has got since.
  const prefix = keyText({ kind: "endpoints", parent: former.id, id: "" });
  const stored = reader.keysBetween(STEERING_SCOPE, prefix, 0).map((key) => keyOf(key).id);
  const endpoints = [...new Set([...ours.keys(), ...theirs.keys(), ...stored])].map(
    (id): Former => [prefix + id, ours.get(id) ?? null, theirs.get(id) ?? null],
  );
  return [[keyText(former), settingsOf(value), settingsOf(inFiles)], ...endpoints];
}

/** Gives the overrides as they count beside these files: mostly the same object. */
export function createOverridesAfterExport(
  reader: () => StoreReader,
): (overrides: Overrides, files: DesiredState) => Overrides {
  let known:
    | {
        readonly mark: ExportMark;
        readonly taken: Map<string, TakenChange>;
        readonly edited: Map<string, Override>;
      }
    | undefined;
  let last: { readonly given: Overrides; readonly result: Overrides } | undefined;
  return (given, files) => {
    if (known === undefined || !isSameExport(known.mark, files)) {
      last = undefined;
      try {
        known = {
          mark: files,
          taken: takenIn(reader(), files),
          edited: editedIn(reader(), files, given),
        };
      } catch {
        // A store that cannot be read is reported where its rows are read.
        return given;
      }
    }
    if (last?.given !== given)
      last = { given, result: withTaken(withEdited(given, known.edited, files), known.taken) };
    return last.result;
  };
}

/** The rows that the export had, and for which its files say something else now. */
function editedIn(
  reader: StoreReader,
  state: DesiredState,
  { rows }: Overrides,
): Map<string, Override> {
  const edited = new Map<string, Override>();
  if (state.written === undefined) return edited;
  const [files, omitted] = [viewOfFiles(state, []), new Set(state.exportOmits)];
  for (const text of keysInExport(reader, state, STEERING_SCOPE)) {
    const [key, row] = [keyOf(text), rows.get(text)];
    if (row === undefined || row.base === null || omitted.has(resourceText(key))) continue;
    // A rollback takes up nothing by itself, and the export may have been in force too briefly for that.
    if (isRollback(state) || !isSame(row.value, rowValueIn(files, key))) edited.set(text, row);
  }
  return edited;
}

/** As if the export had been in force before its edit. Removes from `edited` what was written since. */
function withEdited(
  overrides: Overrides,
  edited: Map<string, Override>,
  { exportNumber = 0 }: ExportMark,
): Overrides {
  const rows = new Map<string, Override>();
  for (const [key, row] of edited) {
    const change = { exportNumber, base: row.base!, value: row.value, isAhead: true };
    if (isSame(overrides.rows.get(key), row)) rows.set(key, withExport(row, change));
    else edited.delete(key);
  }
  return withRows(overrides, rows);
}

/** The same row if the export has nothing new. */
function withExport(row: Override, change: TakenChange): Override {
  const open = row.taken?.find(({ isOpen }) => isOpen);
  const before = row.taken?.filter((one) => one !== open) ?? [];
  // An export that was rolled back leads elsewhere, and this one goes on from there.
  const ahead = before.findLast((one) => one.isAhead && one.exportNumber <= change.exportNumber);
  const base = open?.base ?? (ahead ? canonicalText(ahead.value) : change.base);
  if (isChange({ ...change, base })) return { ...row, taken: [...before, { ...change, base }] };
  return open ? { ...row, taken: before } : row;
}

const withRows = (overrides: Overrides, rows: ReadonlyMap<string, Override>): Overrides =>
  rows.size === 0 ? overrides : { ...overrides, rows: RowMap.from(overrides.rows).with(rows) };

/** Removes from `taken` what the rows have by now. */
function withTaken(overrides: Overrides, taken: Map<string, TakenChange>): Overrides {
  const rows = new Map<string, Override>();
  for (const [key, change] of taken) {
    const { base, exportNumber } = change;
    const pool = overrides.rows.get(keyText(wholeOf(keyOf(key))));
    const isGone = pool?.value === null && pool.base !== null;
    const row: Override = overrides.rows.get(key) ?? {
      base,
      value: isGone ? null : parseBase(base),
    };
    // The export may have been in force, and rolled back.
    const isDone = row.taken?.some((one) =>
      one.isAhead
        ? !one.isOpen && one.exportNumber === exportNumber && isSame(one.value, change.value)
        : one.exportNumber >= exportNumber,
    );
    const next = isDone || row.base === null ? row : withExport(row, change);
    if (next === row) taken.delete(key);
    else rows.set(key, next);
  }
  return withRows(overrides, rows);
}
