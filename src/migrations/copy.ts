// SPDX-License-Identifier: Apache-2.0
/** Copies a state folder, and finds out what has changed in the copy. */
import {
  constants,
  copyFileSync,
  mkdirSync,
  readdirSync,
  type Stats,
  statSync,
  utimesSync,
} from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../base/common/reason.ts";
import { readFileStamp } from "../base/system/file-stamp.ts";
import { isKept, isReplaced } from "../features/recovery/state-files.ts";

/** Files of the running server, other copies, and what is large but of no use after a return. */
const LEFT_OUT =
  /^(azimuth\.(pid|log.*)|history|migration|(before-upgrade|replaced|azimuth-scratch)-.*)$/;

/** By the path below a folder: a text that changes whenever the file is written. */
export type Stamps = ReadonlyMap<string, string>;

export function copyFolder(folder: string, target: string): void {
  mkdirSync(target, { recursive: true, mode: 0o700 });
  for (const [name, stats] of walk(folder)) {
    if (stats.isDirectory()) mkdirSync(join(target, name), { mode: stats.mode | 0o700 });
    else unlessForeign(name, () => copyFile(join(folder, name), join(target, name), stats));
  }
}

/** The copy keeps the time of the file, so that any later write changes its stamp. */
export function copyFile(
  file: string,
  target: string,
  { atimeMs, mtimeMs } = statSync(file),
): void {
  copyFileSync(file, target, constants.COPYFILE_FICLONE);
  utimesSync(target, atimeMs / 1000, mtimeMs / 1000);
}

export function readStamps(folder: string): Stamps {
  const files = walk(folder).filter(([, stats]) => stats.isFile());
  return new Map(files.map(([name]) => [name, readFileStamp(join(folder, name))]));
}

/** Yields files and folders, each folder before its content. Sockets are left out. */
function* walk(root: string, below = ""): Generator<readonly [string, Stats]> {
  for (const entry of unlessForeign(below, () => readdirSync(join(root, below))) ?? []) {
    if (entry.endsWith(".db-shm") || (below === "" && LEFT_OUT.test(entry))) continue;

    const name = join(below, entry);
    const stats = unlessForeign(name, () => statSync(join(root, name), { throwIfNoEntry: false }));
    if (stats?.isFile() || stats?.isDirectory()) yield [name, stats];
    if (stats?.isDirectory()) yield* walk(root, name);
  }
}

/** What is not the server's, such as `lost+found`, must not prevent its start if it cannot be read. */
function unlessForeign<T>(name: string, read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    const [top = ""] = name.split("/");
    const isUnreadable = ["EACCES", "ELOOP"].includes((error as NodeJS.ErrnoException).code!);
    if (isUnreadable && top !== "" && !isReplaced(top) && !isKept(top)) return null;
    throw new Error(`${name || "."}: ${reasonOf(error)}`, { cause: error });
  }
}
