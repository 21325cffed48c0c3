// SPDX-License-Identifier: Apache-2.0
/**
 * Replaces a file without blocking the thread. Short files are written synchronously, by
 * zone-file.ts.
 */
import { type FileHandle, open, rename, rm } from "node:fs/promises";

/**
 * Has `write` fill a new version, and puts it in the place of the old one. Only one at a time of a file.
 * Rejects with what `write` or the system says; the old file is there then as it was.
 */
export async function replaceFile<T>(
  file: string,
  mode: number,
  write: (handle: FileHandle) => Promise<T>,
): Promise<T> {
  // One name for all: what a power cut leaves behind is written over and does not pile up.
  const temporary = `${file}.tmp`;
  try {
    const handle = await open(temporary, "w", mode);
    const result = await write(handle).finally(() => handle.close());
    await rename(temporary, file);
    return result;
  } catch (error) {
    // On a full disk the half that was written would keep it full.
    await rm(temporary, { force: true });
    throw error;
  }
}
