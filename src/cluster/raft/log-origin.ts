// SPDX-License-Identifier: Apache-2.0
/**
 * Remembers whether the log may lack what the server has confirmed (H3 of history.ts).
 *
 * A file beside a log that can be trusted has the inode and the time of birth of their folder. No copy has
 * both, so a backup is noticed. A snapshot of the whole disk is not.
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { makeFolder } from "../../base/system/folder.ts";
import { writePieces } from "../../state/files/write-file.ts";
import { isDiskError } from "../thread/disk.ts";

export interface LogOrigin {
  /** Until `accept`, also after restarts, or until an operator removes the file. */
  isSuspect(): boolean;
  /** The end of the log is missing. */
  suspect(): void;
  accept(): void;
}

export function openLogOrigin(folder: string): LogOrigin {
  makeFolder(folder, 0o700);
  const file = join(folder, "origin");
  const { ino, birthtimeNs } = statSync(folder, { bigint: true });
  const own = `${ino} ${birthtimeNs}\n`;
  let isSuspect = existsSync(file) && readFileSync(file, "utf8") !== own;
  /** The content that a full disk has refused. */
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
    save(own);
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
