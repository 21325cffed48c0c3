// SPDX-License-Identifier: Apache-2.0
/**
 * Notices that another server has recovered the cluster without this one (recover.ts). Servers that return
 * together could otherwise be a majority, and go on as a second cluster.
 *
 * It is saved, because the server that tells it may be down at the next start.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { writePieces } from "../../state/files/write-file.ts";
import { type Log, lastIndex, lastTerm } from "../../state/raft/log.ts";
import { isDiskError } from "../thread/disk.ts";

/** Below the state folder. */
const SUCCESSOR_FILE = "cluster/successor";

export interface Succession {
  /** A server of the cluster that has replaced this one's; "" if there is none. */
  successor(): string;
  /** The cluster of that server began with this term. */
  take(name: string, recoveredTerm: number): void;
}

export function openSuccession(stateFolder: string, log: Log): Succession {
  const file = join(stateFolder, SUCCESSOR_FILE);
  let successor = existsSync(file) ? readFileSync(file, "utf8").trim() : "";
  return {
    successor: () => successor,
    take(name, recoveredTerm) {
      // Without a log it can join. With that term in its log it has joined.
      if (successor !== "" || lastIndex(log) === 0 || !(lastTerm(log) < recoveredTerm)) return;
      successor = name;
      try {
        writePieces(file, [Buffer.from(`${name}\n`)]);
      } catch (error) {
        if (!isDiskError(error)) throw error;
      }
    },
  };
}
