// SPDX-License-Identifier: Apache-2.0
/**
 * Compares two texts of a configuration, and finds the rows of one section in which they differ.
 *
 * Nothing is parsed here. In a block mapping, whatever continues a value is indented more than its key
 * (YAML 1.2 §8.2.2). So the beginning of a line shows whether a section or a row begins there.
 *
 * Invariant
 *   E1  If the old text is valid, the rows mean the same by themselves as in the whole text, and no
 *       other part of the text changes its meaning. Where that is in doubt, nothing is found.
 */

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
  readonly rows: string;
}

/** The sections of a text in their order; null if it is no plain block mapping. */
export function sectionsIn(text: string): ReadonlyMap<string, Span> | null {
  // A list may be as far to the left as its key. The mark of the document is no section either.
  const later = [...text.matchAll(/\n[^ #\r\n-]/g)].map(({ index }) => index + 1);
  const starts = /^[^ #\r\n-]/.test(text) ? [0, ...later] : later;
  const sections = new Map<string, Span>();
  for (const [i, at] of starts.entries()) {
    const name = matchAt(/([A-Za-z]\w*):(?:\s|$)/y, text, at)?.[1];
    if (name === undefined) return null;
    sections.set(name, { at, end: starts[i + 1] ?? text.length });
  }
  return sections;
}

/** The key of a section, lines without content, and the indent of its first row. */
const BLOCK = /\w+:(?: +#.*| *)\r?\n((?: *(?:#.*)?\r?\n)* +)[\w"']/y;

/** Null unless the texts differ only in rows of one section. `sections` are those of `before`. */
export function editedRows(
  before: string,
  after: string,
  sections: ReadonlyMap<string, Span>,
): EditedRows | null {
  const [same, sameEnd] = commonEnds(before, after);
  const [section, whole] = [...sections].findLast(([, { at }]) => at < same) ?? [];
  const block = whole && matchAt(BLOCK, before, whole.at);
  if (!block || section === undefined) return null;
  const first = whole.at + block[0].length - 1 - block[1]!.length;
  const indent = block[1]!.slice(block[1]!.lastIndexOf("\n") + 1);
  const grown = after.length - before.length;
  const beginsRow = (at: number) => matchAt(/[\w"']/y, before, at + indent.length) !== null;
  // A merged row would take the place of one that is removed.
  if (first > same || before.slice(first - 1, whole.end).includes(`\n${indent}<<`)) return null;

  let at = same - indent.length;
  do at = before.lastIndexOf(`\n${indent}`, at - 2) + 1;
  while (at > first && !beginsRow(at));
  at = Math.max(at, first);

  const lastChanged = before.length - sameEnd;
  if (lastChanged > whole.end) return null;
  const isEnd = (end: number): boolean => beginsRow(end) && after[end + grown - 1] === "\n";
  let end = lastChanged - 1;
  do end = before.indexOf(`\n${indent}`, end) + 1;
  while (end > 0 && end < whole.end && !isEnd(end));
  end = end === 0 ? whole.end : Math.min(end, whole.end);

  const rows = after.slice(at, end + grown);
  const isWhole = rows.endsWith("\n") || end === before.length;
  return isWhole && areRows(rows, indent) ? { section, span: { at, end }, rows } : null;
}

/** The first line with content begins a row, and none is further to the left. */
function areRows(text: string, indent: string): boolean {
  const lines = text.split("\n").filter((line) => !/^ *(?:#|\r?$)/.test(line));
  const isIndented = lines.every((line) => line.startsWith(indent));
  return isIndented && /^[\w"']/.test(lines[0]?.slice(indent.length) ?? "");
}

/** Characters that both texts begin with, and of the rest those that they end with. */
function commonEnds(a: string, b: string): readonly [number, number] {
  const size = Math.min(a.length, b.length);
  const front = longest(size, (from, to) => a.slice(from, to) === b.slice(from, to));
  const tail = (text: string, from: number, to: number): string =>
    text.slice(text.length - to, text.length - from);
  return [front, longest(size - front, (from, to) => tail(a, from, to) === tail(b, from, to))];
}

/** By bisection, since the engine compares long slices far faster than a loop compares characters. */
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

function matchAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}
