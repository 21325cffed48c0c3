// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the whole table to the disk in the background.
 *
 * The file is replaced by rename: after a power failure there is the old file or the new one. It is
 * only a cache, so a damaged file costs a slower start and a warning, never more.
 *
 * The table is written in slices, and the thread does its other work in between: a table of 65 MB
 * takes a tenth of a second, and an edit must not wait for it. Each slice is copied first, so that
 * the digest and the file have the same octets. Memory that the root does not reach may change at
 * any time, and a change between hashing and writing would make the digest wrong.
 *
 * It does not run in its own thread, because only the publishing thread can pin the table's memory
 * (`takeHold`), and a slice takes only half a millisecond.
 */
import { createHash } from "node:crypto";
import type { BigIntStats } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { dirname } from "node:path";
import { sha256 } from "../../../base/system/digest.ts";
import { DIGEST_SIZE } from "../../../serving/table/digest.ts";
import {
  buildImageHeader,
  IMAGE_HEADER_SIZE,
  type ImageOutline,
  imageSize,
  outlineImage,
} from "../../../serving/table/image.ts";
import { replaceFile, syncToDiskAsync } from "../../../state/files/write-file.ts";
import { isHeld, listRunsInUse, type Publisher, releaseHold, takeHold } from "../publisher.ts";
import { viewImageParts } from "./saved.ts";

/** Octets that are copied, hashed and written at once: half a millisecond of the thread. */
const SLICE_SIZE = 512 * 1024;
/**
 * The longest time that a save may pin table memory. After that the save fails, so that a hanging
 * disk cannot fill the table.
 */
const HOLD_MS_MAX = 20_000;
/**
 * Extra time for each slice. A slice waits for a turn of the event loop, which is slow during a
 * start with many zones.
 */
const SLICE_MS_MAX = 100;

export interface SavedTable {
  readonly octets: number;
  /** The root of the saved table, and the sizes of its parts. */
  readonly outline: ImageOutline;
  /** The digest at the end of the file's header. */
  readonly digest: Uint8Array;
  readonly stats: BigIntStats;
}

/**
 * Writes the table in force to `file` through a temporary file, or returns null if there is no
 * table. `savedAtSecs` is Unix time. Only one save of a file may run at a time. If the disk fails,
 * it rejects with the system's error and the old file is unchanged.
 */
export async function saveTable(
  file: string,
  publisher: Publisher,
  savedAtSecs: number,
): Promise<SavedTable | null> {
  const outline = outlineImage(publisher.image, listRunsInUse(publisher));
  if (outline === null) return null;

  // The hold keeps the table's memory from being reused while it is read. The timer releases it if
  // the save takes too long, and `writeSlices` then fails.
  const hold = takeHold(publisher);
  const release = (): void => releaseHold(publisher, hold);
  const slices = Math.floor(imageSize(outline) / SLICE_SIZE);
  const timer = setTimeout(release, HOLD_MS_MAX + slices * SLICE_MS_MAX);
  const mayRead = (): boolean => isHeld(publisher, hold);

  const { table, rows } = viewImageParts(publisher.memory, outline);
  try {
    const saved = await replaceFile(file, 0o600, async (handle) => {
      const digests = [
        await writeSlices(handle, table, TABLE_OFFSET, mayRead),
        await writeSlices(handle, rows, TABLE_OFFSET + table.length, mayRead),
      ] as const;
      release();

      // The header comes first in the file, but is written last, because it needs both digests.
      const header = buildImageHeader(outline, savedAtSecs, ...digests, sha256);
      await writeAll(handle, header, 0);
      await handle.sync();
      const stats = await handle.stat({ bigint: true });
      return { octets: imageSize(outline), outline, digest: header.slice(-DIGEST_SIZE), stats };
    });
    await syncToDiskAsync(dirname(file));
    return saved;
  } finally {
    clearTimeout(timer);
    release();
  }
}

const TABLE_OFFSET = IMAGE_HEADER_SIZE;

/**
 * Writes `octets` at `position` slice by slice, and returns the SHA-256 of what was written. Throws
 * once `mayRead` is false, because the memory may then have been reused.
 */
async function writeSlices(
  handle: FileHandle,
  octets: Uint8Array,
  position: number,
  mayRead: () => boolean,
): Promise<Uint8Array> {
  const hash = createHash("sha256");
  const size = Math.min(SLICE_SIZE, octets.length);
  // One buffer is filled while the other is written.
  let slice = new Uint8Array(size);
  let otherSlice = new Uint8Array(size);
  let writing: Promise<void> = Promise.resolve();

  for (let offset = 0; offset < octets.length; offset += SLICE_SIZE) {
    if (!mayRead()) break;
    const part = slice.subarray(0, Math.min(SLICE_SIZE, octets.length - offset));
    part.set(octets.subarray(offset, offset + part.length));
    hash.update(part);
    await writing;
    writing = writeAll(handle, part, position + offset);
    // The next await handles a failure. Until then it must not count as an unhandled rejection.
    writing.catch(() => {});
    [slice, otherSlice] = [otherSlice, slice];
  }

  await writing;
  if (!mayRead()) throw new Error(`saving took longer than ${HOLD_MS_MAX} ms`);
  return hash.digest();
}

async function writeAll(handle: FileHandle, octets: Uint8Array, position: number): Promise<void> {
  for (let offset = 0; offset < octets.length; ) {
    offset += (await handle.write(octets, offset, octets.length - offset, position + offset))
      .bytesWritten;
  }
}
