// SPDX-License-Identifier: Apache-2.0
/**
 * Which changes the author of a zone file has seen. A file that lacks a change has removed it only if so.
 *
 * A new file is judged by its serial and its first line. The row `files` keeps that result for the last files
 * of a zone, so a file means the same when a rollback brings it into force again.
 */

import type { StoreReader } from "../../store/reader.ts";
import { baseOf, type RRsetRow, type ZoneHead } from "../../store/zone-rows.ts";
import { serialNewer } from "../../zone/serial.ts";
import { shortDigest } from "./export-line.ts";

export const FILES_KEY = "files";
/** As many as a cluster keeps revisions, and revision 0. */
const FILES_MAX = 101;

/** A change of one RRset that a file has taken up, or that follows such a change. */
export interface Taken {
  readonly row: RRsetRow;
  /** As it is written in the first file that had the change. Null: no file has had it yet. */
  readonly serial: number | null;
  /** The version of the store that this file had seen. */
  readonly version?: number | undefined;
  /** The serial of the file before that one; null if there was none. Not given: unknown. */
  readonly replaced?: number | null | undefined;
  /** That file came with a rollback or was staged earlier, and agrees with the change without having seen it. */
  readonly isChance?: boolean | undefined;
  /** A later file has taken the change back. */
  readonly isUndone?: boolean | undefined;
  /** The file in force is older, and the change has returned. */
  readonly isAhead?: boolean | undefined;
  /** Of the last one that is ahead: `baseOf` the row that they gave, if that is another. Null: they gave no row. */
  readonly result?: string | null | undefined;
}

export interface KnownFile {
  readonly digest: string;
  /** Of the store, when the file was exported or first came into force. */
  readonly version: number;
  /** The versions of the changes that were ahead of it. */
  readonly lacks: readonly number[];
}

export interface FileOrigin {
  /** As it is written; null for a zone without a file. */
  readonly serial: number | null;
  readonly known: KnownFile | undefined;
  /** The version in its first line, if it comes from an export of this store. */
  readonly exportedAt: number | undefined;
}

/** `said`: `baseOf` the RRset in the file. */
export function hasSeen(file: FileOrigin, change: Taken, said: string): boolean {
  const { serial, known, exportedAt = 0 } = file;
  const { version = Number.POSITIVE_INFINITY, replaced } = change;
  if (serial === null || change.serial === null) return false;
  if (known !== undefined && change.version !== undefined) {
    if (version <= known.version) return !known.lacks.includes(version);
    if (change.isChance) return baseOf(change.row) === said;
    // An edit that keeps the serial and takes the change back gives an earlier file too.
    if (serial !== change.serial) return false;
  }
  const isFromBefore = typeof replaced === "number" && !serialNewer(serial, replaced);
  if (change.isChance && isFromBefore && serial !== change.serial && change.row.base === said)
    return false;
  // A serial may also fall by accident, which must not bring back what was removed.
  if (serialNewer(change.serial, serial)) return change.isUndone === true && !isFromBefore;
  // An edit of the older file raises the serial too.
  return !change.isAhead || version <= exportedAt || baseOf(change.row) === said;
}

/** Tells the RRsets that have come and gone before all known files, once no revision has an older file. */
export function goneBefore(files: readonly KnownFile[]): (changes: readonly Taken[]) => boolean {
  const oldest = files.length < FILES_MAX ? 0 : Math.min(...files.map(({ version }) => version));
  return (changes) =>
    changes[0]?.row.base === "" &&
    changes.at(-1)!.row.rdatas.length === 0 &&
    changes.every(({ version = oldest, isAhead }) => version < oldest && !isAhead);
}

function readStoredFiles(reader: StoreReader, scope: string): KnownFile[] {
  const value = reader.get({ scope, key: FILES_KEY })?.value;
  const list: [string, number, ...number[]][] = value
    ? JSON.parse(Buffer.from(value).toString())
    : [];
  return list.map(([digest, version, ...lacks]) => ({ digest, version, lacks }));
}

/** False for the first file, and for one that version 0.3.0 has merged. */
export function hasKnownFile(reader: StoreReader, scope: string, { file }: ZoneHead): boolean {
  return file !== null && readStoredFiles(reader, scope)[0]?.digest === shortDigest(file.digest);
}

/** The file that the rows belong to comes first. */
export function readKnownFiles(reader: StoreReader, scope: string, head: ZoneHead): KnownFile[] {
  if (head.file === null) return [];
  const files = readStoredFiles(reader, scope);
  const digest = shortDigest(head.file.digest);
  if (files[0]?.digest === digest) return files;
  return withFile(files, { digest, version: head.fileVersion - 1, lacks: [] });
}

export function withFile(files: readonly KnownFile[], file: KnownFile): KnownFile[] {
  return [file, ...files.filter(({ digest }) => digest !== file.digest)].slice(0, FILES_MAX);
}

export const encodeKnownFiles = (files: readonly KnownFile[]): string =>
  JSON.stringify(files.map(({ digest, version, lacks }) => [digest, version, ...lacks]));
