// SPDX-License-Identifier: Apache-2.0
/**
 * Receives the events of the operating system for a set of folders. Files are not watched themselves,
 * because one that is replaced by a rename takes its watch with it. Events can be missing, so a caller
 * also compares stamps (file-stamp.ts) at an interval.
 */
import { type FSWatcher, watch } from "node:fs";
import { basename } from "node:path";
import { watchWriters } from "./writers.ts";

interface FolderWatch {
  add(folders: Iterable<string>): void;
  /** Stops watching all other folders. */
  retain(folders: ReadonlySet<string>): void;
  close(): void;
}

export function createFolderWatch(
  active: boolean,
  onEvent: (folder: string, event: "rename" | "change", name: string | null) => void,
  /**
   * Called when a watch begins or ends, so that events may be missing. The inode cannot show that,
   * since a new folder often gets that of the old one.
   */
  onGap: (folder: string, hasEnded: boolean) => void,
): FolderWatch {
  const watchers = new Map<string, FSWatcher>();
  const drop = (folder: string): void => {
    watchers.get(folder)?.close();
    watchers.delete(folder);
    onGap(folder, true);
  };

  const add = (folder: string): void => {
    if (watchers.has(folder)) return;
    watchWriters(folder);
    if (!active) return;

    try {
      const watcher = watch(folder, { persistent: false }, (event, name) => {
        // The folder itself may have been removed, and a watch does not carry over to a new folder
        // of that name.
        if (event === "rename" && name === basename(folder) && watchers.has(folder)) {
          drop(folder);
          add(folder);
        }
        watchWriters(folder);
        onEvent(folder, event, name);
      });
      watcher.on("error", () => drop(folder));
      watchers.set(folder, watcher);
      onGap(folder, false);
    } catch {
      // The folder is missing, or there are too many watches. The slow poll still finds its
      // changes.
    }
  };

  return {
    add(folders) {
      for (const folder of folders) add(folder);
    },
    retain(folders) {
      for (const folder of [...watchers.keys()]) if (!folders.has(folder)) drop(folder);
    },
    close() {
      for (const watcher of watchers.values()) watcher.close();
      watchers.clear();
    },
  };
}
