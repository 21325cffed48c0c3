// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the steering rows with the next files, and returns the new rows with the writes that store them. merge-resource.ts
 * merges each row that the files may concern, and pools.ts then fits the endpoints to their pools. merge.ts checks the result.
 */

import {
  type Override,
  type Overrides,
  resourceKeyFromText,
} from "../../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../../steering/resource/overlay/row-map.ts";
import { computeOverrideBase, type View } from "../../../steering/resource/overlay/view.ts";
import type { StoreReader } from "../../store/reader.ts";
import { COPY_PREFIX, readOverrides, STEERING_SCOPE } from "../../store/steering-rows.ts";
import type { Put } from "../../store/transaction.ts";
import { readConfigPast, STEERING_PAST_SCOPE } from "../configuration.ts";
import { isSame } from "../fields.ts";
import {
  hasPast,
  NO_PAST,
  PAST_KEYS,
  putPast,
  readKnownFiles,
  type StoredFiles,
  UNREADABLE_PAST,
} from "../past.ts";
import { findResourcesAtExport } from "./at-export.ts";
import { listEditedRows } from "./edited-rows.ts";
import { type MergedResource, mergeResource, type SteeringStep } from "./merge-resource.ts";
import { fitEndpointsToPools } from "./pools.ts";
import { rowValueIn } from "./values.ts";

export interface MergedRows {
  /** The rows that apply. */
  readonly rows: RowMap<Override>;
  /** The rows to write to the store; null deletes one. */
  readonly updates: ReadonlyMap<string, Override | null>;
  /** The writes of the past, which must be in one transaction with `updates`. */
  readonly pastWrites: readonly Put[];
  /** The writes that record the files, if the store has no steering yet. They are made with its first change. */
  readonly firstWrites: readonly Put[];
  /** The keys of the rows whose fields come from the API and from the files, and have not been checked together. */
  readonly mixed: ReadonlySet<string>;
  /** By key: one message for each change that the files override. */
  readonly conflicts: ReadonlyMap<string, string>;
  /** The keys of the rows that were made for a later revision, and cannot be served yet. */
  readonly early: readonly string[];
}

export interface StoredOverrides extends Overrides {
  /** The files that the rows belong to. Absent if the store has no past of steering. */
  readonly known?: StoredFiles | undefined;
}

export interface StoredStep extends SteeringStep {
  /** The keys that must be merged even if they have no row. */
  readonly keysWithoutRow: readonly string[];
}

/** The files win for the keys in `overridden`. */
export function mergeRows(
  step: StoredStep,
  storedRows: Overrides["rows"],
  overridden: ReadonlySet<string>,
): MergedRows {
  const { files, past } = step;
  const { isEdit, exportedAt } = past.step;
  const stored = RowMap.from(storedRows);
  const merged = new Map<string, MergedResource>();
  const merge = (key: string, pastText: string | null): void => {
    merged.set(key, mergeResource(step, key, stored.get(key), pastText, overridden.has(key)));
  };

  for (const { key, text } of past.scan()) merge(key, text);
  // A new export concerns every row, since it dates the changes. Other files concern those whose base they have edited.
  const concerned = exportedAt === undefined ? listEditedRows(files, stored) : stored.keys();
  for (const keys of [concerned, step.keysWithoutRow, overridden]) {
    // The scan above is empty for an edit. Otherwise it has found all keys that have a past.
    for (const key of keys) if (!merged.has(key)) merge(key, isEdit ? past.read(key) : null);
  }

  fitEndpointsToPools({ step, stored, merged });
  return collectRows(step, stored, merged);
}

function collectRows(
  { past }: StoredStep,
  stored: RowMap<Override>,
  merged: ReadonlyMap<string, MergedResource>,
): MergedRows {
  const updates = new Map<string, Override | null>();
  const conflicts = new Map<string, string>();
  const mixed = new Set<string>();
  const pastWrites: Put[] = [];
  for (const [key, { row, pastText, conflict, isMixed }] of merged) {
    if (!isSame(row, stored.get(key))) updates.set(key, row ?? null);
    if (pastText !== undefined) pastWrites.push(putPast(STEERING_PAST_SCOPE, key, pastText));
    if (conflict !== undefined) conflicts.set(key, conflict);
    if (isMixed) mixed.add(key);
  }

  const rows = stored.with(updates.entries().map(([key, row]) => [key, row ?? undefined]));
  const result = { rows, mixed, updates, conflicts, pastWrites, firstWrites: [], early: [] };
  // The store is ahead of these files. So nothing is written, and a row in conflict only waits for its revision.
  if (past.isBehind) {
    const early = [...conflicts.keys()];
    return { ...result, updates: new Map(), conflicts: new Map(), pastWrites: [], early };
  }

  const hasNoSteering = past.isEmpty && stored.size + merged.size === 0;
  if (hasNoSteering) return { ...result, firstWrites: past.fileWrites };
  pastWrites.push(...past.fileWrites);
  return result;
}

/** Whether any files can get other steering from the store. */
export const hasChanges = ({ rows, known }: StoredOverrides): boolean =>
  rows.size > 0 || known !== undefined;

export function readSteeringFiles(reader: StoreReader): StoredFiles | undefined {
  if (!hasPast(reader, STEERING_PAST_SCOPE)) return undefined;
  return readKnownFiles(reader, STEERING_PAST_SCOPE);
}

export const readStoredOverrides = (reader: StoreReader): StoredOverrides =>
  reader.consistently(() => ({ ...readOverrides(reader), known: readSteeringFiles(reader) }));

/** Without a reader, or if it fails, rows are merged by their bases alone, and nothing is recorded. */
export function readSteeringStep(
  files: View,
  { known }: StoredOverrides,
  reader: StoreReader | null,
): StoredStep {
  const withoutStore = { files, past: NO_PAST, atExport: new Map(), keysWithoutRow: [] };
  if (reader === null) return withoutStore;

  try {
    const past = readConfigPast(reader, STEERING_PAST_SCOPE, files.state, known);
    const atExport = findResourcesAtExport(reader, past, files);
    // A request that deletes a row takes back the unseen changes in its past. A new file (`step.known`) must merge those keys.
    const hasNewFile = past.step.known !== undefined && past.mergedAt > 0;
    const deleted = hasNewFile ? reader.deletedAfter(STEERING_SCOPE, "", past.mergedAt) : [];
    // The scope also has copies of resources of the files (merge.ts), which are no changes.
    const deletedRows = deleted.filter((key) => !key.startsWith(COPY_PREFIX));
    return { files, past, atExport, keysWithoutRow: [...deletedRows, ...atExport.keys()] };
  } catch {
    return { ...withoutStore, past: UNREADABLE_PAST };
  }
}

const decoder = new TextDecoder();

/**
 * Returns `merged.pastWrites`, with those for a request (`edited`) that goes back to the files' value and so deletes a row.
 * Example: the past has 1 to 2, and the request sets 1. The past gets 2 to 1 now, since a later merge knows only the next files.
 */
export function recordReturns(
  merged: MergedRows & Pick<SteeringStep, "files">,
  overrides: StoredOverrides,
  reader: StoreReader | null,
  edited: ReadonlyMap<string, Override | null>,
): readonly Put[] {
  const { files, updates, pastWrites } = merged;
  const findRow = (key: string) => (updates.has(key) ? updates.get(key) : overrides.rows.get(key));
  const deleted = [...edited.keys()].filter((key) => edited.get(key) === null && findRow(key));
  if (deleted.length === 0) return pastWrites;

  // The merge with `files` may be stored by the same transaction. So the request starts from its position and its writes.
  const { past } = readSteeringStep(files, overrides, reader);
  const { to, mark } = past.step;
  const sameFiles = { from: to, to, mark, isEdit: true };
  const afterMerge = { files, past: { ...past, step: sameFiles }, atExport: new Map() };
  const writes = new Map(pastWrites.map((put) => [put.key, put]));
  const readPastText = (rowKey: string): string | null => {
    const pending = writes.get(PAST_KEYS + rowKey);
    if (pending === undefined) return past.read(rowKey);
    return pending.value === null ? null : decoder.decode(pending.value);
  };

  for (const rowKey of deleted) {
    const oldText = readPastText(rowKey);
    if (oldText === null) continue;

    const key = resourceKeyFromText(rowKey);
    const value = rowValueIn(files, key);
    const rowLikeFiles = { value, base: computeOverrideBase(files, key, value) };
    const { pastText } = mergeResource(afterMerge, rowKey, rowLikeFiles, oldText);
    if (pastText !== undefined)
      writes.set(PAST_KEYS + rowKey, putPast(STEERING_PAST_SCOPE, rowKey, pastText));
  }
  return [...writes.values()];
}
