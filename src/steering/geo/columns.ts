// SPDX-License-Identifier: Apache-2.0
/** The columns of a line in lists that people or other programs write: geofeeds and lists of resolvers. */

/** Characters of a line that are read: far more than its columns need. */
const LINE_SIZE_MAX = 4096;

/** Names of cities have spaces, and in quotes commas. A comment may follow. */
export function fieldsOf(line: string): readonly string[] {
  const fields: string[] = [];
  // With a stray quote, the pattern below would try every way to divide long runs of blanks.
  const short = line.replace(/\s{2,}/g, (run) => (run.includes("\t") ? "\t" : " "));
  for (const [, quoted, plain = "", end] of short
    .slice(0, LINE_SIZE_MAX)
    .matchAll(/\s*(?:"([^"]*)"|([^,;\t"#]*))\s*([,;\t#]|$)/g)) {
    fields.push((quoted ?? plain).trim());
    if (end !== "," && end !== ";" && end !== "\t") break;
  }
  // Columns may be separated by spaces alone.
  const [, address, rest] = /^([\da-f/]*[.:]\S*)\s+(.+)$/i.exec(fields[0] ?? "") ?? [];
  return address === undefined ? fields : [address, rest!, ...fields.slice(1)];
}

/** A file of another kind may be one long line. */
export function shorten(text: string): string {
  return text.length <= 40 ? text : `${text.slice(0, 40)}…`;
}
