// SPDX-License-Identifier: Apache-2.0
/** Finds and reads the files that the configuration of another server includes. */
import { globSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { ImportError, type Place, type ReadText } from "./draft.ts";

/**
 * Returns the files that an include names: the path itself, or the sorted matches of its pattern,
 * without folders.
 */
export function listIncludedFiles(pattern: string, folder: string): readonly string[] {
  const path = resolve(folder, pattern);
  return /[*?[{]/.test(path)
    ? globSync(path)
        .filter((match) => !isFolder(match))
        .sort()
    : [path];
}

export const isFolder = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;

export const folderOf = (file: string): string => dirname(resolve(file));

/** The limit on nested includes. Deeper nesting is taken for a cycle. */
export const INCLUDE_DEPTH_MAX = 16;

/** The text of a file that `from` includes, `depth` files deep. Throws an ImportError. */
export function readIncluded(file: string, read: ReadText, depth: number, from: Place): string {
  if (depth > INCLUDE_DEPTH_MAX) throw new ImportError(from, "the file includes itself");
  const result = read(file);
  if ("error" in result) throw new ImportError(from, `${file}: ${result.error}`);
  return result.text;
}
