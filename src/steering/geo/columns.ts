// SPDX-License-Identifier: Apache-2.0
/**
 * Splits a line of a geofeed or a resolver list into columns. People and other programs write these
 * files, so it accepts commas, semicolons, tabs, quotes and trailing comments.
 */

/** Only this many characters of a line are read, far more than its columns need. */
const LINE_SIZE_MAX = 4096;

/** A city name may contain spaces, and commas if it is quoted. `#` starts a comment. */
export function splitListColumns(line: string): readonly string[] {
  const fields: string[] = [];
  // Collapse runs of blanks. With a stray quote, the pattern below would backtrack through every
  // division of them.
  const collapsed = line.replace(/\s{2,}/g, (run) => (run.includes("\t") ? "\t" : " "));
  for (const [, quoted, plain = "", separator] of collapsed
    .slice(0, LINE_SIZE_MAX)
    .matchAll(/\s*(?:"([^"]*)"|([^,;\t"#]*))\s*([,;\t#]|$)/g)) {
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
