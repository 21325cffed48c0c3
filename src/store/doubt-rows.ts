// SPDX-License-Identifier: Apache-2.0
/**
 * Version 0.3.0 deletes a change by API once the files change the same thing, whether they agree with it or not. So
 * it is unknown whose value such a revision has. These rows name the cases for the review of its rollback.
 *
 *   <digest of a revision's files>   `Doubts`
 *   steering                         the steering of that version has been checked
 */
import type { StoreReader } from "./reader.ts";
import type { Key, Put } from "./transaction.ts";

export const DOUBTS_SCOPE = "doubts";
export const STEERING_CHECKED: Key = { scope: DOUBTS_SCOPE, key: "steering" };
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
    puts: () => Array.from(changed, (tree) => putJson(tree, all.get(tree))),
  };
}

export const putSteeringChecked = (): Put => putJson(STEERING_CHECKED.key, true);

function putJson(key: string, document: unknown): Put {
  const value = new TextEncoder().encode(JSON.stringify(document));
  return { kind: "put", scope: DOUBTS_SCOPE, key, value };
}
