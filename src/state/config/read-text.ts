// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the text of a configuration.
 *
 * Apart from load.ts, because a start with an unchanged configuration parses nothing, and importing
 * the parsers would take longer than all the rest of it.
 */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";

/** Octets that the parser takes: 65,535 endpoints take about 5 MiB, and are read in some seconds. */
export const PARSED_SIZE_MAX = 8 * 1024 * 1024;
/** Octets of a configuration with its long lists of steered names. */
export const CONFIG_SIZE_MAX = 64 * 1024 * 1024;
/** Room for a later version that is a few rows longer. */
const GROWTH_SIZE = 16 * 1024;

/**
 * All octets, or one more than are allowed: a device may never end, and says nothing of its size.
 * `spare`: an earlier result that is needed no more, and whose memory may be used.
 */
export function readConfig(path: string, spare?: Uint8Array): Uint8Array {
  const fd = openSync(path, "r");
  try {
    const { size } = fstatSync(fd);
    const isSpare = spare !== undefined && spare.buffer.byteLength > size;
    let octets = isSpare
      ? new Uint8Array(spare.buffer)
      : new Uint8Array(Math.min(size + GROWTH_SIZE, CONFIG_SIZE_MAX) + 1);
    let at = 0;
    for (;;) {
      const got = readSync(fd, octets, at, octets.length - at, null);
      at += got;
      if (got === 0 || at > CONFIG_SIZE_MAX) return octets.subarray(0, at);
      if (at < octets.length) continue;
      const larger = new Uint8Array(Math.min(CONFIG_SIZE_MAX + 1, octets.length * 2 + 4096));
      larger.set(octets);
      octets = larger;
    }
  } finally {
    closeSync(fd);
  }
}
