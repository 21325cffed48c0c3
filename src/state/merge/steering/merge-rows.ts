// SPDX-License-Identifier: Apache-2.0
/**
 * Merges all steering rows with the next files. merge-resource.ts merges each one, and this file adds the rules by which
 * endpoints depend on their pool.
 */

import {
  keyText,
  type Override,
  type Overrides,
  resourceKeyFromText,
  toWholeResourceKey,
} from "../../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../../steering/resource/overlay/row-map.ts";
import {
  computeOverrideBase,
  findValueInView,
  readWrittenEndpoints,
  type View,
} from "../../../steering/resource/overlay/view.ts";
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
import { rowValueIn } from "./values.ts";

export interface MergedRows {
  /** The rows that apply. */
  readonly rows: RowMap<Override>;
  /** The rows to write to the store; null deletes one. */
  readonly updates: ReadonlyMap<string, Override | null>;
  /** They must be in the same transaction. */
  readonly pastWrites: readonly Put[];
  /** The writes that wait for the first change of steering. Until then the store records no files. */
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

/** Whether any files can get other steering from the store. */
export const hasChanges = ({ rows, known }: StoredOverrides): boolean =>
  rows.size > 0 || known !== undefined;

export function readSteeringFiles(reader: StoreReader): StoredFiles | undefined {
  return hasPast(reader, STEERING_PAST_SCOPE)
    ? readKnownFiles(reader, STEERING_PAST_SCOPE)
    : undefined;
}

export const readStoredOverrides = (reader: StoreReader): StoredOverrides =>
  reader.consistently(() => ({ ...readOverrides(reader), known: readSteeringFiles(reader) }));

export interface StoredStep extends SteeringStep {
  /** The keys that must be merged even if they have no row. */
  readonly keys: readonly string[];
}

/** Without a reader, or if it fails, rows are merged by their bases alone, and nothing is recorded. */
export function readSteeringStep(
  files: View,
  { known }: StoredOverrides,
  reader: StoreReader | null,
): StoredStep {
  const withoutStore = { files, past: NO_PAST, atExport: new Map(), keys: [] };
  if (reader === null) return withoutStore;

  try {
    const past = readConfigPast(reader, STEERING_PAST_SCOPE, files.state, known);
    const atExport = findResourcesAtExport(reader, past, files);
    // A request that has deleted a row has taken back the unseen changes in its past.
    const hasNewFile = past.step.known !== undefined && past.mergedAt > 0;
    const deleted = hasNewFile ? reader.deletedAfter(STEERING_SCOPE, "", past.mergedAt) : [];
    const keys = [...deleted.filter((key) => !key.startsWith(COPY_PREFIX)), ...atExport.keys()];
    return { files, past, atExport, keys };
  } catch {
    return { ...withoutStore, past: UNREADABLE_PAST };
  }
}

/**
 * A request that goes back to the value of the files deletes its row. A later merge would know only the next files, so that
 * return is put into the past now. Returns `merged.pastWrites` with these writes. `edited` are the rows of the request.
 */
export function recordReturns(
  merged: MergedRows & Pick<SteeringStep, "files">,
  overrides: StoredOverrides,
  reader: StoreReader | null,
  edited: ReadonlyMap<string, Override | null>,
): readonly Put[] {
  const { files, updates, pastWrites } = merged;
  const hasRow = (text: string) =>
    updates.has(text) ? updates.get(text) : overrides.rows.get(text);
  const deleted = [...edited.keys()].filter((text) => edited.get(text) === null && hasRow(text));
  if (deleted.length === 0) return pastWrites;

  // The merge with `files` may be stored by the same transaction, so the request starts from its result.
  const { past } = readSteeringStep(files, overrides, reader);
  const { to, mark } = past.step;
  const step = { from: to, to, mark, isEdit: true };
  const afterMerge = { files, past: { ...past, step }, atExport: new Map() };
  const writes = new Map(pastWrites.map((put) => [put.key, put]));

  for (const text of deleted) {
    const pending = writes.get(PAST_KEYS + text)?.value;
    const before = pending === undefined ? past.read(text) : pending && decoder.decode(pending);
    if (before === null) continue;

    const key = resourceKeyFromText(text);
    const value = rowValueIn(files, key);
    const row = { value, base: computeOverrideBase(files, key, value) };
    const { pastText } = mergeResource(afterMerge, text, row, before);
    if (pastText !== undefined)
      writes.set(PAST_KEYS + text, putPast(STEERING_PAST_SCOPE, text, pastText));
  }
  return [...writes.values()];
}

const decoder = new TextDecoder();

/** The files win for the keys in `overridden`. */
export function mergeRows(
  step: StoredStep,
  stored: Overrides["rows"],
  overridden: ReadonlySet<string> = new Set(),
): MergedRows {
  const { files, past } = step;
  const rows = RowMap.from(stored);
  const merged = new Map<string, MergedResource>();
  const merge = (key: string, pastText: string | null, isOverridden = overridden.has(key)) =>
    merged.set(key, mergeResource(step, key, rows.get(key), pastText, isOverridden));

  for (const { key, text } of past.scan()) merge(key, text);
  // A new export gives every change its date. Otherwise a row without a past matters only if its base has changed.
  const others = past.step.exportedAt === undefined ? listEditedRows(files, rows) : rows.keys();
  for (const keys of [others, step.keys, overridden]) {
    // The scan above is empty for an edit. Otherwise it has found all keys that have a past.
    for (const key of keys)
      if (!merged.has(key)) merge(key, past.step.isEdit ? past.read(key) : null);
  }

  const endpointKeys = [...merged.keys()].filter((key) => /^(endpoints|pools) /.test(key));
  const pools = new Set(endpointKeys.map((key) => toWholeResourceKey(resourceKeyFromText(key)).id));
  for (const pool of pools)
    fitEndpoints(files, rows, merged, pool, (key) => merge(key, past.read(key), true));

  return collectRows(step, rows, merged);
}

/**
 * An endpoint needs its pool. If the files have removed that, its endpoints go too. If the API has deleted it, the
 * deletions of the pool and its endpoints hold or fall together.
 */
function fitEndpoints(
  files: View,
  rows: RowMap<Override>,
  merged: Map<string, MergedResource>,
  id: string,
  override: (key: string) => void,
): void {
  const pool = { kind: "pools", parent: "", id } as const;
  const poolKey = keyText(pool);
  const prefix = keyText({ kind: "endpoints", parent: id, id: "" });
  const inFiles = (key: string): unknown => rowValueIn(files, resourceKeyFromText(key));
  const readServed = (key: string): unknown => {
    const found = merged.get(key) ?? rows.get(key);
    return found === undefined ? inFiles(key) : found.value;
  };
  const isDeletionLost =
    merged.get(poolKey)?.conflict !== undefined && rows.get(poolKey)?.value === null;
  if (readServed(poolKey) !== null && !isDeletionLost) return;

  const endpoints = new Set([
    ...readWrittenEndpoints(findValueInView(files, pool))
      .keys()
      .map((endpoint) => prefix + endpoint),
    ...Array.from(rows.others.entriesBelow(prefix), ([key]) => key),
    ...merged.keys().filter((key) => key.startsWith(prefix)),
  ]);
  const living = [...endpoints].filter((key) => readServed(key) !== null);
  if (inFiles(poolKey) === null) {
    for (const key of living) override(key);
    return;
  }
  if (living.length === 0 && !isDeletionLost) return;

  // The API has deleted the pool, but the files have changed it, or one of its endpoints is to be served. So all of it
  // returns, and only the pool's conflict is reported.
  const silence = (key: string): void => {
    const { conflict: _, ...rest } = merged.get(key)!;
    merged.set(key, rest);
  };
  // It is no conflict if the API itself has set all living endpoints after the deletion.
  const isOfFiles = (key: string): boolean =>
    isSame(readServed(key), inFiles(key)) && !merged.get(key)?.isOfApi;
  const isEdited = isDeletionLost || living.some(isOfFiles);
  for (const key of endpoints) {
    if (readServed(key) === null) override(key);
    if (merged.has(key) && (rows.get(key)?.value ?? null) === null) silence(key);
  }
  override(poolKey);
  if (!isEdited) silence(poolKey);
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
  if (past.isBehind)
    return {
      rows,
      mixed,
      updates: new Map(),
      pastWrites: [],
      firstWrites: [],
      conflicts: new Map(),
      early: [...conflicts.keys()],
    };

  const isUnused = past.isEmpty && stored.size + merged.size === 0;
  if (!isUnused) pastWrites.push(...past.fileWrites);
  return {
    rows,
    updates,
    pastWrites,
    firstWrites: isUnused ? past.fileWrites : [],
    mixed,
    conflicts,
    early: [],
  };
}
