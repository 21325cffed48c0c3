// SPDX-License-Identifier: Apache-2.0
/** The quoted strings of TXT and CAA, and the plain text that people mean by them. */
import type { Wrong } from "./names.ts";

/** RFC 1035 §3.3. */
const STRING_SIZE_MAX = 255;
const QUOTED = /"((?:\\.|[^"\\])*)"/gs;
/** As tools print a key: in brackets, over several lines, with a comment at the end. */
const ONLY_QUOTED = /^(\(?\s*(?:"(?:\\.|[^"\\])*"\s*)+)\)?\s*(?:;[^\n]*)?$/s;
const BEGINS_QUOTED = /^\(?\s*"/;

const encode = (text: string): number[] => [...new TextEncoder().encode(text)];

function stringsIn(text: string): number[][] | null {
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

/** Text with or without quotes, as in a zone file. With `isSplit`, long strings become several. */
export function quotedText(typed: string, isSplit: boolean): string | Wrong {
  const text = typed
    .trim()
    .replace(/\s*\n/g, "")
    .replace(/^[“„](.*)[”“]$/s, '"$1"');
  const strings = BEGINS_QUOTED.test(text) ? stringsIn(text) : [encode(text)];
  if (strings === null)
    return { wrong: 'A quote is missing. Write the text without quotes, or \\" for one inside.' };
  if (!isSplit) return quote(strings.flat());
  const parts = strings.flatMap((one) =>
    Array.from({ length: Math.max(1, Math.ceil(one.length / STRING_SIZE_MAX)) }, (_, i) =>
      one.slice(i * STRING_SIZE_MAX, (i + 1) * STRING_SIZE_MAX),
    ),
  );
  return parts.map(quote).join(" ");
}

/** Without quotes and escapes, if that means the same record. */
export function plainText(quoted: string, isSplit: boolean): string {
  const plain = new TextDecoder().decode(Uint8Array.from(stringsIn(quoted)?.flat() ?? []));
  const isSame = plain !== "" && !/\p{C}/u.test(plain) && quotedText(plain, isSplit) === quoted;
  return isSame ? plain : quoted;
}
