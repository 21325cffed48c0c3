// SPDX-License-Identifier: Apache-2.0
/**
 * Formats aligned text for the terminal: tables with a heading, and lists of names and values.
 *
 * Cells are padded first and coloured afterwards, so that escape sequences do not affect the width.
 * Control characters in untrusted text are removed here, in one place: an error message that a
 * prober received from another server must not control the terminal.
 */

export type Style = "plain" | "bold" | "dim" | "good" | "warn" | "bad";

export interface Cell {
  readonly text: string;
  readonly style: Style;
}

export interface Column {
  readonly heading: string;
  readonly right?: true;
}

const SEQUENCES: Readonly<Record<Style, string>> = {
  plain: "",
  bold: "\u001b[1m",
  dim: "\u001b[2m",
  good: "\u001b[32m",
  warn: "\u001b[33m",
  bad: "\u001b[31m",
};

export function cell(text: string | number, style: Style = "plain"): Cell {
  return { text: String(text), style };
}

/** Printable text in a style; control characters come out as `\x1b`. */
export function paint(text: string, style: Style, colour: boolean): string {
  const safe = printable(text);
  const sequence = SEQUENCES[style];
  return colour && sequence !== "" && safe !== "" ? `${sequence}${safe}\u001b[0m` : safe;
}

/** Escapes control characters as `\x1b`, so that a terminal shows them instead of obeying them. */
export function printable(text: string): string {
  return text.replace(
    /[\u0000-\u001f\u007f-\u009f]/g,
    (c) => `\\x${c.charCodeAt(0).toString(16).padStart(2, "0")}`,
  );
}

/** A heading and one line per row, each ended by a line end and without trailing spaces. */
export function tableText(
  columns: readonly Column[],
  rows: readonly (readonly Cell[])[],
  colour: boolean,
): string {
  const heading = columns.map((column) => cell(column.heading, "bold"));
  const allRows = [heading, ...rows];

  // Not Math.max of a spread list: a call cannot have a hundred thousand arguments.
  const widths = columns.map((_, i) =>
    allRows.reduce((width, row) => Math.max(width, widthOf(row[i]?.text ?? "")), 0),
  );

  const formatRow = (row: readonly Cell[]): string => {
    // No padding after the last cell with text.
    const last = row.findLastIndex(({ text }) => text !== "");
    const parts = row.slice(0, last + 1).map(({ text, style }, i) => {
      const padding = " ".repeat((widths[i] ?? 0) - widthOf(text));
      const painted = paint(text, style, colour);
      if (columns[i]?.right === true) return padding + painted;
      return i === last ? painted : painted + padding;
    });
    return `${parts.join("  ")}\n`;
  };
  return allRows.map(formatRow).join("");
}

export function listText(rows: readonly (readonly [string, Cell])[], colour: boolean): string {
  const width = Math.max(...rows.map(([word]) => word.length));
  return rows
    .map(([word, { text, style }]) => {
      const padding = " ".repeat(width - word.length);
      return `${paint(word, "dim", colour)}${padding}  ${paint(text, style, colour)}\n`;
    })
    .join("");
}

/** Characters of the text as it will be printed. */
function widthOf(text: string): number {
  return [...printable(text)].length;
}
