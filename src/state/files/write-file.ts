// SPDX-License-Identifier: Apache-2.0
/**
 * Replaces files atomically. A reader finds the old file or the new one, never a part: the new one
 * is written under another name and then renamed.
 *
 * `writePieces` and `beginFile` block the thread, and survive a power failure once they return.
 * `replaceFile` is for large or frequent writes that the thread must not wait for.
 */
import {
  closeSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  openSync,
  renameSync,
  rmSync,
  type Stats,
  writeSync,
} from "node:fs";
import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { makeFolder } from "../../base/system/folder.ts";

/** The new version of a file while it is written. */
export interface FileWriter {
  /** Appends octets, or text that is ASCII, such as that of a master file. */
  write(piece: string | Uint8Array): void;
  /** Forces the content to disk, and returns the temporary name of the file. */
  finish(): string;
  /** Makes the content readable under the temporary name, which it returns. */
  flush(): string;
  /** For a caller that forces it to disk in the background, and calls nothing else meanwhile. */
  readonly descriptor: number;
  /** Sets the mode of the file, and its owner and group as far as the process is allowed to. */
  takeRights(of: Pick<Stats, "mode" | "uid" | "gid">): void;
  /** Forces it to disk, and replaces the old version. */
  commit(): void;
  /**
   * Replaces the old version without waiting for the disk. A power failure may bring the old one back,
   * and truncate the new one unless it was finished.
   */
  commitUnsynced(): void;
  /** Removes it, unless it was committed. Never throws. */
  discard(): void;
}

const BUFFER_SIZE = 256 * 1024;

/** Begins a new version of `file` under a temporary name. Throws errors of the file system. */
export function beginFile(file: string, mode = 0o600, temporaryName = `${file}.new`): FileWriter {
  makeFolder(dirname(file), 0o700);
  const temporary = findFreeName(temporaryName);
  const fd = openSync(temporary, "w", mode);
  inUse.add(temporary);

  // A buffer is used because flattening a growing string takes longer than writing it.
  let buffer = Buffer.alloc(0);
  let bufferedSize = 0;
  let isOpen = true;
  let isPending = true;

  const flush = (): void => {
    for (let from = 0; from < bufferedSize; )
      from += writeSync(fd, buffer, from, bufferedSize - from);
    bufferedSize = 0;
  };

  const close = (): void => {
    if (!isOpen) return;
    isOpen = false;
    closeSync(fd);
  };

  // Readers refuse a file that is open for writing, so it is closed before any may come.
  const finish = (): string => {
    if (!isOpen) return temporary;
    flush();
    fsyncSync(fd);
    close();
    return temporary;
  };

  const rename = (): void => {
    close();
    renameSync(temporary, file);
    isPending = false;
    inUse.delete(temporary);
  };

  return {
    write(piece) {
      if (typeof piece !== "string") {
        flush();
        for (let from = 0; from < piece.length; ) from += writeSync(fd, piece, from);
        return;
      }

      if (buffer.length === 0) buffer = Buffer.allocUnsafe(BUFFER_SIZE);
      for (let from = 0; from < piece.length; ) {
        if (bufferedSize === BUFFER_SIZE) flush();
        const part = from === 0 ? piece : piece.slice(from);
        const written = buffer.write(part, bufferedSize, BUFFER_SIZE - bufferedSize, "latin1");
        bufferedSize += written;
        from += written;
      }
    },
    finish,
    flush() {
      flush();
      return temporary;
    },
    descriptor: fd,
    takeRights: (rights) => setRights(fd, rights),
    commit() {
      finish();
      rename();
      syncToDisk(dirname(file));
    },
    commitUnsynced() {
      flush();
      rename();
    },
    discard() {
      if (!isPending) return;
      isPending = false;
      inUse.delete(temporary);
      try {
        close();
        rmSync(temporary, { force: true });
      } catch {
        // The next version overwrites what is left.
      }
    },
  };
}

function setRights(fd: number, { mode, uid, gid }: Pick<Stats, "mode" | "uid" | "gid">): void {
  fchmodSync(fd, mode & 0o777);
  try {
    // The group first: an ordinary user may set it, but not the owner.
    fchownSync(fd, -1, gid);
    fchownSync(fd, uid, -1);
  } catch {
    // The file belongs to the server's user then.
  }
}

/** The temporary files that this thread is writing. */
const inUse = new Set<string>();

/**
 * Returns `name`, with a number appended if it is in use. A cancelled transfer may still be writing
 * when the next one begins.
 */
function findFreeName(name: string): string {
  for (let i = 1; ; i += 1) {
    const candidate = i === 1 ? name : `${name}${i}`;
    if (!inUse.has(candidate)) return candidate;
  }
}

/** Replaces a file with these pieces. Throws errors of the file system. */
export function writePieces(
  file: string,
  pieces: Iterable<string | Uint8Array>,
  mode?: number,
): void {
  const writer = beginFile(file, mode);
  try {
    for (const piece of pieces) writer.write(piece);
    writer.commit();
  } finally {
    writer.discard();
  }
}

/** Of a file or a folder. */
export function syncToDisk(path: string): void {
  const fd = openSync(path, "r");
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/**
 * Replaces a file without blocking the thread: `write` fills the new version, and forces it to disk
 * if it must. Only one call at a time for a file. If it rejects, the old file is unchanged.
 */
export async function replaceFile<T>(
  file: string,
  mode: number,
  write: (handle: FileHandle) => Promise<T>,
): Promise<T> {
  // A fixed name, so that the leftovers of power cuts do not pile up.
  const temporary = `${file}.tmp`;
  try {
    const handle = await open(temporary, "w", mode);
    const result = await write(handle).finally(() => handle.close());
    await rename(temporary, file);
    return result;
  } catch (error) {
    // On a full disk, the partial file would keep the disk full.
    await rm(temporary, { force: true });
    throw error;
  }
}

/**
 * Like `replaceFile`, for a file that only its owner may read, and whose content is forced to disk.
 */
export function writeSynced(file: string, content: string | Uint8Array): Promise<void> {
  return replaceFile(file, 0o600, async (handle) => {
    await handle.writeFile(content);
    await handle.sync();
  });
}

export async function syncToDiskAsync(path: string): Promise<void> {
  const handle = await open(path, "r");
  await handle.sync().finally(() => handle.close());
}
