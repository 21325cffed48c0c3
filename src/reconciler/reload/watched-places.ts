// SPDX-License-Identifier: Apache-2.0
/** The folders that the operating system watches for watch.ts. */
import { type FSWatcher, watch } from "node:fs";
import { basename, dirname, sep } from "node:path";
import type { FileStamp } from "../compile/zone.ts";

interface WatchedPlaces {
  add(places: Iterable<string>): void;
  /** Watches no others any more. */
  retain(places: ReadonlySet<string>): void;
  close(): void;
}

export function createPlaces(
  active: boolean,
  onEvent: (place: string, event: "rename" | "change", name: string | null) => void,
  /** A watch begins or ends, so events may be missing. A new folder often gets the inode of the old one. */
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
        // The folder itself may have gone, and a watch does not pass to a new one of its name.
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
      // A folder that is not there, or too many watches: the slow poll serves alone.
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

/** The folders of files; neighbours mostly stand together. */
export function placesOf(list: readonly FileStamp[]): ReadonlySet<string> {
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
