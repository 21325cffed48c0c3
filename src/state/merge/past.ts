// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes what the store keeps for later merges with one file: a zone file, or azimuth.yaml. It is read only when
 * that file changes.
 *
 *   versions      its known versions (positions.ts)
 *   past <key>    the earlier changes of the item whose row has this key (changes.ts)
 */

import { listText } from "../../base/common/list-text.ts";
import {
  hasGapAfter,
  isOwnPoint,
  type PastChange,
  readHistory,
  type StorePoint,
  versionAt,
} from "../store/history-rows.ts";
import type { StoreReader } from "../store/reader.ts";
import { type Put, putText, type Row } from "../store/transaction.ts";
import { readInPages } from "../store/zone-rows.ts";
import { type Change, OPEN } from "./changes.ts";
import { isEffective, sumDifferences } from "./fields.ts";
import {
  FILES_MAX,
  findEarlierFile,
  findStep,
  hasSeen,
  type KnownFiles,
  type NextFile,
  NO_KNOWN_FILES,
  NO_STEP,
  type Step,
} from "./positions.ts";

export const FILES_KEY = "versions";
export const PAST_KEYS = "past ";

export interface PastRow {
  readonly key: string;
  readonly text: string;
}

/** The past of all items of a file, as it applies to the next version of that file. */
export interface Past {
  readonly step: Step;
  /** The version of the store at which the rows were last merged; 0 if they never were. */
  readonly mergedAt: number;
  /** For a new export: the history since, the oldest entry first. Null if it has a gap. */
  readonly sinceExport: readonly PastChange[] | null;
  /** The store has nothing of this file yet. */
  readonly isEmpty: boolean;
  /** The rows belong to a later revision of the cluster than the file, so the merge must not be stored. */
  readonly isBehind: boolean;
  /** Returns the past of one item, as text. */
  read(key: string): string | null;
  /** The items that the step may concern even without a row, by key. An edit concerns none. */
  scan(): Iterable<PastRow>;
  /** Returns the text of these changes; null if there is nothing to keep. */
  encode(changes: readonly Change[]): string | null;
  /** The write that records the file. None if it is recorded. */
  readonly fileWrites: readonly Put[];
}

export const NO_PAST: Past = {
  step: NO_STEP,
  mergedAt: 0,
  sinceExport: [],
  isEmpty: true,
  isBehind: false,
  read: () => null,
  scan: () => [],
  encode: () => null,
  fileWrites: [],
};

/** For a past that cannot be read. The rows are merged by their bases alone, and the result must not be stored. */
export const UNREADABLE_PAST: Past = { ...NO_PAST, isBehind: true };

export interface PastOptions {
  /** The files that the caller's rows belong to. By default they are read. */
  readonly known?: StoredFiles | undefined;
  /** False if something else shows that the export line is of another store. */
  readonly mayBeOwn?: boolean;
  /** Called when there is much to read. */
  readonly onMany?: (() => void) | undefined;
}

const decoder = new TextDecoder();

export interface StoredFiles extends KnownFiles {
  /** The version of their row; 0 if there is none. */
  readonly mergedAt: number;
}

export function decodeKnownFiles(row: Pick<Row, "value" | "version"> | null): StoredFiles {
  if (!row?.value) return { ...NO_KNOWN_FILES, mergedAt: 0 };
  return { ...JSON.parse(decoder.decode(row.value)), mergedAt: row.version };
}

export const readKnownFiles = (reader: StoreReader, scope: string): StoredFiles =>
  decodeKnownFiles(reader.get({ scope, key: FILES_KEY }));

export const hasPast = (reader: StoreReader, scope: string): boolean =>
  reader.list(scope, "", { after: "", limit: 1 }).length > 0;

/** Throws if the store cannot be read. */
export function readPast(
  reader: StoreReader,
  scope: string,
  file: NextFile,
  { known = readKnownFiles(reader, scope), mayBeOwn = true, onMany }: PastOptions = {},
): Past {
  const step = findStep(known, file, (point) => isOwnExport(reader, known, point, mayBeOwn));
  const sinceExport = readHistorySinceExport(reader, step);
  // An open change is stored with the next version of the store, so that no export written so far counts as having seen it.
  const openVersion = reader.head().version + 1;
  const files = (step.known ?? known).files;
  return {
    step,
    mergedAt: known.mergedAt,
    sinceExport,
    isEmpty: known.mergedAt === 0 && !hasPast(reader, scope),
    // Only the files of a cluster have a revision. Others are never behind.
    isBehind: (known.revision ?? 0) > (file.revision ?? Number.POSITIVE_INFINITY),
    read(key) {
      const value = reader.get({ scope, key: PAST_KEYS + key })?.value;
      return value ? decoder.decode(value) : null;
    },
    *scan() {
      if (step.isEdit) return;
      for (const { key, value } of readInPages(reader, scope, PAST_KEYS, onMany))
        yield { key: key.slice(PAST_KEYS.length), text: decoder.decode(value) };
    },
    encode: (changes) => (canForget(changes, files) ? null : encodePast(changes, openVersion)),
    fileWrites: step.known ? [putText(scope, FILES_KEY, JSON.stringify(step.known))] : [],
  };
}

function readHistorySinceExport(reader: StoreReader, { exportedAt }: Step): Past["sinceExport"] {
  if (exportedAt === undefined) return [];
  return hasGapAfter(reader, exportedAt) ? null : [...readHistory(reader, exportedAt)].reverse();
}

/**
 * Whether an export was written from this store. Its point, such as `12.9f3a01bc`, has the store's version, a dot, and a hash
 * of the last history entry up to that version. A point without the hash, such as `12`, could be of any store, and never counts.
 */
function isOwnExport(reader: StoreReader, known: KnownFiles, point: StorePoint, mayBeOwn: boolean) {
  if (isOwnPoint(reader, point)) return true;

  // The history may have overwritten that entry. Then the hash cannot be checked, and a plausible version is enough.
  const version = versionAt(point);
  const hasHash = point.includes(".");
  const isPlausible = mayBeOwn && known.files.length > 0 && version <= reader.head().version;
  return isPlausible && hasHash && hasGapAfter(reader, version);
}

/**
 * Whether the past of an item can be deleted. Changes that cancel each other, such as 1 to 2 and 2 to 1, still matter for a
 * rollback to a file that has seen only the first. So they stay until each of the last 100 files has seen them all.
 */
function canForget(changes: readonly Change[], files: KnownFiles["files"]): boolean {
  if (changes.length === 0) return true;
  if (files.length < FILES_MAX) return false;
  if (isEffective(sumDifferences(changes))) return false;

  // A full list has those 100, and then one that may be far older, because the list never drops its last entry.
  const recent = files.slice(0, -1);
  return changes.every((change) => recent.every((file) => hasSeen(file, change)));
}

type EncodedChange = [version: number, before: unknown, after: unknown, ...seenBy: number[]];

export function encodePast(changes: readonly Change[], openVersion: number): string {
  const encode = ({ version, before, after, seenBy = [] }: Change): EncodedChange => [
    version === OPEN ? openVersion : version,
    before,
    after,
    ...seenBy,
  ];
  return JSON.stringify(changes.map(encode));
}

export function decodePast(text: string | null): Change[] {
  const list: EncodedChange[] = text === null ? [] : JSON.parse(text);
  return list.map(([version, before, after, ...seenBy]) => ({ version, before, after, seenBy }));
}

export const putPast = (scope: string, key: string, text: string | null): Put =>
  putText(scope, PAST_KEYS + key, text);

export const staleExportText = (subject: string): string =>
  `${subject} cannot be merged exactly with the changes made at run time: items deleted since the export may return, and items that you removed from it may stay. Export again`;

const NAMED_MAX = 20;

/** For changes that a rollback serves again, because the older files have not seen them. */
export const returnedText = (items: readonly string[]): string =>
  `${listText(items, NAMED_MAX)}: the change made by API stays in force, because these files are older than it`;

export const lostLineText = (subject: string): string =>
  `${subject} has lost its export line, and counts as an edit of that export: changes made at run time that it lacks are removed. If it is older than the export, go back to the file from which the export was made`;

/**
 * Whether a new export cannot be merged exactly: the history has a gap, or another file has come into force since, with
 * changes in between that `concerns` selects.
 */
export function isStaleExport(past: Past, concerns: (change: PastChange) => boolean): boolean {
  const { step, sinceExport, mergedAt } = past;
  if (step.exportedAt === undefined || mergedAt === 0) return false;
  if (sinceExport === null) return true;
  // The id of a change begins with its version.
  return sinceExport.some((change) => versionAt(change.id) < mergedAt && concerns(change));
}

/** Whether a new file lacks the export line of the one that it replaces, and is taken for an edit of it. */
export function hasLostLine(known: KnownFiles, { step }: Past, file: NextFile): boolean {
  const hadLine = known.files[0]?.point !== undefined;
  return hadLine && file.point === undefined && step.isEdit && !findEarlierFile(known.files, file);
}
