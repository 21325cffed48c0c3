// SPDX-License-Identifier: Apache-2.0
/**
 * Decides where a server gets the store from while its file is not shared.
 *
 * Invariant
 *   O1  A store is begun only if no server can have a shared one: the log shows that there never was one,
 *       or all servers have answered. Otherwise changes that were acknowledged could be lost, so a
 *       server that reaches no shared store takes no changes.
 */

/** The answer of a server about its file. */
export interface FileState {
  readonly isShared: boolean;
  /** How far it has read the log. */
  readonly position: number;
  readonly version: number;
}

export interface Other {
  readonly name: string;
  /** `earlier`: it runs a version without the store. `away`: it has been silent for some seconds. */
  readonly state: FileState | "earlier" | "silent" | "away";
}

export interface Situation {
  readonly own: Omit<FileState, "isShared">;
  /** See `Applier`. */
  readonly isNew: boolean;
  readonly leader: string;
  readonly others: readonly Other[];
}

export type Source =
  | { readonly kind: "copy"; readonly from: string }
  | { readonly kind: "begin" }
  /** `missing`: the servers that may have the store, and do not answer. */
  | { readonly kind: "wait"; readonly missing: readonly string[] };

export function sourceOf({ own, isNew, leader, others }: Situation): Source {
  const files = others.flatMap(({ name, state }) =>
    typeof state === "string" ? [] : [{ name, ...state }],
  );
  const [best] = files.filter((one) => one.isShared).sort((a, b) => b.position - a.position);
  const wait = { kind: "wait", missing: [] } as const;
  // One that is behind would take changes back that this server may serve already.
  if (best) return best.position >= own.position ? { kind: "copy", from: best.name } : wait;
  const missing = others.filter(({ state }) => state === "silent" || (state === "away" && !isNew));
  if (missing.length > 0) return { kind: "wait", missing: missing.map(({ name }) => name) };
  // Its file may turn out to be shared when it has read as much.
  if (!isNew && files.some(({ position }) => position < own.position)) return wait;
  const isBetter = ({ name, version }: (typeof files)[number]): boolean =>
    version > own.version || (version === own.version && name === leader);
  return files.some(isBetter) ? wait : { kind: "begin" };
}
