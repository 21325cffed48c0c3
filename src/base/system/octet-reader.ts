// SPDX-License-Identifier: Apache-2.0
/** Reads a file from its start, piece by piece, for formats whose files may be larger than memory. */
import { readSync } from "node:fs";

export interface OctetReader {
  /** The next octets, fewer at the end. They are valid until the next call. */
  peek(size: number): Uint8Array;
  take(size: number): Uint8Array;
}

/** No packet, frame or line is longer. Octets. */
export const PIECE_SIZE_MAX = 1024 * 1024;

export function readerOfOctets(octets: Uint8Array): OctetReader {
  let at = 0;
  return {
    peek: (size) => octets.subarray(at, at + size),
    take(size) {
      at += size;
      return octets.subarray(at - size, at);
    },
  };
}

/** `size` is at most PIECE_SIZE_MAX. `onRead` gets the number of octets so far. */
export function readerOfFile(fd: number, onRead: (size: number) => void): OctetReader {
  const buffer = new Uint8Array(4 * PIECE_SIZE_MAX);
  let [at, end, total] = [0, 0, 0];
  const peek = (size: number): Uint8Array => {
    if (end - at < size) {
      buffer.copyWithin(0, at, end);
      [at, end] = [0, end - at];
      for (let got = 1; got > 0 && end < size; end += got, total += got) {
        got = readSync(fd, buffer, end, buffer.length - end, null);
      }
      onRead(total);
    }
    return buffer.subarray(at, Math.min(at + size, end));
  };
  return {
    peek,
    take(size) {
      const piece = peek(size);
      at += piece.length;
      return piece;
    },
  };
}
