// SPDX-License-Identifier: Apache-2.0
/** A revision of the shared configuration: its author, reason and files. */

import type { Rollout } from "./rollout.ts";

/** SHA-256 of a file, hexadecimal. */
export type FileDigest = string;

export interface Revision {
  /** 1, 2, 3 … on all servers alike. */
  readonly number: number;
  /** Milliseconds of UNIX time, by the clock of the server that took the change. */
  readonly atMs: number;
  readonly author: string;
  readonly reason: string;
  /** Random id of each change, so that a change that is sent twice is applied once. */
  readonly request: string;
  /** Of the list of its files. */
  readonly tree: FileDigest;
  /** Only of a revision that is or was rolled out in stages. */
  readonly rollout?: Rollout;
  /** See `restoredBy`. Only for followers, which do not get the earlier revisions. */
  readonly restores?: number;
  /** No server ran a release before 0.4.0 when it was made. */
  readonly isUpgraded?: true;
}

export const wasInForce = ({ rollout }: { readonly rollout?: Pick<Rollout, "percent"> }): boolean =>
  (rollout?.percent ?? 100) === 100;

/** Files by their paths below the folder of the configuration, which is itself one of them. */
export type Tree = ReadonlyMap<string, FileDigest>;

/** The files in which a tree differs from another one; null for a file that it does not have. */
export type TreeChanges = ReadonlyMap<string, FileDigest | null>;

/** In the state folder: where operators ask the cluster. */
export const CLUSTER_SOCKET_NAME = "cluster.sock";
/** Beside it: why the cluster thread has failed, until it works again. */
export const CLUSTER_FAILURE_NAME = "cluster.failure";
/** An empty file beside that, if the error had the code `NO_CLUSTER_PORT`. */
export const CLUSTER_NO_PORT_NAME = "cluster.no-port";
export const NO_CLUSTER_PORT = "NO_CLUSTER_PORT";

export const SHARED_CONFIG_NAME = "azimuth.yaml";

/** Below the state folder. */
export const FILES_FOLDER = "cluster/files";
/** Releases before 0.4.0 remove all `.part` files there when they start. So it shows that none has run since. */
export const UPGRADED_FILE = `${FILES_FOLDER}/upgraded.part`;
export const SHARED_FOLDER = "cluster/config";
export const SHARED_LOADED = "cluster/loaded";
/** Is there while SHARED_FOLDER has files of two revisions. */
export const SHARED_INCOMPLETE = "cluster/incomplete";
/** The same of the revision that is rolled out in stages. */
export const STAGED_FOLDER = "cluster/staged";
export const STAGED_LOADED = "cluster/staged-loaded";
/** Which staged revision a part of the clients gets. */
export const STAGE_FILE = "cluster/stage";
/** Marks that a revision was served. It is outside of `cluster`, which operators may remove. */
export const JOINED_FILE = "cluster.joined";

/** The number of a revision, that of the one whose files it restores, and its list of files. */
export function loadedText(revision: number, tree: string, restores?: number): string {
  return `${revision}${restores === undefined ? "" : ` restores ${restores}`}\n${tree}`;
}

/** What the first line of such a text says. */
export function loadedNumbers(text: string): { revision: number; restores?: number } {
  const found = /^\d+ restores (\d+)\n/.exec(text);
  return { revision: Number.parseInt(text, 10), ...(found && { restores: Number(found[1]) }) };
}

/** A stored and exchanged value, which must not be reworded: nothing else marks a return to revision 0. */
const ROLLBACK_REASON = "return to revision ";

/** `given`: by the operator. Revision 0 is in no list, so only the reason shows a return to it. */
export function rollbackReason(revision: number, given = ""): string {
  const own = `${ROLLBACK_REASON}${revision}`;
  if (given === "") return own;
  return revision === 0 ? `${own}: ${given}` : given;
}

/** The number of the first of these revisions that has had these files in force. */
export function firstWithFiles(
  revisions: readonly (Pick<Revision, "number" | "tree"> & Parameters<typeof wasInForce>[0])[],
  tree: FileDigest,
): number | undefined {
  return revisions.find((one) => one.tree === tree && wasInForce(one))?.number;
}

/** The revision to whose files one of a list returns; 0 if that is in no list. Undefined for new files. */
export function restoredBy(revisions: readonly Revision[], revision: Revision): number | undefined {
  const earlier = revisions.filter(({ number }) => number < revision.number);
  const found = revision.restores ?? firstWithFiles(earlier, revision.tree);
  return found ?? (revision.reason.startsWith(ROLLBACK_REASON) ? 0 : undefined);
}

/** The list of files in such a text; empty if there is none. */
export function loadedTree(text: string): Tree {
  return parseTree(text.slice(text.indexOf("\n") + 1)) ?? new Map();
}

/** The list as it is kept: equal files make an equal text. */
export function treeText(tree: Tree): string {
  const rows = [...tree].sort(([a], [b]) => (a < b ? -1 : 1));
  return rows.map(([path, digest]) => `${digest} ${path}\n`).join("");
}

/** Null for what is no such list. */
export function parseTree(text: string): Tree | null {
  const tree = new Map<string, FileDigest>();
  for (const line of text.split("\n").slice(0, -1)) {
    const found = /^([0-9a-f]{64}) (.+)$/.exec(line);
    if (found === null || !isInside(found[2]!)) return null;
    tree.set(found[2]!, found[1]!);
  }
  return tree.has(SHARED_CONFIG_NAME) ? tree : null;
}

export function treeChanges(before: Tree, after: Tree): TreeChanges {
  const changes = new Map<string, FileDigest | null>();
  for (const path of before.keys()) if (!after.has(path)) changes.set(path, null);
  for (const [path, digest] of after) if (before.get(path) !== digest) changes.set(path, digest);
  return changes;
}

export function changedTree(before: Tree, changes: TreeChanges): Tree {
  const tree = new Map(before);
  for (const [path, digest] of changes) {
    if (digest === null) tree.delete(path);
    else tree.set(path, digest);
  }
  return tree;
}

/** Whether a path leads to a file below its folder, on any server. */
export function isInside(path: string): boolean {
  const parts = path.split("/");
  return !/[\x00-\x1f\x7f]/.test(path) && !parts.some((one) => ["", ".", ".."].includes(one));
}
