// SPDX-License-Identifier: Apache-2.0
/**
 * Records the time of the last backup, as the modification time of an empty file in the state
 * folder. Keys created after that time are in no backup.
 */
import { lstatSync, lutimesSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const MARK_NAME = "backup.made";

export function markBackup(stateFolder: string, begunAt: Date): void {
  const file = join(stateFolder, MARK_NAME);
  try {
    // The previous mark may belong to root, so it is removed rather than updated.
    rmSync(file, { force: true });
    writeFileSync(file, "", { flag: "wx", mode: 0o600 });
    lutimesSync(file, begunAt, begunAt);
  } catch {
    // A backup must also succeed without write access to the folder.
  }
}

/** Returns Unix time in seconds, or null if no backup is known. */
export function lastBackupAt(stateFolder: string): number | null {
  try {
    return Math.floor(lstatSync(join(stateFolder, MARK_NAME)).mtimeMs / 1000);
  } catch {
    return null;
  }
}
