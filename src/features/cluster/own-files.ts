// SPDX-License-Identifier: Apache-2.0
/** Revision 0: the files that a server had when its first revision replaced them. `azimuth rollback 0` returns to them. */
import { join } from "node:path";
import { decode, encode } from "@msgpack/msgpack";
import { writePieces } from "../../state/write-file.ts";
import { readRegular } from "../../system/file.ts";
import type { Refusal } from "../../terminal/actions.ts";
import { type SharedFiles, sharedFiles } from "./client.ts";

const FILE = "cluster/own-files";

/** Throws if they cannot be shared or saved. */
export function keepOwnFiles(stateFolder: string, configFile: string): void {
  const own = sharedFiles(configFile);
  if ("error" in own) throw new Error(own.error);
  writePieces(join(stateFolder, FILE), [encode(own)]);
}

export function readOwnFiles(stateFolder: string): SharedFiles | Refusal {
  const octets = readRegular(join(stateFolder, FILE));
  if (typeof octets !== "string") return decode(octets) as SharedFiles;
  return {
    error:
      "this server has kept no zones from before its first revision: run the command on one that had some",
  };
}
