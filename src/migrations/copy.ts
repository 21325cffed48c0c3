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

/** Files of the running server, other copies, and what is large but of no use after a return. */
const LEFT_OUT =
  /^(azimuth\.(pid|log.*)|history|migration|(before-upgrade|replaced|azimuth-scratch)-.*|.*\.db-shm)$/;

/** By the path below a folder: a text that changes whenever the file is written. */
export type Stamps = ReadonlyMap<string, string>;

export function copyFolder(folder: string, target: string): void {
  mkdirSync(target, { recursive: true, mode: 0o700 });
  for (const [name, stats] of walk(folder)) {
    if (stats.isDirectory()) mkdirSync(join(target, name), { mode: stats.mode | 0o700 });
    else unlessUnreadable(() => copyFile(join(folder, name), join(target, name)));
  }
}

/** The copy keeps the time of the file, so that any later write changes its stamp. */
export function copyFile(file: string, target: string): void {
  copyFileSync(file, target, constants.COPYFILE_FICLONE);
  const { atimeMs, mtimeMs } = statSync(file);
  utimesSync(target, atimeMs / 1000, mtimeMs / 1000);
}

export function readStamps(folder: string): Stamps {
  const files = walk(folder).filter(([, stats]) => stats.isFile());
  return new Map(files.map(([name, stats]) => [name, stampOf(stats)]));
}

export function stampOf(stats: Stats | undefined): string {
  return stats === undefined ? "" : `${stats.ino} ${stats.size} ${stats.mtimeMs}`;
}

/** Yields files and folders, each folder before its content. Sockets are left out. */
function* walk(root: string, below = ""): Generator<readonly [string, Stats]> {
  for (const entry of unlessUnreadable(() => readdirSync(join(root, below))) ?? []) {
    if (below === "" && LEFT_OUT.test(entry)) continue;

    const name = join(below, entry);
    const stats = unlessUnreadable(() => statSync(join(root, name)));
    if (stats?.isFile() || stats?.isDirectory()) yield [name, stats];
    if (stats?.isDirectory()) yield* walk(root, name);
  }
}

/** What the server cannot read, such as `lost+found`, must not prevent its start. */
function unlessUnreadable<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (["EACCES", "ENOENT", "ELOOP"].includes((error as NodeJS.ErrnoException).code!)) return null;
    throw error;
  }
}
