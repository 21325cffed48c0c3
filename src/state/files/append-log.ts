// SPDX-License-Identifier: Apache-2.0
/**
 * An append-only file, which is rewritten from time to time to make it smaller. The journals for
 * IXFR and for updates, and the Raft log, are such files. Each has its own format with checksums,
 * and determines itself how much of a file is valid.
 *
 * Invariants
 *   A1  A record is written directly after the last complete one. So the remains of a failed write
 *       are never between two records.
 *   A2  `size` changes only when a write has succeeded, so a failed write can be repeated.
 *   A3  A rewrite is atomic (write-file.ts).
 */
import { closeSync, fsyncSync, ftruncateSync, openSync, rmSync, writeSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import { beginFile, syncToDisk } from "./write-file.ts";

/** All methods block the thread, and throw errors of the file system. */
export interface AppendLog {
  /** The bytes of all complete records. */
  readonly size: number;
  /** The file must exist: `rewrite` creates it. */
  append(record: Uint8Array): void;
  rewrite(content: Uint8Array): void;
  remove(): void;
}

export interface AppendLogOptions {
  /** The number of valid bytes at the start of the file; 0 if there is no file. */
  readonly size: number;
  /** Every change is forced to disk before it returns. */
  readonly isDurable: boolean;
}

/**
 * Creates a log that holds no descriptor between writes, because a server may have a log for each
 * of many zones.
 */
export function createAppendLog(path: string, options: AppendLogOptions): AppendLog {
  const { isDurable } = options;
  let { size } = options;

  return {
    get size() {
      return size;
    },
    append(record) {
      const fd = openSync(path, "r+");
      try {
        ftruncateSync(fd, size);
        for (let written = 0; written < record.length; ) {
          written += writeSync(fd, record, written, record.length - written, size + written);
        }
        if (isDurable) fsyncSync(fd);
      } finally {
        closeSync(fd);
      }
      size += record.length;
    },
    rewrite(content) {
      const writer = beginFile(path);
      try {
        writer.write(content);
        if (isDurable) writer.commit();
        else writer.commitUnsynced();
      } finally {
        writer.discard();
      }
      size = content.length;
    },
    remove() {
      rmSync(path, { force: true });
      if (isDurable) syncToDisk(dirname(path));
      size = 0;
    },
  };
}

/** A durable log for a thread that must not wait for the disk. */
export interface AsyncAppendLog {
  readonly size: number;
  /**
   * Resolves when the record is on disk, with the milliseconds that the disk took to confirm it. One
   * call at a time. A failed write is cut off, or the next start would take its remains for damage.
   * That may fail too, so only the same record may follow (A1).
   */
  append(record: Uint8Array): Promise<number>;
  close(): Promise<void>;
}

/** Opens a file that has exactly `sizeAtStart` octets, and keeps it open. */
export async function openAsyncAppendLog(
  path: string,
  sizeAtStart: number,
): Promise<AsyncAppendLog> {
  const handle = await open(path, "r+");
  let size = sizeAtStart;

  const write = async (record: Uint8Array): Promise<number> => {
    for (let written = 0; written < record.length; ) {
      written += (await handle.write(record, written, record.length - written, size + written))
        .bytesWritten;
    }

    const syncStartMs = performance.now();
    await handle.datasync();
    size += record.length;
    return performance.now() - syncStartMs;
  };

  const cutBack = async (): Promise<void> => {
    await handle.truncate(size);
    await handle.datasync();
  };

  return {
    get size() {
      return size;
    },
    async append(record) {
      try {
        return await write(record);
      } catch (error) {
        await cutBack().catch(() => {});
        throw error;
      }
    },
    close: () => handle.close(),
  };
}
