// SPDX-License-Identifier: Apache-2.0
/**
 * Finds strings with characters that are probably mistakes: in the encoding of an old editor, or in
 * the curly quotes of a word processor, which DNS treats as a part of the text.
 *
 * The strings are checked in their written form, since a byte that is written as `\252` is
 * intended.
 */

import type { Tokeniser } from "../protocol/tokens.ts";
import { TOKEN_QUOTED, type TokenList } from "../protocol/tokens.ts";
import { hasRoom } from "./fault-list.ts";
import { addFault, type ScanState } from "./state.ts";

const strictUtf8 = new TextDecoder("utf-8", { fatal: true });

/** Whether any token from `index` on has a non-ASCII octet. */
export function hasNonAsciiToken({ octets, start, end, count }: TokenList, index: number): boolean {
  let combinedBits = 0;
  for (let i = index; i < count; i += 1) {
    const to = end[i]!;
    for (let at = start[i]!; at < to; at += 1) combinedBits |= octets[at]!;
  }
  return combinedBits >= 0x80;
}

/**
 * Warns of curly quotes or invalid UTF-8 in the tokens from `index` on, at most once for a record.
 */
export function checkTextCharacters(state: ScanState, tokeniser: Tokeniser, index: number): void {
  const { octets, start, end, flags, count } = tokeniser.list;
  for (let i = index; i < count; i += 1) {
    const from = start[i]!;
    if ((flags[i]! & TOKEN_QUOTED) === 0 && isCurly(octets, from)) {
      const detail = 'the curly quotes become a part of the text: write " instead';
      addFault(state, tokeniser, "ZONE_TEXT_QUOTES", i, detail);
      return;
    }

    if (!hasRoom(state, "ZONE_TEXT_LETTERS")) return;
    try {
      strictUtf8.decode(octets.subarray(from, end[i]!));
    } catch {
      const detail = "the text is not valid UTF-8: save the file as UTF-8, or write bytes as \\DDD";
      addFault(state, tokeniser, "ZONE_TEXT_LETTERS", i, detail);
      return;
    }
  }
}

/** Whether a curly quote (U+201C to U+201F in UTF-8) begins at `at`. */
function isCurly(octets: Uint8Array, at: number): boolean {
  return octets[at] === 0xe2 && octets[at + 1] === 0x80 && (octets[at + 2]! & 0xfc) === 0x9c;
}
