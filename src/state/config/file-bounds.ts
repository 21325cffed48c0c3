// SPDX-License-Identifier: Apache-2.0
/**
 * Limits which files somebody else's configuration may read: that of a pull request, or a revision of a cluster.
 *
 * A finding quotes the text that it is about. So `$INCLUDE ../ci.token` in a zone file would print that token, and a
 * symbolic link would do the same. The decision is made on the real path, where a file is opened, because a text has
 * many ways to spell a path.
 */

import { realpathSync } from "node:fs";
import { basename, dirname, join, resolve, sep } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import { locateCredential } from "../../base/system/credentials.ts";
import { SHARED_CONFIG_NAME } from "../revision/revision.ts";

/** Plain data, which can go to another thread with a job. */
export interface FileBounds {
  /** Has the files that came with the configuration. Absolute. */
  readonly folder: string;
  /** What the folder is, for messages. */
  readonly kind: "checkout" | "revision";
  /** Whether files outside the folder are read. Findings never quote them. */
  readonly readsOutside: boolean;
  /** Real paths of files and folders with secrets, which are never read. */
  readonly secrets: readonly string[];
}

const HIDDEN = {
  revision: "the text is not shown, because the file is outside the revision",
  checkout:
    "the text is not shown, because the file is outside the folder and AZIMUTH_SERVER is set",
};

/** The reason why the file must not be read, or null. */
export function refuseFile(bounds: FileBounds | undefined, file: string): string | null {
  if (bounds === undefined) return null;
  if (isRevisionConfig(bounds, file)) return "it is the configuration, which may have secrets";
  if (isRevisionFile(bounds, file)) return null;

  const real = findRealPath(file);
  if (bounds.secrets.some((secret) => isAtOrBelow(secret, real)))
    return "it is a key file, a token file or a part of the state folder, which cannot be used here";
  if (bounds.readsOutside || isWorkingFile(bounds, real)) return null;
  return `it is outside the ${bounds.kind}, or a link that leads out of it: move it below ${bounds.folder}`;
}

/** Whether the text of a file must not be quoted, because the author of the configuration may not know it. */
export function isOutside(bounds: FileBounds | undefined, file: string): boolean {
  if (bounds === undefined) return false;
  if (isRevisionFile(bounds, file)) return isRevisionConfig(bounds, file);
  return !isWorkingFile(bounds, findRealPath(file));
}

/** Removes the text of outside files from findings. The key and the line still say what to repair. */
export function hideOutsideText(
  bounds: FileBounds | undefined,
  faults: readonly Fault[],
): readonly Fault[] {
  if (bounds === undefined || faults.length === 0) return faults;

  const files = new Set(faults.map(({ place }) => place.file));
  const outside = new Set(files.values().filter((file) => isOutside(bounds, file)));
  const detail = HIDDEN[bounds.kind];

  return faults.map((found) => {
    // A finding without a line is about the file as a whole, such as a missing one.
    const mayQuote = found.place.line > 0 && outside.has(found.place.file);
    return mayQuote ? { ...found, place: { ...found.place, column: 1 }, detail } : found;
  });
}

/** Follows all links. Of a path that does not exist, it follows those in the part that does. */
export function findRealPath(file: string): string {
  const rest: string[] = [];
  // The path is not normalised first: after a link, `..` leads to the parent of its target.
  for (let path = locateCredential(file); ; path = dirname(path)) {
    try {
      return join(realpathSync.native(path), ...rest);
    } catch {
      if (path === dirname(path)) return resolve(file);
      rest.unshift(basename(path));
    }
  }
}

export function isAtOrBelow(folder: string, path: string): boolean {
  if (!path.startsWith(folder)) return false;
  return path.length === folder.length || path[folder.length] === sep || folder.endsWith(sep);
}

/** A revision has no links, so its thousands of files need no system call. */
function isRevisionFile({ kind, folder }: FileBounds, file: string): boolean {
  return kind === "revision" && resolve(file) === file && isAtOrBelow(folder, file);
}

/** `apply` has put the secrets back into it, which the author of a pull request has not seen. */
function isRevisionConfig({ kind, folder }: FileBounds, file: string): boolean {
  const mayBeIt = kind === "revision" && file.endsWith(SHARED_CONFIG_NAME);
  return mayBeIt && resolve(file) === join(folder, SHARED_CONFIG_NAME);
}

/** The folder .git is no part of a checkout. A CI job often has a credential in it. */
function isWorkingFile(bounds: FileBounds, real: string): boolean {
  const folder = realFolders.get(bounds) ?? findRealPath(bounds.folder);
  realFolders.set(bounds, folder);
  return isAtOrBelow(folder, real) && !GIT_FOLDER.test(real.slice(folder.length));
}

const GIT_FOLDER = /(^|\/)\.git(\/|$)/i;
const realFolders = new WeakMap<FileBounds, string>();
