// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the build time of a MaxMind DB (MMDB) file from its metadata, without loading the whole
 * file.
 */
import { closeSync, fstatSync, readSync } from "node:fs";
import { openRegular } from "../../base/system/file.ts";
import { findMetadataMarker } from "./guard.ts";

/** Metadata begin in the last 128 KiB (MaxMind DB format 2.0, "Database Metadata"). */
const TAIL_SIZE = 128 * 1024;
const KEY = Buffer.from("\x4bbuild_epoch", "latin1");

/**
 * Returns when a database was built, in milliseconds of UNIX time, or null if that cannot be read.
 * In the metadata, the key is followed by a control octet (type 0, "extended", and the length), the
 * extended type (9 − 7 = 2, uint64), and the number.
 */
export function readDatabaseBuildTime(file: string): number | null {
  let fd = -1;
  try {
    fd = openRegular(file);
    const { size } = fstatSync(fd);
    const tail = Buffer.alloc(Math.min(size, TAIL_SIZE));
    const readSize = readSync(fd, tail, 0, tail.length, size - tail.length);

    const metadata = tail.subarray(Math.max(0, findMetadataMarker(tail)), readSize);
    const valueOffset = metadata.indexOf(KEY) + KEY.length;
    const length = metadata[valueOffset]!;
    if (valueOffset < KEY.length || length < 1 || length > 6 || metadata[valueOffset + 1] !== 2)
      return null;
    return metadata.readUIntBE(valueOffset + 2, length) * 1000;
  } catch {
    return null;
  } finally {
    if (fd >= 0) closeSync(fd);
  }
}
