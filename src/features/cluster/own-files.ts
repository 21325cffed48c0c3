// SPDX-License-Identifier: Apache-2.0
/**
 * Saves and reads revision 0: the files that a server had before its first revision replaced them.
 * `azimuth rollback 0` returns to them.
 */

import { join } from "node:path";
import { decode, encode } from "@msgpack/msgpack";
import { readRegular } from "../../base/system/file.ts";
import { collectSharedFiles, type SharedFiles } from "../../cluster/client.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { writePieces } from "../../state/files/write-file.ts";

const FILE = "cluster/own-files";

/** Throws if the files cannot be collected or saved. */
export function keepOwnFiles(stateFolder: string, configFile: string): void {
  const shared = collectSharedFiles(configFile);
  if ("error" in shared) throw new Error(shared.error);

  writePieces(join(stateFolder, FILE), [encode(shared)]);
}

export function readOwnFiles(stateFolder: string): SharedFiles | Refusal {
  const octets = readRegular(join(stateFolder, FILE));
  if (typeof octets !== "string") return decode(octets) as SharedFiles;
  return {
    error:
      "this server has no revision 0, because it has kept no zones from before its first revision: run the command on a server that had zones then",
  };
}
