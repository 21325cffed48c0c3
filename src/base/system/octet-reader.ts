// SPDX-License-Identifier: Apache-2.0
/**
 * Sequential readers with look-ahead, for formats whose files may be larger than memory. One reads
 * a file piece by piece, and one an array in memory.
 */
import { readSync } from "node:fs";

export interface OctetReader {
  /**
   * Returns the next octets without consuming them, or fewer at the end. They are valid until the
   * next call.
   */
  peek(size: number): Uint8Array;
  /** Like `peek`, but consumes them. */
  take(size: number): Uint8Array;
}

/** The most octets of one `peek` or `take`. No packet, frame or line is longer. */
export const PIECE_SIZE_MAX = 1024 * 1024;

export function readerOfOctets(octets: Uint8Array): OctetReader {
  let offset = 0;
  return {
    peek: (size) => octets.subarray(offset, offset + size),
    take(size) {
      offset += size;
      return octets.subarray(offset - size, offset);
    },
  };
}

/** Reads from an open file. `onRead` gets the total number of octets read so far. */
export function readerOfFile(fd: number, onRead: (size: number) => void): OctetReader {
  const buffer = new Uint8Array(4 * PIECE_SIZE_MAX);
  // The unconsumed octets are buffer[start, end).
  let [start, end, total] = [0, 0, 0];

  const peek = (size: number): Uint8Array => {
    if (end - start < size) {
      buffer.copyWithin(0, start, end);
      [start, end] = [0, end - start];
      for (let readSize = 1; readSize > 0 && end < size; end += readSize, total += readSize) {
        readSize = readSync(fd, buffer, end, buffer.length - end, null);
      }
      onRead(total);
    }
    return buffer.subarray(start, Math.min(start + size, end));
  };

  return {
    peek,
    take(size) {
      const piece = peek(size);
      start += piece.length;
      return piece;
    },
  };
}
