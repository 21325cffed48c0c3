// SPDX-License-Identifier: Apache-2.0
/**
 * Adds a hint to a syntax error in a zone file line that looks right: it was probably copied from a
 * web page (no-break space) or from another program's configuration (`#` or `//` as comment).
 */
import { TOKEN_QUOTED, type TokenList } from "../protocol/tokens.ts";

/**
 * Returns the hint for the entry in `list`, to be appended to its error message; "" if there is
 * none.
 */
export function explainLikelyCause(list: TokenList): string {
  if (list.count === 0) return "";
  const { octets, start, end, flags } = list;
  const first = start[0]!;
  const startsWithSlashes = octets[first] === 0x2f && octets[first + 1] === 0x2f;
  if ((octets[first] === 0x23 || startsWithSlashes) && (flags[0]! & TOKEN_QUOTED) === 0) {
    return `; a comment begins with ";", not with "${startsWithSlashes ? "//" : "#"}"`;
  }

  for (let i = 0; i < list.count; i += 1) {
    if ((flags[i]! & TOKEN_QUOTED) !== 0) continue;
    for (let offset = start[i]!; offset + 1 < end[i]!; offset += 1) {
      if (octets[offset] !== 0xc2 || octets[offset + 1] !== 0xa0) continue;
      return "; the line has a no-break space (U+00A0): type an ordinary space";
    }
  }
  return "";
}
