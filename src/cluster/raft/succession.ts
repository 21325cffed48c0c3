// SPDX-License-Identifier: Apache-2.0
/**
 * Notices that another server has recovered the cluster without this one (recover.ts). That server
 * is the "successor". Otherwise, old servers that return together could form a majority, and
 * continue as a second cluster.
 *
 * The name of the successor is saved, because it may be down at this server's next start.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { writePieces } from "../../state/files/write-file.ts";
import { type Log, lastIndex, lastTerm } from "../../state/raft/log.ts";
import { isDiskError } from "../thread/disk.ts";

/** Relative to the state folder. */
const SUCCESSOR_FILE = "cluster/successor";

export interface Succession {
  /** A server of the cluster that has replaced this server's cluster; "" if there is none. */
  successor(): string;
  /**
   * Reports that the server `name` has refused this one, and that its cluster began with this term.
   */
  take(name: string, recoveredTerm: number): void;
}

export function openSuccession(stateFolder: string, log: Log): Succession {
  const file = join(stateFolder, SUCCESSOR_FILE);
  let successor = existsSync(file) ? readFileSync(file, "utf8").trim() : "";

  return {
    successor: () => successor,
    take(name, recoveredTerm) {
      // A server without a log can still join, and one whose log has reached that term has already
      // joined.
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
