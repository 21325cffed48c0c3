// SPDX-License-Identifier: Apache-2.0
/** The age of a database, without reading all of it. */
import { closeSync, fstatSync, readSync } from "node:fs";
import { openRegular } from "../../base/system/file.ts";
import { metadataStart } from "./guard.ts";

/** Metadata begin in the last 128 KiB (MaxMind DB format 2.0, "Database Metadata"). */
const TAIL_SIZE = 128 * 1024;
const KEY = Buffer.from("\x4bbuild_epoch", "latin1");

/**
 * When a database was built, in milliseconds of UNIX time; null if it does not say so. Reads the end of the
 * file alone: the key, then a control octet of type 0 with the length, then the type (9 − 7), the number.
 */
export function buildTime(file: string): number | null {
  let fd = -1;
  try {
    fd = openRegular(file);
    const { size } = fstatSync(fd);
    const tail = Buffer.alloc(Math.min(size, TAIL_SIZE));
    const got = readSync(fd, tail, 0, tail.length, size - tail.length);
    const metadata = tail.subarray(Math.max(0, metadataStart(tail)), got);
    const at = metadata.indexOf(KEY) + KEY.length;
    const length = metadata[at]!;
    if (at < KEY.length || length < 1 || length > 6 || metadata[at + 1] !== 2) return null;
    return metadata.readUIntBE(at + 2, length) * 1000;
  } catch {
    return null;
  } finally {
    if (fd >= 0) closeSync(fd);
  }
}
