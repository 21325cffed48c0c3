// SPDX-License-Identifier: Apache-2.0
/**
 * Compares two versions of a configuration file as text, and finds the rows in which they differ. A
 * section is a top-level key, such as `zones`, and a row is one entry of it. edit.ts then parses
 * only those rows.
 *
 * Nothing is parsed here. In a block mapping, whatever continues a value is indented more than its key
 * (YAML 1.2 §8.2.2). So the beginning of a line shows whether a section or a row begins there.
 *
 * The texts are kept as bytes. A string of each version would survive into the old generation of
 * the heap.
 *
 * Invariant
 *   E1  If the old text is valid, the rows mean the same alone as in the whole text, and no other
 *       part of the text changes its meaning. If that is not certain, null is returned.
 */
import { isUtf8 } from "node:buffer";
import { decodeText, hasByteOrderMark } from "../../base/common/text.ts";

/** A range of bytes, from `at` up to but not including `end`. */
export interface Span {
  readonly at: number;
  readonly end: number;
}

export interface EditedRows {
  readonly section: string;
  /** The range of the old text that is replaced. It consists of whole rows. */
  readonly span: Span;
  /** The rows that replace `span` in the new text. */
  readonly rows: Buffer;
}

const NEWLINE = 0x0a;

/** Returns the result of `decodeText` as UTF-8, usually without a copy. Null if it cannot be decoded. */
export function toPlainUtf8(octets: Uint8Array): Buffer | null {
  const buffer = Buffer.from(octets.buffer, octets.byteOffset, octets.length);
  const isPlain =
    !hasByteOrderMark(buffer) && !buffer.includes("\r") && !buffer.includes(0) && isUtf8(buffer);
  if (isPlain) return buffer;

  const text = decodeText(buffer);
  return typeof text === "string" ? Buffer.from(text) : null;
}

/**
 * Finds the range of each top-level section, in file order. Returns null if the text is not a plain
 * block mapping.
 */
export function findSectionSpans(octets: Buffer): ReadonlyMap<string, Span> | null {
  const text = octets.toString("latin1");
  // A line that begins with `-` starts no section: it is an unindented list item, or the document
  // mark `---`.
  const laterStarts = [...text.matchAll(/\n[^ #\r\n-]/g)].map(({ index }) => index + 1);
  const starts = /^[^ #\r\n-]/.test(text) ? [0, ...laterStarts] : laterStarts;

  const sections = new Map<string, Span>();
  for (const [i, at] of starts.entries()) {
    const name = /^([A-Za-z]\w*):(?:\s|$)/.exec(octets.toString("latin1", at, at + 100))?.[1];
    if (name === undefined) return null;
    sections.set(name, { at, end: starts[i + 1] ?? text.length });
  }
  return sections;
}

export function shiftSectionSpans(
  sections: ReadonlyMap<string, Span>,
  { span, rows }: EditedRows,
): ReadonlyMap<string, Span> {
  const growth = rows.length - (span.end - span.at);
  const shift = (offset: number): number => (offset >= span.end ? offset + growth : offset);
  return new Map(
    [...sections].map(([name, { at, end }]) => [name, { at: shift(at), end: shift(end) }]),
  );
}

/** Matches the key of a section, any empty or comment lines, and the indent of its first row. */
const SECTION_START = /^\w+:(?: +#.*| *)\r?\n((?: *(?:#.*)?\r?\n)* +)[\w"']/;
/** SECTION_START is matched against this many bytes at most. */
const SECTION_START_SIZE_MAX = 16 * 1024;

/**
 * Returns the edited rows, or null unless the texts differ only in rows of one section. `sections`
 * are those of `before`.
 */
export function findEditedRows(
  before: Buffer,
  after: Buffer,
  sections: ReadonlyMap<string, Span>,
): EditedRows | null {
  const [prefixSize, suffixSize] = findCommonEnds(
    before.length,
    after.length,
    (oldAt, newAt, size) => before.compare(after, newAt, newAt + size, oldAt, oldAt + size) === 0,
  );
  // The first difference is in the last section that begins before it.
  const [section, sectionSpan] = [...sections].findLast(([, { at }]) => at < prefixSize) ?? [];
  const header =
    sectionSpan &&
    SECTION_START.exec(
      before.toString("latin1", sectionSpan.at, sectionSpan.at + SECTION_START_SIZE_MAX),
    );
  if (!header || section === undefined) return null;

  // `header[1]` runs from the line after the section's key to the end of the first row's indent,
  // and `header[0]` ends one character later. So `firstRowAt` is the start of the line after the
  // key.
  const firstRowAt = sectionSpan.at + header[0].length - 1 - header[1]!.length;
  const indent = header[1]!.slice(header[1]!.lastIndexOf("\n") + 1);
  const growth = after.length - before.length;
  // Whether a key follows the indent in the line that starts at `at`.
  const beginsRow = (at: number): boolean =>
    /[\w"']/.test(String.fromCharCode(before[at + indent.length] ?? 0));

  // Give up if the line with the section's key has changed. Also give up if the section has a merge
  // key (`<<`), because an inherited row could take the place of one that is removed.
  const oldRows = before.subarray(firstRowAt - 1, sectionSpan.end);
  if (firstRowAt > prefixSize || (oldRows.includes("<") && oldRows.includes(`\n${indent}<<`)))
    return null;

  // Go back from the first difference to the start of its row.
  let at = prefixSize - indent.length;
  do at = before.lastIndexOf(`\n${indent}`, Math.max(0, at - 2)) + 1;
  while (at > firstRowAt && !beginsRow(at));
  at = Math.max(at, firstRowAt);

  // Go forward from the last difference to the start of the next row, or to the end of the section.
  const lastChanged = before.length - suffixSize;
  if (lastChanged > sectionSpan.end) return null;
  // A row begins at `end` in the old text, and the same position starts a line in the new text.
  const isRowBoundary = (end: number): boolean =>
    beginsRow(end) && after[end + growth - 1] === NEWLINE;
  let end = lastChanged - 1;
  do end = before.indexOf(`\n${indent}`, end) + 1;
  while (end > 0 && end < sectionSpan.end && !isRowBoundary(end));
  // 0 means that `indexOf` found no further line with this indent.
  end = end === 0 ? sectionSpan.end : Math.min(end, sectionSpan.end);

  const rows = after.subarray(at, end + growth);
  const endsWithWholeLine = rows.at(-1) === NEWLINE || end === before.length;
  return endsWithWholeLine && areRows(rows.toString(), indent)
    ? { section, span: { at, end }, rows }
    : null;
}

/** Whether the first line with content begins a row, and no line is indented less. */
function areRows(text: string, indent: string): boolean {
  // Empty lines and comments do not count.
  const lines = text.split("\n").filter((line) => !/^ *(?:#|\r?$)/.test(line));
  const isIndented = lines.every((line) => line.startsWith(indent));
  return isIndented && /^[\w"']/.test(lines[0]?.slice(indent.length) ?? "");
}

export function countLines(text: Buffer, at = 0, end = text.length): number {
  let count = 0;
  for (let i = at; i < end; i += 1) if (text[i] === NEWLINE) count += 1;
  return count;
}

/**
 * Returns the sizes of the common prefix and the common suffix of two texts. The two do not
 * overlap.
 */
export function findCommonEnds(
  oldSize: number,
  newSize: number,
  isEqual: (oldAt: number, newAt: number, size: number) => boolean,
): readonly [number, number] {
  const size = Math.min(oldSize, newSize);
  const prefixSize = findLongestMatch(size, (from, to) => isEqual(from, from, to - from));
  const suffixSize = findLongestMatch(size - prefixSize, (from, to) =>
    isEqual(oldSize - to, newSize - to, to - from),
  );
  return [prefixSize, suffixSize];
}

/**
 * Finds the length of the longest equal run. It bisects, because a native comparison of long ranges
 * is far faster than a loop over bytes.
 */
function findLongestMatch(sizeMax: number, isEqual: (from: number, to: number) => boolean): number {
  let low = 0;
  let high = sizeMax;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (isEqual(low, middle)) low = middle;
    else high = middle - 1;
  }
  return low;
}
