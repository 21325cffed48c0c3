// SPDX-License-Identifier: Apache-2.0
/**
 * Compares two texts of a configuration, and finds the rows of one section in which they differ.
 *
 * Nothing is parsed here. In a block mapping, whatever continues a value is indented more than its key
 * (YAML 1.2 §8.2.2). So the beginning of a line shows whether a section or a row begins there.
 *
 * The texts are octets and not strings: a string of each version would outlive the young heap.
 *
 * Invariant
 *   E1  If the old text is valid, the rows mean the same by themselves as in the whole text, and no
 *       other part of the text changes its meaning. Where that is in doubt, nothing is found.
 */
import { isUtf8 } from "node:buffer";
import { encodingOf, textOf } from "../../base/common/text.ts";

/** Offsets of a part of a text. */
export interface Span {
  readonly at: number;
  readonly end: number;
}

export interface EditedRows {
  readonly section: string;
  /** Whole rows of the old text. */
  readonly span: Span;
  /** What stands in their place in the new one. */
  readonly rows: Buffer;
}

const NEWLINE = 0x0a;

/** What `textOf` gives, as UTF-8; usually the same memory. Null if it may not be valid. */
export function plainText(octets: Uint8Array): Buffer | null {
  const given = Buffer.from(octets.buffer, octets.byteOffset, octets.length);
  const isPlain = encodingOf(given) === "utf-8" && given[0] !== 0xef && !given.includes("\r");
  if (isPlain) return isUtf8(given) ? given : null;
  const text = textOf(given);
  return text.includes("\ufffd") ? null : Buffer.from(text);
}

/** The sections of a text in their order; null if it is no plain block mapping. */
export function sectionsIn(octets: Buffer): ReadonlyMap<string, Span> | null {
  const text = octets.toString("latin1");
  // A list may be as far to the left as its key. The mark of the document is no section either.
  const later = [...text.matchAll(/\n[^ #\r\n-]/g)].map(({ index }) => index + 1);
  const starts = /^[^ #\r\n-]/.test(text) ? [0, ...later] : later;
  const sections = new Map<string, Span>();
  for (const [i, at] of starts.entries()) {
    const name = /^([A-Za-z]\w*):(?:\s|$)/.exec(octets.toString("latin1", at, at + 100))?.[1];
    if (name === undefined) return null;
    sections.set(name, { at, end: starts[i + 1] ?? text.length });
  }
  return sections;
}

/** The sections of the text in which the rows have taken the place of their span. */
export function sectionsAfter(
  sections: ReadonlyMap<string, Span>,
  { span, rows }: EditedRows,
): ReadonlyMap<string, Span> {
  const grown = rows.length - (span.end - span.at);
  const moved = (offset: number): number => (offset >= span.end ? offset + grown : offset);
  return new Map(
    [...sections].map(([name, { at, end }]) => [name, { at: moved(at), end: moved(end) }]),
  );
}

/** The key of a section, lines without content, and the indent of its first row. */
const BLOCK = /^\w+:(?: +#.*| *)\r?\n((?: *(?:#.*)?\r?\n)* +)[\w"']/;
/** Octets in which that is looked for. */
const BLOCK_SIZE_MAX = 16 * 1024;

/** Null unless the texts differ only in rows of one section. `sections` are those of `before`. */
export function editedRows(
  before: Buffer,
  after: Buffer,
  sections: ReadonlyMap<string, Span>,
): EditedRows | null {
  const [same, sameEnd] = findCommonEnds(
    before.length,
    after.length,
    (oldAt, newAt, size) => before.compare(after, newAt, newAt + size, oldAt, oldAt + size) === 0,
  );
  const [section, whole] = [...sections].findLast(([, { at }]) => at < same) ?? [];
  const block = whole && BLOCK.exec(before.toString("latin1", whole.at, whole.at + BLOCK_SIZE_MAX));
  if (!block || section === undefined) return null;
  const first = whole.at + block[0].length - 1 - block[1]!.length;
  const indent = block[1]!.slice(block[1]!.lastIndexOf("\n") + 1);
  const grown = after.length - before.length;
  const beginsRow = (at: number): boolean =>
    /[\w"']/.test(String.fromCharCode(before[at + indent.length] ?? 0));
  // A merged row would take the place of one that is removed.
  const rowsBefore = before.subarray(first - 1, whole.end);
  if (first > same || (rowsBefore.includes("<") && rowsBefore.includes(`\n${indent}<<`)))
    return null;

  let at = same - indent.length;
  do at = before.lastIndexOf(`\n${indent}`, Math.max(0, at - 2)) + 1;
  while (at > first && !beginsRow(at));
  at = Math.max(at, first);

  const lastChanged = before.length - sameEnd;
  if (lastChanged > whole.end) return null;
  const isEnd = (end: number): boolean => beginsRow(end) && after[end + grown - 1] === NEWLINE;
  let end = lastChanged - 1;
  do end = before.indexOf(`\n${indent}`, end) + 1;
  while (end > 0 && end < whole.end && !isEnd(end));
  end = end === 0 ? whole.end : Math.min(end, whole.end);

  const rows = after.subarray(at, end + grown);
  const isWhole = rows.at(-1) === NEWLINE || end === before.length;
  return isWhole && areRows(rows.toString(), indent) ? { section, span: { at, end }, rows } : null;
}

/** The first line with content begins a row, and none is further to the left. */
function areRows(text: string, indent: string): boolean {
  const lines = text.split("\n").filter((line) => !/^ *(?:#|\r?$)/.test(line));
  const isIndented = lines.every((line) => line.startsWith(indent));
  return isIndented && /^[\w"']/.test(lines[0]?.slice(indent.length) ?? "");
}

/** Lines that end within a part of a text. */
export function countLines(text: Buffer, at = 0, end = text.length): number {
  let count = 0;
  for (let i = at; i < end; i += 1) if (text[i] === NEWLINE) count += 1;
  return count;
}

/** Octets that two texts begin with, and of the rest those that they end with. */
export function findCommonEnds(
  oldSize: number,
  newSize: number,
  isEqual: (oldAt: number, newAt: number, size: number) => boolean,
): readonly [number, number] {
  const size = Math.min(oldSize, newSize);
  const front = longest(size, (from, to) => isEqual(from, from, to - from));
  const back = longest(size - front, (from, to) => isEqual(oldSize - to, newSize - to, to - from));
  return [front, back];
}

/** By bisection, since the engine compares long parts far faster than a loop compares octets. */
function longest(sizeMax: number, isEqual: (from: number, to: number) => boolean): number {
  let low = 0;
  let high = sizeMax;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (isEqual(low, middle)) low = middle;
    else high = middle - 1;
  }
  return low;
}
