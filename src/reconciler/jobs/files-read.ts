// SPDX-License-Identifier: Apache-2.0
/**
 * Records which files were read for each zone or map. So after an edit, only the zones and maps
 * that use the file are visited, not all of them.
 *
 * Most files are named after their zone. That zone (the "namesake") is found from the file name, so
 * only other readers of a file are indexed.
 */

import { zoneOfFile } from "../../state/config/folders.ts";
import type { FileStamp } from "../compile/stamps.ts";

export interface FilesRead {
  /** Files of the last job for `id`; undefined before the first. */
  get(id: string): readonly FileStamp[] | undefined;
  set(id: string, files: readonly FileStamp[]): void;
  /** Forgets these zones or maps, and returns the files that were read for them. */
  forget(ids: readonly string[]): readonly FileStamp[];
  /** The ids of the zones or maps for which any of these files was read. */
  readersOf(files: Iterable<string>): readonly string[];
  all(): Iterable<readonly FileStamp[]>;
}

export function createFilesRead(): FilesRead {
  /** By id. A single file, as nearly all zones have, is stored without an array. */
  const files = new Map<string, FileStamp | readonly FileStamp[]>();
  const get = (id: string): readonly FileStamp[] | undefined => {
    const stored = files.get(id);
    return stored && toStampList(stored);
  };

  /**
   * The readers of each file, except its namesake. A single reader is stored as a string instead of
   * a set.
   */
  const readers = new Map<string, string | Set<string>>();
  const addReader = (file: string, id: string): void => {
    if (namesakeOf(file) === id) return;
    const current = readers.get(file);
    if (current === undefined || current === id) readers.set(file, id);
    else if (typeof current === "string") readers.set(file, new Set([current, id]));
    else current.add(id);
  };
  const removeReader = (file: string, id: string): void => {
    const current = readers.get(file);
    if (current instanceof Set) current.delete(id);
    else if (current === id) readers.delete(file);
  };

  return {
    get,
    set(id, list) {
      for (const { file } of get(id) ?? []) removeReader(file, id);
      files.set(id, list.length === 1 ? list[0]! : list);
      for (const { file } of list) addReader(file, id);
    },
    forget(ids) {
      return ids.flatMap((id) => {
        const list = get(id) ?? [];
        for (const { file } of list) removeReader(file, id);
        files.delete(id);
        return list;
      });
    },
    readersOf(changed) {
      const ids = new Set<string>();
      for (const file of changed) {
        const namesake = namesakeOf(file);
        if (get(namesake)?.some((stamp) => stamp.file === file)) ids.add(namesake);
        const others = readers.get(file);
        if (typeof others === "string") ids.add(others);
        else for (const id of others ?? []) ids.add(id);
      }
      return [...ids];
    },
    all: () => files.values().map(toStampList),
  };
}

const namesakeOf = (file: string): string => `${zoneOfFile(file)}.`;

const toStampList = (stored: FileStamp | readonly FileStamp[]): readonly FileStamp[] =>
  "file" in stored ? [stored] : stored;
