// SPDX-License-Identifier: Apache-2.0
/**
 * Reads an operator's file as a whole: zones, includes, databases.
 *
 * Why not `readFileSync`: a path may lead to a pipe without a writer, or to a device that never
 * ends, and either would block the thread for good. So a file is opened without blocking, its type
 * is checked, and it is read up to a size limit.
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

/**
 * Octets of one file at most, and of a zone with all that it includes: beyond 2 GiB no text can
 * become a table, whose memory has less (TABLE_SIZE_MAX).
 */
export const FILE_SIZE_MAX = 0x7fff_ffff;
/** One read call, octets. */
const CHUNK_SIZE = 64 * 1024 * 1024;

/** Why a file was not read. */
export interface ReadFailure {
  /** In words for people. */
  readonly reason: string;
  /** That of the system, such as ENOENT, if it was the system that refused. */
  readonly code?: string | undefined;
}

const describeFailure = (error: unknown): ReadFailure => ({
  reason: reasonOf(error),
  code: (error as NodeJS.ErrnoException).code,
});

/** As `tryReadRegular`, for a caller that only reports a failure. */
export function readRegular(...request: Parameters<typeof tryReadRegular>): Uint8Array | string {
  const read = tryReadRegular(...request);
  return "reason" in read ? read.reason : read;
}

/**
 * The octets of a regular file, or why there are none. `refuse` sees each part
 * of a large file, and where it stands, before the rest is read, and may say why that is not worth
 * it. `onOpen` gets what the file was before it was read.
 */
export function tryReadRegular(
  file: string,
  sizeMax: number = FILE_SIZE_MAX,
  refuse: (part: Uint8Array, at: number) => string | null = () => null,
  onOpen: (found: BigIntStats) => void = () => {},
): Uint8Array | ReadFailure {
  let fd: number;
  let size = 0;
  try {
    fd = openRegular(file, (found) => {
      size = Number(found.size);
      onOpen(found);
    });
  } catch (error) {
    return describeFailure(error);
  }
  try {
    if (size > sizeMax) return { reason: `it has ${size} bytes, but the maximum is ${sizeMax}` };
    requireRoom(size);
    // One octet more than it had shows whether it has grown meanwhile.
    let octets = new Uint8Array(size + 1);
    let at = 0;
    for (;;) {
      const room = Math.min(CHUNK_SIZE, octets.length - at);
      const got = readSync(fd, octets, at, room, null);
      if (got === 0) return octets.subarray(0, at);
      const refusal = got < size ? refuse(octets.subarray(at, at + got), at) : null;
      if (refusal !== null) return { reason: refusal };
      at += got;
      if (at > sizeMax) return { reason: `it has more than ${sizeMax} bytes` };
      // A file with a size gives less than was asked for only at its end.
      if (at === size && got < room) return octets.subarray(0, at);
      if (at < octets.length) continue;
      const larger = new Uint8Array(Math.min(sizeMax + 1, at * 2 + 4096));
      larger.set(octets);
      octets = larger;
    }
  } catch (error) {
    return describeFailure(error);
  } finally {
    closeSync(fd);
  }
}

/** Opens a regular file for reading and never waits. Throws for everything else. */
export function openRegular(file: string, onOpen: (found: BigIntStats) => void = () => {}): number {
  const fd = openSync(locateCredential(file), constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const found = fstatSync(fd, { bigint: true });
    if (found.isFile()) {
      onOpen(found);
      return fd;
    }
    throw new Error(found.isDirectory() ? "a folder, not a file" : "a pipe or device, not a file");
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

/** The first octets of a file. Those that cannot be read are zero. */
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
