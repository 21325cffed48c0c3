// SPDX-License-Identifier: Apache-2.0
/**
 * Converts between the quoted character strings of TXT and CAA records and the plain text that
 * users type.
 */
import type { InputError } from "./names.ts";

/** The most octets in one character string (RFC 1035 §3.3). */
const STRING_SIZE_MAX = 255;
const QUOTED = /"((?:\\.|[^"\\])*)"/gs;
/** Matches a series of quoted strings, also in brackets, as tools print a key. */
const ONLY_QUOTED = /^(\(?\s*(?:"(?:\\.|[^"\\])*"\s*)+)\)?\s*$/s;
const QUOTED_OR_COMMENT = /("(?:\\.|[^"\\])*")|;[^\n]*/gs;
const BEGINS_QUOTED = /^\(?\s*"/;
const BEGINS_SPF = /^[("\s]*v=spf1\s/i;
/** Matches a line break between two terms of SPF (RFC 7208 §4.6.1), but not one inside a term. */
const BREAK_BEFORE_SPF_TERM =
  /(?<=[\w}])\r?\n(?=[-+~?]?(?:all|a|mx|ptr|ip[46]|include|exists)(?:[:/"\s]|$)|(?:redirect|exp)=)/gi;

const encode = (text: string): number[] => [...new TextEncoder().encode(text)];

/**
 * Returns the octets of each quoted string, with escapes resolved. Null if the text is not a series
 * of quoted strings.
 */
function parseQuotedStrings(text: string): number[][] | null {
  const quoted = ONLY_QUOTED.exec(text)?.[1];
  if (quoted === undefined) return null;
  return [...quoted.matchAll(QUOTED)].map(([, inside]) =>
    [...inside!.matchAll(/\\(25[0-5]|2[0-4]\d|[01]\d\d)|\\(.)|([^\\]+)/gsu)].flatMap(
      ([, code, escaped, plain]) => (code ? [Number(code)] : encode(escaped ?? plain!)),
    ),
  );
}

function quote(octets: readonly number[]): string {
  const letters = octets.map((octet) =>
    octet < 0x20 || octet > 0x7e
      ? `\\${String(octet).padStart(3, "0")}`
      : String.fromCharCode(octet).replace(/["\\]/, "\\$&"),
  );
  return `"${letters.join("")}"`;
}

/**
 * Converts typed text, with or without quotes, to the syntax of a zone file. With `isSplit`, a long
 * string is split into several.
 */
export function quotedText(typed: string, isSplit: boolean): string | InputError {
  const lines = typed.trim().replace(/^[“„](.*)[”“]$/s, '"$1"');
  const isQuoted = BEGINS_QUOTED.test(lines);
  const text = joinLines(isQuoted ? lines.replace(QUOTED_OR_COMMENT, "$1") : lines);

  const strings = isQuoted ? parseQuotedStrings(text) : [encode(text)];
  if (strings === null)
    return { wrong: 'A quote is missing. Write the text without quotes, or \\" for one inside.' };
  if (!isSplit) return quote(strings.flat());

  const parts = strings.flatMap((octets) =>
    Array.from({ length: Math.max(1, Math.ceil(octets.length / STRING_SIZE_MAX)) }, (_, i) =>
      octets.slice(i * STRING_SIZE_MAX, (i + 1) * STRING_SIZE_MAX),
    ),
  );
  return parts.map(quote).join(" ");
}

/**
 * Joins lines without a space, as a key needs. The terms of SPF need a plain one, which mail
 * programs drop at the end of a line, and web pages turn into a no-break space.
 */
function joinLines(text: string): string {
  const spaced = BEGINS_SPF.test(text)
    ? text.replace(BREAK_BEFORE_SPF_TERM, " ").replaceAll("\u00a0", " ")
    : text;
  return spaced.replace(/\r?\n/g, "");
}

/** Removes quotes and escapes, but only if typing the result would give the same record. */
export function plainText(quoted: string, isSplit: boolean): string {
  const plain = new TextDecoder().decode(Uint8Array.from(parseQuotedStrings(quoted)?.flat() ?? []));
  const isSame = plain !== "" && !/\p{C}/u.test(plain) && quotedText(plain, isSplit) === quoted;
  return isSame ? plain : quoted;
}
