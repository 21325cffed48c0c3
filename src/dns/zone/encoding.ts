// SPDX-License-Identifier: Apache-2.0
/**
 * Checks whether a file can be a zone file (master file) at all, and converts it to UTF-8 with LF
 * line ends.
 *
 * This is checked before the scan, because a file in another format would otherwise give an error
 * for each of its lines, none of which names the cause. UTF-16 is supported, because PowerShell's
 * `>` writes it. For formats that another program can convert to text, the error names the program.
 */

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
 * Detects UTF-16, or a binary format, for which it returns the message. Null means that the file
 * may be ASCII or UTF-8.
 */
function detectFormat(
  octets: Uint8Array,
): "utf-16le" | "utf-16be" | { readonly text: string } | null {
  const [a = -1, b = -1, c = -1, d = -1] = octets;
  if (a === 0xff && b === 0xfe) return "utf-16le";
  if (a === 0xfe && b === 0xff) return "utf-16be";
  // Without a byte order mark, rely on a zone file beginning with two ASCII characters.
  if (a > 0 && b === 0 && c > 0 && d === 0) return "utf-16le";
  if (a === 0 && b > 0 && c === 0 && d > 0) return "utf-16be";

  for (const [start, text] of BINARY_FORMATS) {
    if (start.every((octet, i) => octet === octets[i])) return { text };
  }
  return null;
}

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
  const format = at === 0 ? detectFormat(octets) : null;
  if (format !== null && typeof format !== "string") return format.text;

  const zeros = findZeroSector(octets);
  if (zeros < 0) return null;
  return `it has only zero bytes at position ${at + zeros}: it is still being written, the disk was full, or the machine crashed`;
}

/**
 * Returns the file's text in UTF-8, without a copy if it already is. A string result is the reason
 * why it is not a zone file.
 */
export function decodeMasterFile(octets: Uint8Array): Uint8Array | string {
  const refusal = findZoneFileRefusal(octets);
  if (refusal !== null) return refusal;

  const format = detectFormat(octets);
  if (typeof format !== "string") return withNewlines(octets);
  return withNewlines(new TextEncoder().encode(new TextDecoder(format).decode(octets)));
}

/**
 * Converts CR to LF in a text that has no LF, as some programs write it. For other texts it reads
 * only the first line.
 */
export function withNewlines(octets: Uint8Array): Uint8Array {
  if (octets.includes(0x0a) || !octets.includes(0x0d)) return octets;
  return octets.map((octet) => (octet === 0x0d ? 0x0a : octet));
}
