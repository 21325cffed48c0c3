// SPDX-License-Identifier: Apache-2.0
/**
 * Bounds the log of a server that `init` or `join` has started in the background.
 *
 * The file is the stderr of all threads, and of the next program after an upgrade. Node.js cannot put
 * another file in its place, so it is copied and emptied instead of renamed.
 */
import {
  closeSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";

/** In the state folder. */
export const LOG_NAME = "azimuth.log";
/** Some 50,000 lines. */
export const LOG_OCTETS_MAX = 10 * 1024 * 1024;

const STDERR = 2;
const CHECK_MS = 5000;
/** The unit of `blocks` in stat(2). */
const BLOCK_OCTETS = 512;

/**
 * Rotates the log whenever it is full. Does nothing if stderr is any other file, which the operator
 * must rotate.
 */
export function boundLogFile(stateFolder: string): void {
  const file = join(stateFolder, LOG_NAME);
  if (!isStderr(file)) return;

  rotateIfFull(file);
  setInterval(rotateIfFull, CHECK_MS, file).unref();
}

function isStderr(file: string): boolean {
  try {
    const [named, open] = [statSync(file), fstatSync(STDERR)];
    return named.dev === open.dev && named.ino === open.ino;
  } catch {
    return false;
  }
}

function rotateIfFull(file: string): void {
  try {
    // A file that a shell has opened with `>` gets its size back at the next write, as a hole.
    const { size, blocks } = fstatSync(STDERR);
    if (Math.min(size, blocks * BLOCK_OCTETS) <= LOG_OCTETS_MAX) return;

    const lines = readLastLines(file, size);
    ftruncateSync(STDERR);
    writeFileSync(`${file}.1`, lines, { mode: 0o600 });
  } catch {
    // The disk is full or read-only, which the server reports elsewhere.
  }
}

/**
 * Returns the last LOG_OCTETS_MAX of whole lines, or nothing if the file cannot be read: it must be
 * truncated even then.
 */
function readLastLines(file: string, size: number): Uint8Array {
  let descriptor = STDERR;
  try {
    descriptor = openSync(file, "r");
  } catch {
    // Root may have created the file for a server of another user. Read from stderr itself then.
  }

  try {
    // With room for the lines that other threads write meanwhile.
    const octets = Buffer.allocUnsafe(2 * LOG_OCTETS_MAX);
    const count = readSync(descriptor, octets, { position: size - LOG_OCTETS_MAX });
    const tail = octets.subarray(0, count);
    return tail.subarray(tail.indexOf("\n") + 1);
  } catch {
    return new Uint8Array();
  } finally {
    if (descriptor !== STDERR) closeSync(descriptor);
  }
}
