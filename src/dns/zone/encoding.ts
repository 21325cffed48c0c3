// SPDX-License-Identifier: Apache-2.0
/**
 * Checks whether a file can be a zone file (master file) at all. A file in another format would
 * otherwise give an error for each of its lines, none of which names the cause.
 *
 * Zone data is octets (RFC 1035 §5.1), so a file is not decoded. Only UTF-16 is converted to UTF-8.
 */
import { decodeVerbatim, ENCODING_HELP, isUtf16 } from "../../base/common/text.ts";

/** The magic numbers of binary formats, each with a message on how to convert it. */
const BINARY_FORMATS: readonly (readonly [start: readonly number[], text: string])[] = [
  [
    // dns_masterformat_raw; a version and the time of the dump follow.
    [0, 0, 0, 2, 0, 0, 0],
    "it has BIND's raw format: `named-compilezone -f raw -F text -o <new file> <zone> <file>` converts it to text",
  ],
  [
    [0, 0, 0, 3],
    "it has BIND's map format: `named-compilezone -f map -F text -o <new file> <zone> <file>` converts it to text",
  ],
  [
    // ";BIND LOG V9" would pass for a comment.
    [...";BIND LOG V9"].map((char) => char.charCodeAt(0)),
    "it is a journal of BIND, not a zone: `rndc sync -clean` brings the zone's own file up to date",
  ],
  [[0x1f, 0x8b], "it is compressed: `gzip -d` converts it to text"],
];

/**
 * The size of a disk sector. After a crash or on a full disk, a file may have sectors that were
 * never written, which are read as zeros.
 */
const SECTOR_SIZE = 512;

/**
 * Returns the offset of the first sector of zeros, or -1. For most sectors it reads only one octet.
 */
function findZeroSector(octets: Uint8Array): number {
  for (let offset = 0; offset < octets.length; offset += SECTOR_SIZE) {
    if (octets[offset] !== 0) continue;
    if (octets.subarray(offset, offset + SECTOR_SIZE).every((octet) => octet === 0)) return offset;
  }
  return -1;
}

/**
 * Returns the reason why these octets cannot be part of a zone file, or null. `at` is their offset
 * in the file, a multiple of the sector size.
 */
export function findZoneFileRefusal(octets: Uint8Array, at = 0): string | null {
  for (const [start, text] of at === 0 ? BINARY_FORMATS : []) {
    if (start.every((octet, i) => octet === octets[i])) return text;
  }

  const zeros = findZeroSector(octets);
  if (zeros >= 0)
    return `it has only zero bytes at position ${at + zeros}: it is still being written, the disk was full, or the machine crashed`;

  const beginsWithZero = at === 0 && (octets[0] === 0 || octets[1] === 0);
  return beginsWithZero ? `it cannot be decoded: ${ENCODING_HELP}` : null;
}

/**
 * Returns the octets to scan, without a copy if they need no conversion. A string result is the reason
 * why it is not a zone file.
 */
export function decodeMasterFile(octets: Uint8Array): Uint8Array | string {
  const refusal = findZoneFileRefusal(octets);
  if (refusal !== null) return refusal;

  if (!isUtf16(octets)) return withNewlines(octets);

  const text = decodeVerbatim(octets);
  return typeof text === "string" ? withNewlines(new TextEncoder().encode(text)) : text.reason;
}

/**
 * Converts CR to LF in a text that has no LF, as some programs write it. For other texts it reads
 * only the first line.
 */
export function withNewlines(octets: Uint8Array): Uint8Array {
  if (octets.includes(0x0a) || !octets.includes(0x0d)) return octets;
  return octets.map((octet) => (octet === 0x0d ? 0x0a : octet));
}

/** Writes the octets above 127 as `\DDD`. Each character of `text` stands for one octet. */
export function escapeHighOctets(text: string): string {
  // An escaped backslash is matched first and kept. A backslash directly before a high octet is
  // replaced with it.
  return text.replace(/\\\\|\\?([\x80-\xff])/g, (all, high?: string) =>
    high === undefined ? all : `\\${high.charCodeAt(0)}`,
  );
}
