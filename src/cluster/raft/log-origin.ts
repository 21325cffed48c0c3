// SPDX-License-Identifier: Apache-2.0
/**
 * Detects a Raft log that may lack entries which this server has acknowledged, because it was
 * restored from a backup or has lost its end. Such a log is "suspect" (H3 of history.ts).
 *
 * The file `origin` beside a trusted log holds the inode and the birth time of their folder. A copy
 * never matches both, so a restored backup is noticed. A snapshot of the whole disk is not.
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { makeFolder } from "../../base/system/folder.ts";
import { writePieces } from "../../state/files/write-file.ts";
import { isDiskError } from "../thread/disk.ts";

export interface LogOrigin {
  /** Stays true, also across restarts, until `accept` is called or an operator removes the file. */
  isSuspect(): boolean;
  /** Marks the log as suspect, because its end is missing. */
  suspect(): void;
  accept(): void;
}

export function openLogOrigin(folder: string): LogOrigin {
  makeFolder(folder, 0o700);
  const file = join(folder, "origin");
  const { ino, birthtimeNs } = statSync(folder, { bigint: true });
  const folderIdentity = `${ino} ${birthtimeNs}\n`;
  let isSuspect = existsSync(file) && readFileSync(file, "utf8") !== folderIdentity;

  /** The text that could not be written because of a disk error; it is retried. */
  let unsaved: string | null = null;
  const save = (text: string): void => {
    try {
      writePieces(file, [Buffer.from(text)]);
      unsaved = null;
    } catch (error) {
      if (!isDiskError(error)) throw error;
      unsaved = text;
    }
  };

  const accept = (): void => {
    save(folderIdentity);
    isSuspect = false;
  };

  if (!existsSync(file)) accept();
  return {
    accept,
    suspect() {
      save("");
      isSuspect = true;
    },
    isSuspect() {
      if (unsaved !== null) save(unsaved);
      else if (isSuspect && !existsSync(file)) accept();
      return isSuspect;
    },
  };
}
