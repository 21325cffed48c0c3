// SPDX-License-Identifier: Apache-2.0
/**
 * Saves and reads revision 0: the files that a server had before its first revision replaced them.
 * `azimuth rollback 0` returns to them.
 */

import { join } from "node:path";
import { decode, encode } from "@msgpack/msgpack";
import { readRegular } from "../../base/system/file.ts";
import { collectSharedFiles, type SharedFiles } from "../../cluster/client.ts";
import { treeDigest } from "../../cluster/thread/files.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { writePieces } from "../../state/files/write-file.ts";
import type { FileDigest } from "../../state/revision/revision.ts";

const FILE = "cluster/own-files";
/**
 * Holds the digest of the list of these files. Each review compares it, to recognize a return to
 * revision 0.
 */
const TREE_FILE = "cluster/own-tree";

/** Throws if the files cannot be collected or saved. */
export function keepOwnFiles(stateFolder: string, configFile: string): void {
  const shared = collectSharedFiles(configFile);
  if ("error" in shared) throw new Error(shared.error);

  const tree = treeDigest(new Map(shared.files.map(({ path, digest }) => [path, digest])));
  writePieces(join(stateFolder, TREE_FILE), [Buffer.from(tree)]);
  writePieces(join(stateFolder, FILE), [encode(shared)]);
}

export function isOwnTree(stateFolder: string, tree: FileDigest): boolean {
  const octets = readRegular(join(stateFolder, TREE_FILE));
  return typeof octets !== "string" && Buffer.from(tree).equals(octets);
}

export function readOwnFiles(stateFolder: string): SharedFiles | Refusal {
  const octets = readRegular(join(stateFolder, FILE));
  if (typeof octets !== "string") return decode(octets) as SharedFiles;
  return {
    error:
      "this server has no revision 0, because it has kept no zones from before its first revision: run the command on a server that had zones then. Versions before 0.4.0 kept none",
  };
}
