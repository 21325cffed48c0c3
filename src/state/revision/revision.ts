// SPDX-License-Identifier: Apache-2.0
/**
 * A revision is one numbered version of the configuration that a cluster shares. This file has its
 * type, the list of its files (its "tree"), and the paths in the state folder where a server keeps
 * revisions.
 */

import type { Rollout } from "./rollout.ts";

/** SHA-256 of a file, hexadecimal. */
export type FileDigest = string;

/**
 * Where `apply` has taken the files of a revision from (src/features/cluster/checkout.ts). A
 * rollback has neither field.
 */
export interface FilesOrigin {
  /** The git commit that has exactly these files. */
  readonly commit?: string | undefined;
  /** For files that are in no commit: a digest of the user's name and the path of the folder. */
  readonly folderId?: string | undefined;
}

/** Leaves out the fields without a value, since the encoding would turn them into null. */
export function pickFilesOrigin({ commit, folderId }: FilesOrigin) {
  return { ...(commit && { commit }), ...(folderId && { folderId }) };
}

export interface Revision extends FilesOrigin {
  /** 1, 2, 3 …, the same on all servers. */
  readonly number: number;
  /** Milliseconds of UNIX time, by the clock of the server that accepted the change. */
  readonly atMs: number;
  readonly author: string;
  readonly reason: string;
  /** Random id of each change, so that a change that is sent twice is applied once. */
  readonly request: string;
  /** The digest of the list of its files. */
  readonly tree: FileDigest;
  /** Present if the revision is or was rolled out in stages. */
  readonly rollout?: Rollout;
  /** See `findRestoredRevision`. Only for followers, which do not get the earlier revisions. */
  readonly restores?: number;
}

export const wasInForce = ({ rollout }: { readonly rollout?: Pick<Rollout, "percent"> }): boolean =>
  (rollout?.percent ?? 100) === 100;

/**
 * Maps the path of each file, relative to the folder of the configuration, to its digest. The
 * configuration itself is one of the files.
 */
export type Tree = ReadonlyMap<string, FileDigest>;

/** The files in which a tree differs from another one; null for a file that it does not have. */
export type TreeChanges = ReadonlyMap<string, FileDigest | null>;

/** The socket in the state folder on which the cluster thread accepts commands. */
export const CLUSTER_SOCKET_NAME = "cluster.sock";
/**
 * A file in the state folder with the reason why the cluster thread has failed. It exists until the
 * thread works again.
 */
export const CLUSTER_FAILURE_NAME = "cluster.failure";
/** An empty file in the state folder, if that error had the code `NO_CLUSTER_PORT`. */
export const CLUSTER_NO_PORT_NAME = "cluster.no-port";
export const NO_CLUSTER_PORT = "NO_CLUSTER_PORT";

export const SHARED_CONFIG_NAME = "azimuth.yaml";

/** This path and the following ones are relative to the state folder. */
export const FILES_FOLDER = "cluster/files";
export const SHARED_FOLDER = "cluster/config";
/** The stamp of the revision in SHARED_FOLDER; see `formatRevisionStamp`. */
export const SHARED_LOADED = "cluster/loaded";
/** Exists while SHARED_FOLDER has files of two revisions. */
export const SHARED_INCOMPLETE = "cluster/incomplete";
/** The folder and the stamp of the revision that is rolled out in stages. */
export const STAGED_FOLDER = "cluster/staged";
export const STAGED_LOADED = "cluster/staged-loaded";
/** Names the staged revision that some of the clients get. */
export const STAGE_FILE = "cluster/stage";
/** Marks that a revision was served. It is outside of `cluster`, which operators may remove. */
export const JOINED_FILE = "cluster.joined";

/**
 * Formats a stamp: the number of a revision, that of the revision whose files it restores, and its
 * list of files.
 */
export function formatRevisionStamp(revision: number, tree: string, restores?: number): string {
  return `${revision}${restores === undefined ? "" : ` restores ${restores}`}\n${tree}`;
}

export function parseStampNumbers(text: string): { revision: number; restores?: number } {
  const match = /^\d+ restores (\d+)\n/.exec(text);
  return { revision: Number.parseInt(text, 10), ...(match && { restores: Number(match[1]) }) };
}

/** A stored and exchanged value, which must not be reworded: nothing else marks a return to revision 0. */
const ROLLBACK_REASON = "return to revision ";

/**
 * Returns the reason to record for a rollback. `given` is the operator's own. Revision 0 is in no
 * list, so only the reason shows a return to it.
 */
export function rollbackReason(revision: number, given = ""): string {
  const standardReason = `${ROLLBACK_REASON}${revision}`;
  if (given === "") return standardReason;
  return revision === 0 ? `${standardReason}: ${given}` : given;
}

/** Returns the number of the first of these revisions that has had these files in force. */
export function findFirstRevisionWithFiles(
  revisions: readonly (Pick<Revision, "number" | "tree"> & Parameters<typeof wasInForce>[0])[],
  tree: FileDigest,
): number | undefined {
  return revisions.find((revision) => revision.tree === tree && wasInForce(revision))?.number;
}

/**
 * Returns the number of the earlier revision whose files `revision` restores, or 0 for a rollback
 * to one that is not in the list. Returns undefined for new files.
 */
export function findRestoredRevision(
  revisions: readonly Revision[],
  revision: Revision,
): number | undefined {
  const earlier = revisions.filter(({ number }) => number < revision.number);
  const restored = revision.restores ?? findFirstRevisionWithFiles(earlier, revision.tree);
  return restored ?? (revision.reason.startsWith(ROLLBACK_REASON) ? 0 : undefined);
}

/** Parses the list of files in a stamp. It is empty if the stamp has none. */
export function parseStampTree(text: string): Tree {
  return parseTree(text.slice(text.indexOf("\n") + 1)) ?? new Map();
}

/** Formats a list of files, sorted, so that equal lists give equal texts. */
export function treeText(tree: Tree): string {
  const rows = [...tree].sort(([a], [b]) => (a < b ? -1 : 1));
  return rows.map(([path, digest]) => `${digest} ${path}\n`).join("");
}

/** Parses the result of `treeText`. Returns null if it is invalid, or lacks the configuration. */
export function parseTree(text: string): Tree | null {
  const tree = new Map<string, FileDigest>();
  for (const line of text.split("\n").slice(0, -1)) {
    const match = /^([0-9a-f]{64}) (.+)$/.exec(line);
    if (match === null || !isSafeRelativePath(match[2]!)) return null;
    tree.set(match[2]!, match[1]!);
  }
  return tree.has(SHARED_CONFIG_NAME) ? tree : null;
}

export function diffTrees(before: Tree, after: Tree): TreeChanges {
  const changes = new Map<string, FileDigest | null>();
  for (const path of before.keys()) if (!after.has(path)) changes.set(path, null);
  for (const [path, digest] of after) if (before.get(path) !== digest) changes.set(path, digest);
  return changes;
}

export function applyTreeChanges(before: Tree, changes: TreeChanges): Tree {
  const tree = new Map(before);
  for (const [path, digest] of changes) {
    if (digest === null) tree.delete(path);
    else tree.set(path, digest);
  }
  return tree;
}

/** Whether a relative path stays within its folder, on any server. */
export function isSafeRelativePath(path: string): boolean {
  const parts = path.split("/");
  return !/[\x00-\x1f\x7f]/.test(path) && !parts.some((part) => ["", ".", ".."].includes(part));
}
