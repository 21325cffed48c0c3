// SPDX-License-Identifier: Apache-2.0
/** An empty file in the state folder whose time is that of the last backup. Later keys are in none. */
import { lstatSync, lutimesSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const MARK_NAME = "backup.made";

export function markBackup(stateFolder: string, begunAt: Date): void {
  const file = join(stateFolder, MARK_NAME);
  try {
    // The last one may belong to root.
    rmSync(file, { force: true });
    writeFileSync(file, "", { flag: "wx", mode: 0o600 });
    lutimesSync(file, begunAt, begunAt);
  } catch {
    // A backup needs no right to write there.
  }
}

/** Seconds of UNIX time; null if none is known. */
export function lastBackupAt(stateFolder: string): number | null {
  try {
    return Math.floor(lstatSync(join(stateFolder, MARK_NAME)).mtimeMs / 1000);
  } catch {
    return null;
  }
}
