// SPDX-License-Identifier: Apache-2.0
/**
 * Decides where a server gets the store from while its file is not "shared" (known to be the
 * cluster's store). It copies it from another server, or "begins" the cluster's store with its own
 * file, or waits.
 *
 * Invariant
 *   O1  A store is begun only if no server can have a shared one: either the log shows that there
 *       never was one, or all servers have answered. Otherwise acknowledged changes could be lost.
 *       So a server that reaches no shared store accepts no changes.
 */

export interface FileState {
  readonly isShared: boolean;
  /** How far it has read the log. */
  readonly position: number;
  readonly version: number;
}

export interface Other {
  readonly name: string;
  /** `silent`: it has not answered. `away`: it has been unreachable for some seconds. */
  readonly state: FileState | "silent" | "away";
}

export interface Situation {
  readonly own: Omit<FileState, "isShared">;
  /** The log shows that no store was ever begun (see `Applier`). */
  readonly isNew: boolean;
  readonly leader: string;
  readonly others: readonly Other[];
}

export type Source =
  | { readonly kind: "copy"; readonly from: string }
  | { readonly kind: "begin" }
  /** `missing`: the servers that may have the store, and do not answer. */
  | { readonly kind: "wait"; readonly missing: readonly string[] };

export function chooseStoreSource({ own, isNew, leader, others }: Situation): Source {
  const files = others.flatMap(({ name, state }) =>
    typeof state === "string" ? [] : [{ name, ...state }],
  );

  const [best] = files.filter((file) => file.isShared).sort((a, b) => b.position - a.position);
  const wait = { kind: "wait", missing: [] } as const;
  // A copy from a server that is behind would undo changes that this server may already serve.
  if (best) return best.position >= own.position ? { kind: "copy", from: best.name } : wait;

  const missing = others.filter(({ state }) => state === "silent" || (state === "away" && !isNew));
  if (missing.length > 0) return { kind: "wait", missing: missing.map(({ name }) => name) };

  // Another server's file may turn out to be shared once it has read the log as far as this one.
  if (!isNew && files.some(({ position }) => position < own.position)) return wait;

  // The file with the highest version begins the store. In a tie, the leader's wins.
  const isBetter = ({ name, version }: (typeof files)[number]): boolean =>
    version > own.version || (version === own.version && name === leader);
  return files.some(isBetter) ? wait : { kind: "begin" };
}
