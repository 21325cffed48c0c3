// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps an `fs.watch` on each folder ("place") that watch.ts needs, and renews it if the folder is
 * replaced.
 */
import { type FSWatcher, watch } from "node:fs";
import { basename, dirname, sep } from "node:path";
import type { FileStamp } from "../compile/stamps.ts";

interface WatchedPlaces {
  add(places: Iterable<string>): void;
  /** Stops watching all other folders. */
  retain(places: ReadonlySet<string>): void;
  close(): void;
}

export function createWatchedPlaces(
  active: boolean,
  onEvent: (place: string, event: "rename" | "change", name: string | null) => void,
  /**
   * Called when a watch begins or ends, so that events may be missing. The inode cannot show that,
   * since a new folder often gets that of the old one.
   */
  onGap: (place: string) => void,
): WatchedPlaces {
  const watchers = new Map<string, FSWatcher>();
  const drop = (place: string): void => {
    watchers.get(place)?.close();
    watchers.delete(place);
    onGap(place);
  };

  const add = (place: string): void => {
    if (!active || watchers.has(place)) return;
    try {
      const watcher = watch(place, { persistent: false }, (event, name) => {
        // The folder itself may have been removed, and a watch does not carry over to a new folder
        // of that name.
        if (event === "rename" && name === basename(place) && watchers.has(place)) {
          drop(place);
          add(place);
        }
        onEvent(place, event, name);
      });
      watcher.on("error", () => drop(place));
      watchers.set(place, watcher);
      onGap(place);
    } catch {
      // The folder is missing, or there are too many watches. The slow poll still finds its
      // changes.
    }
  };

  return {
    add(places) {
      for (const place of places) add(place);
    },
    retain(places) {
      for (const place of [...watchers.keys()]) if (!places.has(place)) drop(place);
    },
    close() {
      for (const watcher of watchers.values()) watcher.close();
      watchers.clear();
    },
  };
}

/**
 * The folders of these files. Consecutive files are mostly in the same folder, which is then not
 * computed again.
 */
export function listParentFolders(list: readonly FileStamp[]): ReadonlySet<string> {
  const places = new Set<string>();
  let last = "";
  for (const { file } of list) {
    if (last !== "" && file.startsWith(last) && file.indexOf(sep, last.length) < 0) continue;
    const place = dirname(file);
    places.add(place);
    last = place.endsWith(sep) ? place : `${place}${sep}`;
  }
  return places;
}
