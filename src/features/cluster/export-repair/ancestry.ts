// SPDX-License-Identifier: Apache-2.0
/** The revisions that have led to the one in force, without those that were rolled back. Files are read when needed. */

import {
  type RevisionConfig,
  type RevisionSource,
  readRevisionConfig,
} from "../../../reconciler/compile/revision-files.ts";
import type { HistoryRow } from "../../../state/revision/documents.ts";
import {
  firstWithFiles,
  SHARED_CONFIG_NAME,
  wasInForce,
} from "../../../state/revision/revision.ts";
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
