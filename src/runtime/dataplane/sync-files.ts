// SPDX-License-Identifier: Apache-2.0
/**
 * Forces many files of one folder to disk. Each `fsync` writes its few blocks and then flushes the
 * disk's cache. The addon syncs the whole file system instead, which merges the writes and flushes
 * once.
 *
 * That also writes the data of other programs. So it is done only for many files, and not while it is slow.
 *
 * Other side: native/src/addon/file_sync.hh.
 */
import { fsync } from "node:fs";
import { constants } from "node:os";
import { getSystemErrorName, promisify } from "node:util";
import type { NativeAddon } from "./native-addon.ts";
import { currentAddon } from "./native-sources.ts";

/** Fewer files do not justify waiting for the data of other programs. */
export const MANY_FILES = 32;
/** About the time that a spinning disk takes to sync MANY_FILES files one by one. */
const SLOW_MS = 1000;
/** After a slow sync of the file system, files are synced one by one for this long. */
const PAUSE_MS = 60_000;

export const syncFile = promisify(fsync);

/** Returns a promise for each descriptor, which has to stay open until that is settled. */
export type SyncFiles = (descriptors: readonly number[]) => Promise<void>[];

export function createFileSync(
  findAddon: () => Pick<NativeAddon, "syncFiles"> | null = currentAddon,
  now = (): number => performance.now(),
): SyncFiles {
  let pausedUntil = Number.NEGATIVE_INFINITY;

  /** Syncs the whole file system. Returns false if it did not, so that each file must be synced. */
  const syncTogether = async (descriptors: readonly number[]): Promise<boolean> => {
    const begunAt = now();
    const addon = descriptors.length < MANY_FILES || begunAt < pausedUntil ? null : findAddon();
    if (addon === null) return false;

    const errno = await addon.syncFiles(Int32Array.from(descriptors));
    if (now() - begunAt > SLOW_MS) pausedUntil = now() + PAUSE_MS;
    if (errno === 0 || errno === constants.errno.ENOSYS) return errno === 0;

    // The system reports a failed write only once, so a second attempt could succeed without the data.
    const code = getSystemErrorName(-errno);
    throw Object.assign(new Error(code), { code });
  };

  return (descriptors) => {
    const together = syncTogether(descriptors);
    return descriptors.map(async (fd) => {
      if (!(await together)) await syncFile(fd);
    });
  };
}
