// SPDX-License-Identifier: Apache-2.0
/**
 * Splits a line of a geofeed or a resolver list into columns. People and other programs write these
 * files, so it accepts commas, semicolons, tabs, quotes and trailing comments. Why no library reads
 * them: docs/internals/decisions/0018-libraries-and-own-parsers.md.
 */

/** Only this many characters of a line are read, far more than its columns need. */
const LINE_SIZE_MAX = 4096;

/** A field and its end, in a line with any separators, and in one whose commas are text. */
const FIELD = /\s*(?:"([^"]*)"|([^,;\t"#]*))\s*([,;\t#]|$)/g;
const FIELD_WITH_COMMAS = /\s*(?:"([^"]*)"|([^;\t"#]*))\s*([;\t#]|$)/g;
/**
 * A spreadsheet that separates by semicolons or tabs does not quote `Washington, D.C.`. But a tab
 * before a comma, or before a country and a comma, only aligns the line.
 */
const COMMAS_ARE_TEXT = /^[^,;\t]+[;\t](?!\s?(?:[a-z]{2})?,)/i;

/** A city name may contain spaces. `#` starts a comment. */
export function splitListColumns(line: string): readonly string[] {
  const fields: string[] = [];
  // Collapse runs of blanks. With a stray quote, the pattern below would backtrack through every
  // division of them.
  const collapsed = line
    .replace(/\s{2,}/g, (run) => (run.includes("\t") ? "\t" : " "))
    .slice(0, LINE_SIZE_MAX)
    // A tab between the commas of a line is part of a field.
    .replace(/^[^,;\t]*,[^#]*,/, (fields) => fields.replaceAll("\t", " "));
  const pattern = COMMAS_ARE_TEXT.test(collapsed) ? FIELD_WITH_COMMAS : FIELD;
  for (const [, quoted, plain = "", separator] of collapsed.matchAll(pattern)) {
    fields.push((quoted ?? plain).trim());
    if (separator !== "," && separator !== ";" && separator !== "\t") break;
  }

  // The first two columns may be separated by spaces alone.
  const [, address, rest] = /^([\da-f/]*[.:]\S*)\s+(.+)$/i.exec(fields[0] ?? "") ?? [];
  return address === undefined ? fields : [address, rest!, ...fields.slice(1)];
}

/** Shortens text for a message. A file of the wrong kind may be one long line. */
export function shorten(text: string): string {
  return text.length <= 40 ? text : `${text.slice(0, 40)}…`;
}
