// SPDX-License-Identifier: Apache-2.0
/**
 * Finds what has come or gone in zone folders with very many files, while the control thread does its
 * other work. The configuration then examines only these (C1 of config-reader.ts).
 */
import { opendir } from "node:fs/promises";
import { join, sep } from "node:path";
import { placeOf } from "../../base/common/sorted-list.ts";
import type { Loaded } from "../../state/config/load.ts";
import type { Members } from "./folder-events.ts";

type Listed = Pick<Loaded, "folders" | "zoneFiles">;

/** Fewer files are listed at once, within some tens of milliseconds. */
export const LARGE_FOLDER_FILES = 20_000;
/** Entries that are read and compared in one turn. */
const READ_ENTRIES = 4096;

export const hasLargeFolders = ({ zoneFiles = [] }: Pick<Listed, "zoneFiles">): boolean =>
  zoneFiles.length >= LARGE_FOLDER_FILES;

/** Paths that only the folders have, or only `zoneFiles`; null if a folder cannot be read. */
export async function changedMembers({ folders, zoneFiles = [] }: Listed): Promise<Members> {
  const members = new Set<string>();
  const isThere = new Uint8Array(zoneFiles.length);
  const same = (file: string): string => file;
  try {
    for (const folder of folders) {
      const start = join(folder, sep);
      for await (const entry of await opendir(folder, { bufferSize: READ_ENTRIES })) {
        if (entry.isDirectory()) continue;
        const path = start + entry.name;
        const at = placeOf(zoneFiles, path, same);
        if (zoneFiles[at] === path) isThere[at] = 1;
        else members.add(path);
      }
    }
  } catch {
    // The configuration reports it.
    return null;
  }
  for (let at = isThere.indexOf(0); at >= 0; at = isThere.indexOf(0, at + 1))
    members.add(zoneFiles[at]!);
  return members;
}
