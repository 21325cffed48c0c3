// SPDX-License-Identifier: Apache-2.0
/**
 * Classifies the names in the state folder (docs/reference/operation-state.md): which a backup
 * copies, and which a restore replaces or keeps. Other names are left alone, because the folder may
 * also hold the configuration.
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { KEYS_FOLDER } from "../../runtime/keys/key-folder.ts";

/**
 * The files and folders that a backup copies as they are. The store and `cluster` are handled
 * separately.
 */
const COPIED = [
  /^(format|unmerged|zones|identity|cluster\.joined)$/,
  /^(forced|delays|catalogs|latencies|regulars|followers|moves)\.json$/,
  /^builtin\.mmdb(\.json|\.previous)?$/,
  /^api\.(crt|key)$/,
  /^store\.replaced(\.\d+)?\.db$/,
  /^resolvers-.+\.csv$/,
  /^(resolvers|latency|geofeed)-.+\.last$/,
];

/**
 * Files that the server can rebuild. A restore removes them, because they would not match the
 * restored data.
 */
const DERIVED = [
  /^(journal|table\.(azimuth|voucher)|zones\.known|steering\.last|configuration\.last(-base)?)$/,
  /^(health|produced|removed-zones|resources|serials|signing|steering|troubles)\.json$/,
];

/** A restore puts what it replaces into a folder of the state folder whose name begins with this. */
export const REPLACED = "replaced-";

export const isAuditLog = (name: string): boolean =>
  /^audit(-limited|-forwarded|-refused)?(\.\d+)?\.jsonl$/.test(name);

/**
 * Whether a restore adds to this file or folder instead of replacing it. Keys that were made after
 * the backup may be the only ones that the parent knows.
 */
export const isKept = (name: string): boolean => name === KEYS_FOLDER || isAuditLog(name);

export function isCopied(name: string): boolean {
  return isKept(name) || COPIED.some((pattern) => pattern.test(name));
}

/**
 * Whether a restore moves this name aside. The audit log stays, because it has the entries of the
 * backup and later ones.
 */
export function isReplaced(name: string): boolean {
  const isStoreOrCluster =
    name === "cluster" || /^store\.(.+\.)?db(-wal|-shm|-journal)?$/.test(name);
  return isStoreOrCluster || [...COPIED, ...DERIVED].some((pattern) => pattern.test(name));
}

export function listFolderNames(folder: string): readonly string[] {
  return existsSync(folder) ? readdirSync(folder).sort() : [];
}

export function listReplacedFolders(stateFolder: string): readonly string[] {
  return listFolderNames(stateFolder)
    .filter((name) => name.startsWith(REPLACED))
    .map((name) => join(stateFolder, name));
}
