// SPDX-License-Identifier: Apache-2.0
/**
 * Explains errors in lines of a master file that look right, because they were copied from a web
 * page or from another program's configuration. Used only when there is an error to describe.
 */
import { TOKEN_QUOTED, type TokenList } from "../protocol/tokens.ts";

/** The end of a sentence about the entry in `list`; "" if nothing is seen. */
export function causeOf(list: TokenList): string {
  if (list.count === 0) return "";
  const { octets, start, end, flags } = list;
  const first = start[0]!;
  const isSlashes = octets[first] === 0x2f && octets[first + 1] === 0x2f;
  if ((octets[first] === 0x23 || isSlashes) && (flags[0]! & TOKEN_QUOTED) === 0) {
    return `; a comment begins with ";", not with "${isSlashes ? "//" : "#"}"`;
  }
  for (let i = 0; i < list.count; i += 1) {
    if ((flags[i]! & TOKEN_QUOTED) !== 0) continue;
    for (let at = start[i]!; at + 1 < end[i]!; at += 1) {
      if (octets[at] !== 0xc2 || octets[at + 1] !== 0xa0) continue;
      return "; the line has a no-break space (U+00A0): type an ordinary space";
    }
  }
  return "";
}
