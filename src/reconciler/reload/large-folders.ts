// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the files that were added to or removed from very large zone folders, without blocking the
 * control thread. The configuration reader then examines only these (C1 of config-reader.ts).
 */
import { opendir } from "node:fs/promises";
import { join, sep } from "node:path";
import { findLowerBound } from "../../base/common/sorted-list.ts";
import type { Loaded } from "../../state/config/load.ts";
import type { Members } from "./folder-events.ts";

type Listed = Pick<Loaded, "folders" | "zoneFiles">;

/** A folder with fewer files is listed synchronously, within some tens of milliseconds. */
export const LARGE_FOLDER_FILES = 20_000;
/** Entries that are read and compared in one turn. */
const READ_ENTRIES = 4096;

export const hasLargeFolders = ({ zoneFiles = [] }: Pick<Listed, "zoneFiles">): boolean =>
  zoneFiles.length >= LARGE_FOLDER_FILES;

/**
 * Returns the paths that are in the folders but not in the sorted `zoneFiles`, or the reverse. Null
 * if a folder cannot be read.
 */
export async function findChangedMembers({ folders, zoneFiles = [] }: Listed): Promise<Members> {
  const members = new Set<string>();
  const isThere = new Uint8Array(zoneFiles.length);
  const identity = (file: string): string => file;

  try {
    for (const folder of folders) {
      const start = join(folder, sep);
      for await (const entry of await opendir(folder, { bufferSize: READ_ENTRIES })) {
        if (entry.isDirectory()) continue;
        const path = start + entry.name;
        const index = findLowerBound(zoneFiles, path, identity);
        if (zoneFiles[index] === path) isThere[index] = 1;
        else members.add(path);
      }
    }
  } catch {
    // The configuration reader reports the error.
    return null;
  }

  for (let index = isThere.indexOf(0); index >= 0; index = isThere.indexOf(0, index + 1))
    members.add(zoneFiles[index]!);
  return members;
}
