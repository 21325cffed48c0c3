// SPDX-License-Identifier: Apache-2.0
/**
 * Limits which files an untrusted configuration may read: that of a pull request (a checkout), or a
 * revision of a cluster.
 *
 * An error or warning (a finding) quotes the text that it is about. So `$INCLUDE ../ci.token` in a
 * zone file would print that token, and a symbolic link would do the same. The decision is made on
 * the real path, when a file is opened, because there are many ways to spell a path.
 */

import { realpathSync } from "node:fs";
import { basename, dirname, isAbsolute, join, resolve, sep } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import { locateCredential } from "../../base/system/credentials.ts";
import { SHARED_CONFIG_NAME } from "../revision/revision.ts";

/** Plain data, which can go to another thread with a job. */
export interface FileBounds {
  /** The absolute path of the folder with the files that came with the configuration. */
  readonly folder: string;
  /** The name for the folder in messages. */
  readonly kind: "checkout" | "revision" | "zone";
  /** Whether files outside the folder are read. Findings never quote them. */
  readonly readsOutside: boolean;
  /** Real paths of files and folders with secrets, which are never read. */
  readonly secrets: readonly string[];
}

const HIDDEN_TEXT_DETAILS = {
  revision: "the text is not shown, because the file is outside the revision",
  // A command with AZIMUTH_SERVER distrusts even a file that may be a single server's own (bounds.ts).
  checkout:
    "the text is not shown, because the file is outside the folder and AZIMUTH_SERVER is set",
  zone: "the text is not shown, because the file is outside the folder of the zone file",
};

/** Lets a zone include any file, but findings quote only those in this folder. */
export function createZoneBounds(folder: string): FileBounds {
  return { folder, kind: "zone", readsOutside: true, secrets: [] };
}

/**
 * Works as `hideOutsideText` for the findings of one zone. Even without `bounds`, the author of a
 * zone file may not be the operator, and a reader of the API or the log sees the findings.
 */
export function hideOutsideZoneText(
  { file, bounds }: { readonly file: string; readonly bounds?: FileBounds | undefined },
  faults: readonly Fault[],
): readonly Fault[] {
  if (bounds !== undefined) return hideOutsideText(bounds, faults);
  if (faults.every(({ place }) => place.file === file)) return faults;
  return hideOutsideText(createZoneBounds(dirname(findRealPath(file))), faults);
}

/** Returns the reason why the file must not be read, or null if it may be read. */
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
  // Records of the store and of a request have a place too, but no path.
  if (bounds.kind === "zone" && !isAbsolute(file)) return false;
  // A revision's files may be quoted, except its own configuration, which may have secrets.
  if (isRevisionFile(bounds, file)) return isRevisionConfig(bounds, file);
  return !isWorkingFile(bounds, findRealPath(file));
}

/**
 * Removes the text of outside files from findings. The key and the line number still show what to
 * repair.
 */
export function hideOutsideText(
  bounds: FileBounds | undefined,
  faults: readonly Fault[],
): readonly Fault[] {
  if (bounds === undefined || faults.length === 0) return faults;

  const files = new Set(faults.map(({ place }) => place.file));
  const outside = new Set(files.values().filter((file) => isOutside(bounds, file)));
  const detail = HIDDEN_TEXT_DETAILS[bounds.kind];

  return faults.map((finding) => {
    // A finding without a line is about the file as a whole, such as a missing one.
    const mayQuote = finding.place.line > 0 && outside.has(finding.place.file);
    return mayQuote ? { ...finding, place: { ...finding.place, column: 1 }, detail } : finding;
  });
}

/**
 * Resolves all links. If the path does not exist, it resolves those in the leading part that does.
 */
export function findRealPath(file: string): string {
  const missingParts: string[] = [];
  // `locateCredential` changes only the path of a systemd credential whose copy is missing.
  // The path is not normalised first: after a link, `..` leads to the parent of its target.
  for (let path = locateCredential(file); ; path = dirname(path)) {
    try {
      return join(realpathSync.native(path), ...missingParts);
    } catch {
      if (path === dirname(path)) return resolve(file);
      missingParts.unshift(basename(path));
    }
  }
}

export function isAtOrBelow(folder: string, path: string): boolean {
  if (!path.startsWith(folder)) return false;
  return path.length === folder.length || path[folder.length] === sep || folder.endsWith(sep);
}

/**
 * Whether the file is in the folder of a revision. A revision has no links, so its thousands of
 * files need no system call.
 */
function isRevisionFile({ kind, folder }: FileBounds, file: string): boolean {
  return kind === "revision" && resolve(file) === file && isAtOrBelow(folder, file);
}

/**
 * Whether the file is the revision's own configuration file. `azimuth apply` has put secrets back
 * into it, which the author of a pull request must not see.
 */
function isRevisionConfig({ kind, folder }: FileBounds, file: string): boolean {
  const hasConfigName = kind === "revision" && file.endsWith(SHARED_CONFIG_NAME);
  return hasConfigName && resolve(file) === join(folder, SHARED_CONFIG_NAME);
}

/**
 * Whether a real path is in the folder, but not in `.git`, where a CI job often keeps a credential.
 */
function isWorkingFile(bounds: FileBounds, real: string): boolean {
  const folder = realFolders.get(bounds) ?? findRealPath(bounds.folder);
  realFolders.set(bounds, folder);
  return isAtOrBelow(folder, real) && !GIT_FOLDER.test(real.slice(folder.length));
}

const GIT_FOLDER = /(^|\/)\.git(\/|$)/i;
const realFolders = new WeakMap<FileBounds, string>();
