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
 * Why not in a thread of its own: only the publishing thread can hold the space, and a slice takes
 * half a millisecond of its time.
 */
import { createHash } from "node:crypto";
import type { BigIntStats } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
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
import { replaceFile } from "../../../state/files/write-file.ts";
import { isHeld, type Publisher, planRuns, releaseHold, takeHold } from "../publisher.ts";
import { partsOf } from "./saved.ts";

/** Octets that are copied, hashed and written at once: half a millisecond of the thread. */
const SLICE_SIZE = 512 * 1024;
/**
 * How long a disk may keep space from being reused. Milliseconds. Beyond it the save fails: a disk
 * that hangs must not fill the table.
 */
const HOLD_MS_MAX = 20_000;
/** Added for each slice: it waits for a turn of the thread, which is long beside a start with many zones. */
const SLICE_MS_MAX = 100;

export interface SavedTable {
  readonly octets: number;
  readonly outline: ImageOutline;
  /** That of its header. */
  readonly digest: Uint8Array;
  readonly stats: BigIntStats;
}

/**
 * Writes the table in force to `file` by way of a temporary one. Gives null without a
 * table. `savedAtSecs`: UNIX time in seconds. Only one save of a file at a time. Rejects with the
 * system's error if the disk refuses; the old file is there then as it was.
 */
export async function saveTable(
  file: string,
  publisher: Publisher,
  savedAtSecs: number,
): Promise<SavedTable | null> {
  const outline = outlineImage(publisher.image, planRuns(publisher));
  if (outline === null) return null;
  const hold = takeHold(publisher);
  const release = (): void => releaseHold(publisher, hold);
  const slices = Math.floor(imageSize(outline) / SLICE_SIZE);
  const timer = setTimeout(release, HOLD_MS_MAX + slices * SLICE_MS_MAX);
  const mayRead = (): boolean => isHeld(publisher, hold);
  const { table, rows } = partsOf(publisher.memory, outline);
  try {
    const saved = await replaceFile(file, 0o640, async (handle) => {
      const digests = [
        await copyOut(handle, table, HEAD, mayRead),
        await copyOut(handle, rows, HEAD + table.length, mayRead),
      ] as const;
      release();
      const header = buildImageHeader(outline, savedAtSecs, ...digests, sha256);
      await writeAll(handle, header, 0);
      await handle.sync();
      const stats = await handle.stat({ bigint: true });
      return { octets: imageSize(outline), outline, digest: header.slice(-DIGEST_SIZE), stats };
    });
    await syncFolder(dirname(file));
    return saved;
  } finally {
    clearTimeout(timer);
    release();
  }
}

const HEAD = IMAGE_HEADER_SIZE;

/** Writes `octets` at `position` slice by slice; gives the SHA-256 of what was written. */
async function copyOut(
  handle: FileHandle,
  octets: Uint8Array,
  position: number,
  mayRead: () => boolean,
): Promise<Uint8Array> {
  const hash = createHash("sha256");
  const size = Math.min(SLICE_SIZE, octets.length);
  // Two, so that one is filled while the other is written.
  let slice = new Uint8Array(size);
  let other = new Uint8Array(size);
  let writing: Promise<void> = Promise.resolve();
  for (let at = 0; at < octets.length; at += SLICE_SIZE) {
    if (!mayRead()) break;
    const part = slice.subarray(0, Math.min(SLICE_SIZE, octets.length - at));
    part.set(octets.subarray(at, at + part.length));
    hash.update(part);
    await writing;
    writing = writeAll(handle, part, position + at);
    // Its failure is met at the next await, which may come later than the failure itself.
    writing.catch(() => {});
    [slice, other] = [other, slice];
  }
  await writing;
  if (!mayRead()) throw new Error(`saving took longer than ${HOLD_MS_MAX} ms`);
  return hash.digest();
}

async function writeAll(handle: FileHandle, octets: Uint8Array, position: number): Promise<void> {
  for (let at = 0; at < octets.length; ) {
    at += (await handle.write(octets, at, octets.length - at, position + at)).bytesWritten;
  }
}

async function syncFolder(folder: string): Promise<void> {
  const handle = await open(folder, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
