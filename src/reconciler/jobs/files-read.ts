// SPDX-License-Identifier: Apache-2.0
/**
 * Records which files were read for each zone or map. So after an edit, only the zones and maps
 * that use the file are visited, not all of them.
 *
 * Most files are named after their zone. The name leads to that reader, so only others are indexed.
 */

import { zoneOfFile } from "../../state/config/folders.ts";
import type { FileStamp } from "../compile/zone.ts";

export interface FilesRead {
  /** Files of the last job for `id`; undefined before the first. */
  get(id: string): readonly FileStamp[] | undefined;
  set(id: string, files: readonly FileStamp[]): void;
  /** Gives the files that were read for these. */
  forget(ids: readonly string[]): readonly FileStamp[];
  /** For whom any of these files was read. */
  readersOf(files: Iterable<string>): readonly string[];
  all(): Iterable<readonly FileStamp[]>;
}

export function createFilesRead(): FilesRead {
  /** Without an array where there is one file, as there is for nearly all. */
  const files = new Map<string, FileStamp | readonly FileStamp[]>();
  const get = (id: string): readonly FileStamp[] | undefined => {
    const found = files.get(id);
    return found && listOf(found);
  };
  /** By file, without its namesake; a text and no set where there is one reader. */
  const readers = new Map<string, string | Set<string>>();
  const add = (file: string, id: string): void => {
    if (namesakeOf(file) === id) return;
    const known = readers.get(file);
    if (known === undefined || known === id) readers.set(file, id);
    else if (typeof known === "string") readers.set(file, new Set([known, id]));
    else known.add(id);
  };
  const remove = (file: string, id: string): void => {
    const known = readers.get(file);
    if (known instanceof Set) known.delete(id);
    else if (known === id) readers.delete(file);
  };
  return {
    get,
    set(id, list) {
      for (const { file } of get(id) ?? []) remove(file, id);
      files.set(id, list.length === 1 ? list[0]! : list);
      for (const { file } of list) add(file, id);
    },
    forget(ids) {
      return ids.flatMap((id) => {
        const list = get(id) ?? [];
        for (const { file } of list) remove(file, id);
        files.delete(id);
        return list;
      });
    },
    readersOf(changed) {
      const found = new Set<string>();
      for (const file of changed) {
        const namesake = namesakeOf(file);
        if (get(namesake)?.some((one) => one.file === file)) found.add(namesake);
        const known = readers.get(file);
        if (typeof known === "string") found.add(known);
        else for (const id of known ?? []) found.add(id);
      }
      return [...found];
    },
    all: () => files.values().map(listOf),
  };
}

const namesakeOf = (file: string): string => `${zoneOfFile(file)}.`;

const listOf = (found: FileStamp | readonly FileStamp[]): readonly FileStamp[] =>
  "file" in found ? [found] : found;
