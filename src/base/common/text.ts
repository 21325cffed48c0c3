// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes text files from common programs: editors add a byte-order mark, PowerShell's `>` writes
 * UTF-16, and some programs end lines with only a carriage return.
 */

export type Encoding = "utf-8" | "utf-16le" | "utf-16be";

/**
 * Detects the encoding by the byte-order mark. Without one, UTF-16 shows in the zero octets of two
 * leading ASCII characters.
 */
export function encodingOf(octets: Uint8Array): Encoding {
  const [a = 0, b = 0, c = a, d = b] = octets;
  if (octets.length < 2) return "utf-8";
  if ((a === 0xfe && b === 0xff) || (a === 0 && b > 0 && c === 0 && d > 0)) return "utf-16be";
  if ((a === 0xff && b === 0xfe) || (a > 0 && b === 0 && c > 0 && d === 0)) return "utf-16le";
  return "utf-8";
}

/**
 * Decodes a file, without its byte-order mark. A lone carriage return becomes a newline, so that
 * all readers count lines alike. No character changes its offset.
 */
export function textOf(octets: Uint8Array): string {
  const text = new TextDecoder(encodingOf(octets)).decode(octets);
  return text.includes("\r") ? text.replace(/\r(?!\n)/g, "\n") : text;
}

/** Accepts only complete groups of four characters, with their padding. */
export function isBase64(text: string): boolean {
  return /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/.test(text);
}
