// SPDX-License-Identifier: Apache-2.0
/**
 * Walks back through the ancestors of a revision: the earlier revisions that led to it, without
 * those that were rolled back. Their files are read on demand. The repair of exports (README.md)
 * uses this to see when a file changed.
 */

import {
  type RevisionConfig,
  type RevisionSource,
  readRevisionConfig,
} from "../../../reconciler/compile/revision-files.ts";
import type { HistoryRow } from "../../../state/revision/documents.ts";
import {
  findFirstRevisionWithFiles,
  SHARED_CONFIG_NAME,
  wasInForce,
} from "../../../state/revision/revision.ts";
import { readKeptFile, readKeptTree } from "../kept-files.ts";

export interface Ancestor extends RevisionSource {
  readonly number: number;
  /** The digest of its list of files. */
  readonly digest: string;
  /** Null for the oldest one that is kept. */
  parent(): Ancestor | null;
  /** Its parsed configuration; null if that has errors. */
  config(): Promise<RevisionConfig | null>;
  /** The content of a file; empty if there is no such file. */
  octetsOf(path: string): Buffer;
}

/**
 * Yields the ancestry of revision `upTo`, the latest first. A rollback is replaced by the revision
 * that it returned to. For example, if revision 5 has the files of 2, the ancestry of 6 is 6, 2, 1.
 * A revision's `tree` is the digest of its list of files.
 */
export function* walkLineage(
  revisions: readonly HistoryRow[],
  upTo: number,
): Generator<HistoryRow> {
  const row = revisions.findLast((revision) => revision.number <= upTo && wasInForce(revision));
  if (row === undefined) return;

  const first = findFirstRevisionWithFiles(revisions, row.tree)!;
  yield revisions.find(({ number }) => number === first)!;
  yield* walkLineage(revisions, first - 1);
}

/**
 * Opens the latest ancestor up to revision `upTo`; null if there is none. `scratch` is the folder
 * for temporary files.
 */
export function openAncestor(
  stateFolder: string,
  revisions: readonly HistoryRow[],
  scratch: RevisionSource["scratch"],
  upTo: number,
): Ancestor | null {
  const [row] = walkLineage(revisions, upTo);
  if (row === undefined) return null;

  const read = (digest: string): Buffer => readKeptFile(stateFolder, digest);
  const [{ number }, tree] = [row, readKeptTree(stateFolder, row.tree)];
  const source = {
    tree,
    scratch,
    name: String(number),
    read: async (digest: string) => read(digest),
  };

  let parent: Ancestor | null = null;
  let config: Promise<RevisionConfig | null> | undefined;
  return {
    ...source,
    number,
    digest: row.tree,
    parent: () => (parent ??= openAncestor(stateFolder, revisions, scratch, number - 1)),
    config: () => (config ??= readRevisionConfig(source)),
    octetsOf: (path) => (tree.has(path) ? read(tree.get(path)!) : Buffer.alloc(0)),
  };
}

/** Finds the revision that introduced the version of a file that `last` has. */
export function findFirstWithFile(last: Ancestor, path: string): Ancestor {
  const parent = last.parent();
  return parent && parent.tree.get(path) === last.tree.get(path)
    ? findFirstWithFile(parent, path)
    : last;
}

/** Yields the revisions that changed the configuration, the latest first. */
export function* walkConfigChanges(last: Ancestor | null): Generator<Ancestor> {
  if (last === null) return;
  const first = findFirstWithFile(last, SHARED_CONFIG_NAME);
  yield first;
  yield* walkConfigChanges(first.parent());
}
