// SPDX-License-Identifier: Apache-2.0
/**
 * Records the values of a cluster's revisions whose origin is in doubt. Version 0.3.0 deletes a change by API once
 * the files change the same thing, whether they agree with it or not. So it is unknown whether such a revision has
 * the API's value or an edit. These rows list the cases, so that the review of a rollback can warn of them.
 *
 *   <digest of a revision's files>   `Doubts`
 *   revision                         the last revision that a server of that version may have run with. Its
 *                                    steering is checked
 */
import type { StoreReader } from "./reader.ts";
import { type Put, putText } from "./transaction.ts";

export const DOUBTS_SCOPE = "doubts";
const REVISION_KEY = "revision";
/** The most names in a list. One more is stored, to show that there are others. */
export const DOUBTS_MAX = 20;

export interface Doubts {
  /** The names of changes that came with an export, and count as the API's. */
  readonly kept: string[];
  /** The names of changes that count as edits of the files. */
  readonly reverted: string[];
}

export type AddDoubt = (tree: string, kind: keyof Doubts, name: string) => void;

export function readDoubts(reader: StoreReader, tree: string): Doubts {
  const value = reader.get({ scope: DOUBTS_SCOPE, key: tree })?.value;
  return value ? JSON.parse(Buffer.from(value).toString()) : { kept: [], reverted: [] };
}

/**
 * Returns a collector that adds doubts to the stored ones. `puts` returns the writes for the rows
 * that have changed.
 */
export function collectDoubts(reader: StoreReader): { add: AddDoubt; puts(): Put[] } {
  const doubtsByTree = new Map<string, Doubts>();
  const changed = new Set<string>();
  return {
    add(tree, kind, name) {
      if (!doubtsByTree.has(tree)) doubtsByTree.set(tree, readDoubts(reader, tree));
      const names = doubtsByTree.get(tree)![kind];
      if (names.length > DOUBTS_MAX || names.includes(name)) return;
      names.push(name);
      changed.add(tree);
    },
    puts: () =>
      Array.from(changed, (tree) =>
        putText(DOUBTS_SCOPE, tree, JSON.stringify(doubtsByTree.get(tree))),
      ),
  };
}

export function readEarlierRevision(reader: StoreReader): number {
  const value = reader.get({ scope: DOUBTS_SCOPE, key: REVISION_KEY })?.value;
  return value ? Number(Buffer.from(value).toString()) : 0;
}

export const putEarlierRevision = (revision: number): Put =>
  putText(DOUBTS_SCOPE, REVISION_KEY, String(revision));
