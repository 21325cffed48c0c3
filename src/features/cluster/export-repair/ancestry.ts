// SPDX-License-Identifier: Apache-2.0
/** The revisions that have led to the one in force, without those that were rolled back. Files are read when needed. */

import {
  type RevisionConfig,
  type RevisionSource,
  readRevisionConfig,
} from "../../../compile/revision-files.ts";
import { exportMarkOf, isSameExport } from "../../../config/export-mark.ts";
import { EXPORTED_REMOTES } from "../../../resource/address-remote.ts";
import { resourceOf } from "../../../resource/changes.ts";
import type { HistoryRow } from "../../../revision/documents.ts";
import {
  firstWithFiles,
  SHARED_CONFIG_NAME,
  treeChanges,
  wasInForce,
} from "../../../revision/revision.ts";
import { EXPORTED_FOLDER } from "../../../store/zone-export.ts";
import { readKept, treeOf } from "../kept-files.ts";

export interface Ancestor extends RevisionSource {
  readonly number: number;
  /** Of its list of files. */
  readonly digest: string;
  /** Null for the oldest one that is kept. */
  parent(): Ancestor | null;
  /** Null if it has errors. */
  config(): Promise<RevisionConfig | null>;
  /** Empty if there is no such file. */
  octetsOf(path: string): Buffer;
}

/** The latest first. A rollback stands for the revision that it has returned to. */
export function* lineageOf(revisions: readonly HistoryRow[], upTo: number): Generator<HistoryRow> {
  const row = revisions.findLast((one) => one.number <= upTo && wasInForce(one));
  if (row === undefined) return;
  const first = firstWithFiles(revisions, row.tree)!;
  yield revisions.find(({ number }) => number === first)!;
  yield* lineageOf(revisions, first - 1);
}

export function ancestorAt(
  stateFolder: string,
  revisions: readonly HistoryRow[],
  scratch: RevisionSource["scratch"],
  upTo: number,
): Ancestor | null {
  const [row] = lineageOf(revisions, upTo);
  if (row === undefined) return null;
  const read = (digest: string): Buffer => readKept(stateFolder, digest);
  const [{ number }, tree] = [row, treeOf(stateFolder, row.tree)];
  const source = { tree, scratch, name: String(number), read: async (one: string) => read(one) };
  let parent: Ancestor | null = null;
  let config: Promise<RevisionConfig | null> | undefined;
  return {
    ...source,
    number,
    digest: row.tree,
    parent: () => (parent ??= ancestorAt(stateFolder, revisions, scratch, number - 1)),
    config: () => (config ??= readRevisionConfig(source)),
    octetsOf: (path) => (tree.has(path) ? read(tree.get(path)!) : Buffer.alloc(0)),
  };
}

/** The revision that has brought this version of a file. */
export function firstWith(last: Ancestor, path: string): Ancestor {
  const parent = last.parent();
  return parent && parent.tree.get(path) === last.tree.get(path) ? firstWith(parent, path) : last;
}

/** The revisions that have changed the configuration, the latest first. */
export function* configurations(last: Ancestor | null): Generator<Ancestor> {
  if (last === null) return;
  const first = firstWith(last, SHARED_CONFIG_NAME);
  yield first;
  yield* configurations(first.parent());
}

const FIRST_LINE = /^\S*\. \d+ IN SOA \S*\. \S*\. (\d+)(?: \d+){4}\r?\n/;
const FIRST_LINE_SIZE_MAX = 4096;

/** Null unless a zone file begins as version 0.3.0 writes it, which adds no other mark. */
export function writtenSerial(octets: Buffer): number | null {
  const found = FIRST_LINE.exec(octets.toString("latin1", 0, FIRST_LINE_SIZE_MAX));
  return found && Number(found[1]);
}

export const isExportedPath = (path: string): boolean => path.startsWith(`${EXPORTED_FOLDER}/`);

/** Of a numbered export that this revision brings. */
export function newExportPoint(one: Ancestor): string | undefined {
  const [before, after] = [one.parent(), one].map((at) =>
    at ? exportMarkOf(at.octetsOf(SHARED_CONFIG_NAME)) : {},
  );
  return isSameExport(before!, after!) ? undefined : after!.exportPoint;
}

/** Each zone asks, and the answer takes a look at all files. */
const verdicts = new WeakMap<Ancestor, Promise<boolean>>();

/** Whether a revision brings something that only an export of version 0.3.0 writes. */
export function isEarlierExport(one: Ancestor): Promise<boolean> {
  if (!verdicts.has(one)) verdicts.set(one, hasExportTraits(one));
  return verdicts.get(one)!;
}

async function hasExportTraits(one: Ancestor): Promise<boolean> {
  if (newExportPoint(one) !== undefined) return false;
  const parent = one.parent();
  const isRewritten = (path: string): boolean =>
    writtenSerial(one.octetsOf(path)) !== null &&
    (parent?.tree.has(path) ? writtenSerial(parent.octetsOf(path)) === null : isExportedPath(path));
  if (
    treeChanges(parent?.tree ?? new Map(), one.tree)
      .keys()
      .some(isRewritten)
  )
    return true;
  if (!one.octetsOf(SHARED_CONFIG_NAME).includes(EXPORTED_REMOTES)) return false;
  const [before, after] = [(await parent?.config())?.state, (await one.config())?.state];
  if (!after) return false;
  return after.remotes.some(
    ({ id }) => id.startsWith(EXPORTED_REMOTES) && !resourceOf(before?.remotes ?? [], id),
  );
}
