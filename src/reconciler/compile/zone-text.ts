// SPDX-License-Identifier: Apache-2.0
/**
 * Handles the raw text of a large zone file, before it is scanned. The text is read into memory
 * that the caller supplies, which may be reused or shared with another thread.
 */

import { closeSync, fstatSync, readSync } from "node:fs";
import { requireRoom } from "../../base/system/budget/room.ts";
import { openRegular } from "../../base/system/file.ts";
import { requireWhole } from "../../base/system/writers.ts";
import { decodeMasterFile, findZoneFileRefusal } from "../../dns/zone/encoding.ts";

/** Octets beyond which an edit would keep the control thread busy for too long. */
export const SOURCE_SIZE_MAX = 128 * 1024 * 1024;

export const LINE_FEED = 0x0a;

/** The most octets for one read call. The system returns no more than 2 GiB at once. */
const READ_SIZE_MAX = 64 * 1024 * 1024;

/** Extra room in a new buffer, so that it can be reused when the text has grown by some lines. */
const SLACK_SIZE = 64 * 1024;

/**
 * Reads a file, into `memory` if it fits, and otherwise into a new buffer. Returns null if the file
 * cannot be read, is being written, is not plain text (zone/encoding.ts), or needs a new buffer of
 * more than SOURCE_SIZE_MAX.
 */
export function readInto(memory: Uint8Array, file: string): Uint8Array | null {
  let fd: number;
  try {
    fd = openRegular(file);
  } catch {
    return null;
  }

  try {
    const opened = fstatSync(fd, { bigint: true });
    const size = Number(opened.size);
    // `memory` must have an octet to spare, so that a growing file is noticed.
    const fitsMemory = memory.length > size;
    if (!fitsMemory && size > SOURCE_SIZE_MAX) return null;
    if (!fitsMemory) requireRoom(size);

    const buffer = fitsMemory ? memory : new Uint8Array(size + SLACK_SIZE);
    const octets = readToEnd(fd, buffer);
    if (octets === null) return null;

    requireWhole(fd, opened);
    const isPlainText = decodeMasterFile(octets) === octets;
    return isPlainText ? octets : null;
  } catch {
    return null;
  } finally {
    closeSync(fd);
  }
}

function readToEnd(fd: number, buffer: Uint8Array): Uint8Array | null {
  let offset = 0;
  while (offset < buffer.length) {
    const sizeMax = Math.min(buffer.length - offset, READ_SIZE_MAX);
    const size = readSync(fd, buffer, offset, sizeMax, null);
    if (size === 0) return buffer.subarray(0, offset);

    // A large file that is not text is given up early. The normal reader then reports the error.
    const isLarge = size === READ_SIZE_MAX;
    if (isLarge && findZoneFileRefusal(buffer.subarray(offset, offset + size), offset) !== null)
      return null;
    offset += size;
  }
  // The file has grown during the read, so its writer has not finished.
  return null;
}
