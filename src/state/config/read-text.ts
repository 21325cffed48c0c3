// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the bytes of a configuration file, up to a size limit.
 *
 * This is separate from load.ts, because a start with an unchanged configuration parses nothing,
 * and importing the parsers would take longer than the rest of that start.
 */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { requireWhole } from "../../base/system/writers.ts";

/**
 * The most bytes that the parser accepts. 65,535 endpoints take about 5 MiB, and are parsed in a
 * few seconds.
 */
export const PARSED_SIZE_MAX = 8 * 1024 * 1024;
/** The most bytes of a file, including its long lists of steered names, which bypass the parser. */
export const CONFIG_SIZE_MAX = 64 * 1024 * 1024;
/** Spare room in the buffer, so that it can be reused for a version that is a few rows longer. */
const GROWTH_SIZE = 16 * 1024;

/**
 * Returns the whole file, or more than CONFIG_SIZE_MAX bytes of one that is too large. The reported
 * size is only a hint: a device has none, and may never end. `spare` is an earlier result that is
 * no longer needed, and whose memory may be reused. Throws while the file is being written, unless
 * `acceptsUnfinished` is set.
 */
export function readConfig(
  path: string,
  {
    spare,
    acceptsUnfinished,
  }: { readonly spare?: Uint8Array | undefined; readonly acceptsUnfinished?: true } = {},
): Uint8Array {
  const fd = openSync(path, "r");
  try {
    const opened = fstatSync(fd, { bigint: true });
    const size = Number(opened.size);
    const canReuseSpare = spare !== undefined && spare.buffer.byteLength > size;
    let octets = canReuseSpare
      ? new Uint8Array(spare.buffer)
      : new Uint8Array(Math.min(size + GROWTH_SIZE, CONFIG_SIZE_MAX) + 1);

    let filled = 0;
    for (;;) {
      const bytesRead = readSync(fd, octets, filled, octets.length - filled, null);
      filled += bytesRead;
      if (bytesRead === 0 || filled > CONFIG_SIZE_MAX) break;
      if (filled < octets.length) continue;

      const larger = new Uint8Array(Math.min(CONFIG_SIZE_MAX + 1, octets.length * 2 + 4096));
      larger.set(octets);
      octets = larger;
    }

    if (opened.isFile() && !acceptsUnfinished) requireWhole(fd, opened);
    return octets.subarray(0, filled);
  } finally {
    closeSync(fd);
  }
}
