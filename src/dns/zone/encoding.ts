// SPDX-License-Identifier: Apache-2.0
/**
 * Checks whether a file is a master file at all, and in which encoding.
 *
 * This is checked before the scan, because a file in another format would otherwise give an error
 * for each of its lines, none of which names the cause. UTF-16 is supported, because PowerShell's
 * `>` writes it. For formats that another program can convert to text, the error names the program.
 */

/** First octets of forms that are no text, and what to do about them. */
const FORMS: readonly (readonly [start: readonly number[], text: string])[] = [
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

/** Null if the octets may be text of ASCII or UTF-8; else the name of their UTF-16, or what they are. */
function formOf(octets: Uint8Array): "utf-16le" | "utf-16be" | { readonly text: string } | null {
  const [a = -1, b = -1, c = -1, d = -1] = octets;
  if (a === 0xff && b === 0xfe) return "utf-16le";
  if (a === 0xfe && b === 0xff) return "utf-16be";
  // Without a mark: a master file begins with two characters of ASCII.
  if (a > 0 && b === 0 && c > 0 && d === 0) return "utf-16le";
  if (a === 0 && b > 0 && c === 0 && d > 0) return "utf-16be";
  for (const [start, text] of FORMS) {
    if (start.every((octet, i) => octet === octets[i])) return { text };
  }
  return null;
}

/**
 * Octets of a disk that are written together. Of a file that was cut off by a crash or a full disk,
 * some have their place and no content, and are read as zeros.
 */
const SECTOR_SIZE = 512;

/** Where a sector of zeros begins; -1 if there is none. Costs one look at each of the others. */
function findUnwritten(octets: Uint8Array): number {
  for (let at = 0; at < octets.length; at += SECTOR_SIZE) {
    if (octets[at] !== 0) continue;
    if (octets.subarray(at, at + SECTOR_SIZE).every((octet) => octet === 0)) return at;
  }
  return -1;
}

/**
 * Why octets of a file are no master file; null if they may be part of one. `at`: where they stand
 * in it, a multiple of the sector size.
 */
export function refuseForm(octets: Uint8Array, at = 0): string | null {
  const form = at === 0 ? formOf(octets) : null;
  if (form !== null && typeof form !== "string") return form.text;
  const zeros = findUnwritten(octets);
  if (zeros < 0) return null;
  return `it has only zero bytes at position ${at + zeros}: it is still being written, the disk was full, or the machine crashed`;
}

/** The text in UTF-8: the octets themselves, if they are; or, in words, what they are instead. */
export function masterText(octets: Uint8Array): Uint8Array | string {
  const refusal = refuseForm(octets);
  if (refusal !== null) return refusal;
  const form = formOf(octets);
  if (typeof form !== "string") return withNewlines(octets);
  return withNewlines(new TextEncoder().encode(new TextDecoder(form).decode(octets)));
}

/** Some programs end lines with a carriage return alone. Of other texts only the first line is read. */
export function withNewlines(octets: Uint8Array): Uint8Array {
  if (octets.includes(0x0a) || !octets.includes(0x0d)) return octets;
  return octets.map((octet) => (octet === 0x0d ? 0x0a : octet));
}
