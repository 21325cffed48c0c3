// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the mark: a small file that records which log ("history") the store file belongs
 * to, and how much of it is on disk. The position in the store means nothing without it, because
 * the log may be a new one, and an empty store has no file at all.
 */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { writeDurable } from "../thread/files.ts";

/** Relative to the state folder. */
export const STORE_MARK_FILE = "cluster/store";

export interface Mark {
  /** The id of this server's log, or of the store in etcd. */
  readonly history: string;
  /** The store on disk has all entries up to here, and at least this version. */
  readonly position: number;
  readonly version: number;
  /** The index of the last entry that may have changed the revision (raft-entries.ts). */
  readonly fence: number;
}

/** Null if there is none, or it is damaged. */
export function readMark(stateFolder: string): Mark | null {
  try {
    return JSON.parse(readFileSync(join(stateFolder, STORE_MARK_FILE), "utf8"));
  } catch {
    return null;
  }
}

export function writeMark(stateFolder: string, mark: Mark): Promise<void> {
  return writeDurable(join(stateFolder, STORE_MARK_FILE), Buffer.from(JSON.stringify(mark)));
}

export function removeMark(stateFolder: string): void {
  try {
    rmSync(join(stateFolder, STORE_MARK_FILE), { force: true });
  } catch {
    // On a read-only disk neither the log nor the store changes, so the mark stays invalid.
  }
}
