// SPDX-License-Identifier: Apache-2.0
/** Writes a configuration file for the commands that edit one. */
import { realpathSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { beginFile } from "../files/write-file.ts";

/**
 * Writes the file atomically. An existing one keeps its owner and mode, and a link to it stays a
 * link.
 */
export function writeConfig(file: string, octets: Uint8Array, exists: boolean): void {
  const path = exists ? realpathSync(file) : file;
  const writer = beginFile(path, 0o644);
  try {
    // The service must be able to read it, whatever the umask is.
    writer.takeRights(exists ? statSync(path) : { ...statSync(dirname(path)), mode: 0o644 });
    writer.write(octets);
    writer.commit();
  } finally {
    // This does nothing after a commit.
    writer.discard();
  }
}
