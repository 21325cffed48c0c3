// SPDX-License-Identifier: Apache-2.0
/**
 * Reads an operator's file as a whole: zones, includes, databases.
 *
 * Why not `readFileSync`: a path may lead to a pipe without a writer, or to a device that never
 * ends, and either would block the thread for good. So a file is opened without blocking, its type
 * is checked, and it is read up to a size limit. One that is still being written counts as unreadable.
 */

import {
  type BigIntStats,
  closeSync,
  constants,
  fstatSync,
  openSync,
  readSync,
  statSync,
} from "node:fs";
import { reasonOf } from "../common/reason.ts";
import { requireRoom } from "./budget/room.ts";
import { locateCredential } from "./credentials.ts";
import { requireWhole } from "./writers.ts";

/**
 * The most octets of one file, and of a zone with all its includes. More than 2 GiB of text cannot
 * fit into a table, whose memory is smaller (TABLE_SIZE_MAX).
 */
export const FILE_SIZE_MAX = 0x7fff_ffff;
/** The most octets of one read call. */
const CHUNK_SIZE = 64 * 1024 * 1024;

export interface ReadFailure {
  /** The reason, worded for the operator. */
  readonly reason: string;
  /** The code of the system, such as ENOENT, if a system call has failed. */
  readonly code?: string | undefined;
}

const describeFailure = (error: unknown): ReadFailure => ({
  reason: reasonOf(error),
  code: (error as NodeJS.ErrnoException).code,
});

export function readRegular(...request: Parameters<typeof tryReadRegular>): Uint8Array | string {
  const read = tryReadRegular(...request);
  return "reason" in read ? read.reason : read;
}

export interface ReadOptions {
  /** Gets each part of a large file and its offset, and can end the reading by returning a reason. */
  readonly refuse?: (part: Uint8Array, at: number) => string | null;
  /** Gets the file's status before it is read. */
  readonly onOpen?: ((stats: BigIntStats) => void) | undefined;
  /** A server writes the file itself, and may keep it open. */
  readonly isOwn?: boolean | undefined;
}

/** Reads a regular file, or returns why it cannot. */
export function tryReadRegular(
  file: string,
  sizeMax: number = FILE_SIZE_MAX,
  { refuse = () => null, onOpen, isOwn }: ReadOptions = {},
): Uint8Array | ReadFailure {
  let fd: number;
  let opened!: BigIntStats;
  try {
    fd = openRegular(file, (stats) => {
      opened = stats;
      onOpen?.(stats);
    });
  } catch (error) {
    return describeFailure(error);
  }

  const size = Number(opened.size);
  try {
    if (size > sizeMax) return { reason: `it has ${size} bytes, but the maximum is ${sizeMax}` };
    requireRoom(size);

    // The buffer has one octet more than the file, which shows whether the file has grown
    // meanwhile.
    let octets = new Uint8Array(size + 1);
    let offset = 0;
    for (;;) {
      const room = Math.min(CHUNK_SIZE, octets.length - offset);
      const readSize = readSync(fd, octets, offset, room, null);
      if (readSize === 0) break;

      // `refuse` is skipped if one call has read the whole file.
      const refusal =
        readSize < size ? refuse(octets.subarray(offset, offset + readSize), offset) : null;
      if (refusal !== null) return { reason: refusal };

      offset += readSize;
      if (offset > sizeMax) return { reason: `it has more than ${sizeMax} bytes` };
      // A short read at the expected size is the end of the file, which saves another call.
      if (offset === size && readSize < room) break;
      if (offset < octets.length) continue;

      // The file has grown, or has reported no size.
      const larger = new Uint8Array(Math.min(sizeMax + 1, offset * 2 + 4096));
      larger.set(octets);
      octets = larger;
    }

    if (!isOwn) requireWhole(fd, opened);
    return octets.subarray(0, offset);
  } catch (error) {
    return describeFailure(error);
  } finally {
    closeSync(fd);
  }
}

/** Opens a regular file for reading, without ever blocking. Throws for any other kind of file. */
export function openRegular(file: string, onOpen: (stats: BigIntStats) => void = () => {}): number {
  const fd = openSync(locateCredential(file), constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const stats = fstatSync(fd, { bigint: true });
    if (stats.isFile()) {
      onOpen(stats);
      return fd;
    }
    throw new Error(stats.isDirectory() ? "a folder, not a file" : "a pipe or device, not a file");
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

/** Zero if the file cannot be examined; reading it reports the reason. */
export function sizeOf(file: string): number {
  try {
    return statSync(file).size;
  } catch {
    return 0;
  }
}

/** Returns the first octets of a file. Those that cannot be read are zero. */
export function readFileStart(path: string, size: number): Buffer {
  const start = Buffer.alloc(size);
  try {
    const fd = openRegular(path, () => {});
    try {
      readSync(fd, start);
    } finally {
      closeSync(fd);
    }
  } catch {
    // The reader of the whole file reports the error.
  }
  return start;
}
