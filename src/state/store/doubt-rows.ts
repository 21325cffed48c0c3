// SPDX-License-Identifier: Apache-2.0
/**
 * Version 0.3.0 deletes a change by API once the files change the same thing, whether they agree with it or not. So
 * it is unknown whose value such a revision has. These rows name the cases for the review of its rollback.
 *
 *   <digest of a revision's files>   `Doubts`
 *   revision                         the last one that such a server may have run with. Its steering is checked
 */
import type { StoreReader } from "./reader.ts";
import { type Put, putText } from "./transaction.ts";

export const DOUBTS_SCOPE = "doubts";
const REVISION_KEY = "revision";
/** One more is stored, to tell that there are others. */
export const DOUBTS_MAX = 20;

export interface Doubts {
  /** They came with an export, and count as the API's. */
  readonly kept: string[];
  /** They count as edits. */
  readonly reverted: string[];
}

export type AddDoubt = (tree: string, kind: keyof Doubts, name: string) => void;

export function readDoubts(reader: StoreReader, tree: string): Doubts {
  const value = reader.get({ scope: DOUBTS_SCOPE, key: tree })?.value;
  return value ? JSON.parse(Buffer.from(value).toString()) : { kept: [], reverted: [] };
}

/** Adds to the stored ones. */
export function collectDoubts(reader: StoreReader): { add: AddDoubt; puts(): Put[] } {
  const all = new Map<string, Doubts>();
  const changed = new Set<string>();
  return {
    add(tree, kind, name) {
      if (!all.has(tree)) all.set(tree, readDoubts(reader, tree));
      const names = all.get(tree)![kind];
      if (names.length > DOUBTS_MAX || names.includes(name)) return;
      names.push(name);
      changed.add(tree);
    },
    puts: () =>
      Array.from(changed, (tree) => putText(DOUBTS_SCOPE, tree, JSON.stringify(all.get(tree)))),
  };
}

export function readEarlierRevision(reader: StoreReader): number {
  const value = reader.get({ scope: DOUBTS_SCOPE, key: REVISION_KEY })?.value;
  return value ? Number(Buffer.from(value).toString()) : 0;
}

export const putEarlierRevision = (revision: number): Put =>
  putText(DOUBTS_SCOPE, REVISION_KEY, String(revision));
