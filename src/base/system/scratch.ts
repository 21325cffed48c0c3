// SPDX-License-Identifier: Apache-2.0
/**
 * Folders for files that one job writes, reads and removes.
 *
 * A container with a read-only root often has no temporary folder, or one that cannot be written. A server
 * still has its state folder there, and every process has /dev/shm.
 */
import { accessSync, constants, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const PREFIX = "azimuth-scratch-";

/** A new folder that only its owner can read. If there is no place for it, throws the first error. */
export function createScratchFolder(stateFolder?: string): string {
  const errors: unknown[] = [];
  for (const parent of [tmpdir(), ...(stateFolder ? [stateFolder] : []), "/dev/shm"]) {
    try {
      return mkdtempSync(join(parent, PREFIX));
    } catch (error) {
      errors.push(error);
    }
  }
  throw errors[0];
}

export function hasTemporaryFolder(): boolean {
  try {
    accessSync(tmpdir(), constants.W_OK | constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Removes the folders that a killed server has left: the system does not clean a state folder. */
export function sweepScratchFolders(stateFolder: string): void {
  for (const name of readdirSync(stateFolder).filter((entry) => entry.startsWith(PREFIX))) {
    try {
      rmSync(join(stateFolder, name), { recursive: true, force: true });
    } catch {
      // A state folder that cannot be written must not prevent the start.
    }
  }
}
