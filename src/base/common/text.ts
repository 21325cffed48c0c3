// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the octets of a file into text. A file is UTF-8, unless its byte-order mark says UTF-16, as
 * PowerShell's `>` writes it. No other encoding is guessed.
 */
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

/** The first place that is not text. `reason` quotes nothing, since the file may be a secret. */
export interface Undecodable {
  readonly reason: string;
  readonly line: number;
  readonly column: number;
}

export const ENCODING_HELP = "save the file as UTF-8, or as UTF-16 with a byte-order mark";

/**
 * Decodes a user's file, without its byte-order mark. A lone carriage return becomes a newline, so
 * that all readers count lines alike. No character changes its offset.
 */
export function decodeText(octets: Uint8Array): string | Undecodable {
  const text = decodeVerbatim(octets);
  return typeof text === "string" ? withLineFeeds(text) : text;
}

/** Like `decodeText`, but keeps carriage returns, which may be data in a zone file. */
export function decodeVerbatim(octets: Uint8Array): string | Undecodable {
  try {
    const text = createDecoder(octets).decode(octets);
    // UTF-16 without a mark is valid UTF-8, with a zero beside each ASCII character.
    if (!text.includes("\0")) return text;
  } catch {
    // The error has no place, so that is sought below.
  }

  const text = textOf(octets);
  const before = text.slice(0, text.search(/[\0\ufffd]/));
  let line = 1;
  for (let at = before.indexOf("\n"); at >= 0; at = before.indexOf("\n", at + 1)) line += 1;
  const column = before.length - before.lastIndexOf("\n");
  return { reason: `line ${line} cannot be decoded: ${ENCODING_HELP}`, line, column };
}

/** Like `decodeText`, but throws an error that names the file. */
export function requireText(file: string, octets: Uint8Array): string {
  const text = decodeText(octets);
  if (typeof text !== "string") throw new Error(`${file}: ${text.reason}`);
  return text;
}

/**
 * Like `decodeText`, but invalid octets become U+FFFD. This is only for a text that was accepted
 * before, or is only shown or searched.
 */
export function textOf(octets: Uint8Array): string {
  return withLineFeeds(createDecoder(octets, false).decode(octets));
}

/** Returns the decoder for a file that begins with these octets. With `fatal` it throws at invalid ones. */
export function createDecoder(start: Uint8Array, fatal = true) {
  return new TextDecoder(getBOMEncoding(start) ?? "utf-8", { fatal });
}

export const hasByteOrderMark = (start: Uint8Array): boolean => getBOMEncoding(start) !== null;

export const isUtf16 = (start: Uint8Array): boolean =>
  getBOMEncoding(start)?.startsWith("utf-16") === true;

function withLineFeeds(text: string): string {
  return text.includes("\r") ? text.replace(/\r(?!\n)/g, "\n") : text;
}

/** Accepts only complete groups of four characters, with their padding. */
export function isBase64(text: string): boolean {
  return /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/.test(text);
}
