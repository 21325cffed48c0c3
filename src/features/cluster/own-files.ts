// SPDX-License-Identifier: Apache-2.0
/** Revision 0: the files that a server had when its first revision replaced them. `azimuth rollback 0` returns to them. */

import { join } from "node:path";
import { decode, encode } from "@msgpack/msgpack";
import { readRegular } from "../../base/system/file.ts";
import { type SharedFiles, sharedFiles } from "../../cluster/client.ts";
import { treeDigest } from "../../cluster/thread/files.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { writePieces } from "../../state/files/write-file.ts";
import type { FileDigest } from "../../state/revision/revision.ts";

const FILE = "cluster/own-files";
/** The digest of their list, which each review compares. */
const TREE_FILE = "cluster/own-tree";

/** Throws if they cannot be shared or saved. */
export function keepOwnFiles(stateFolder: string, configFile: string): void {
  const own = sharedFiles(configFile);
  if ("error" in own) throw new Error(own.error);
  const tree = treeDigest(new Map(own.files.map(({ path, digest }) => [path, digest])));
  writePieces(join(stateFolder, TREE_FILE), [Buffer.from(tree)]);
  writePieces(join(stateFolder, FILE), [encode(own)]);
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
