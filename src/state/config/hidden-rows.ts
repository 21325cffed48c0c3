// SPDX-License-Identifier: Apache-2.0
/**
 * Hides the rows of a YAML text that an edit leaves alone, because the library that keeps comments
 * is slow for thousands of them. A row is an entry on one line, such as `fra1: { v4: 192.0.2.1 }`.
 *
 * Rows are found by their look, so the caller must check the value of the restored text.
 */

/** Indentation and key of a row without anchors, aliases and escapes. */
const ROW = /^( +)([\w.-]+): (?:[\w.-]+|\{[^&*\\]*\})(?: +#.*)?$/;
/** Shorter runs of rows are not worth hiding. */
const RUN_MIN = 16;
const MARK = "azimuth-hidden-rows-";

export interface HiddenRows {
  /** One entry stands for each run of rows. */
  readonly text: string;
  /** Puts the rows back, with the indentation that their entry has now. */
  restore(edited: string): string;
}

export function hideRows(text: string, changedKeys: readonly string[]): HiddenRows {
  const changed = new Set(changedKeys);
  // Neighbouring rows with the same indentation. Any other line is a run of its own, without one.
  const runs: { readonly indent: string | null; readonly lines: string[] }[] = [];
  for (const line of text.split("\n")) {
    const row = ROW.exec(line);
    const indent = row === null || changed.has(row[2]!) ? null : row[1]!;
    if (indent === null || runs.at(-1)?.indent !== indent) runs.push({ indent, lines: [] });
    runs.at(-1)!.lines.push(line);
  }

  const shown = runs.flatMap(({ indent, lines }, i) =>
    lines.length < RUN_MIN ? lines : `${indent}${MARK}${i}: 0`,
  );
  return {
    text: shown.join("\n"),
    restore: (edited) =>
      edited.replace(new RegExp(`^( +)${MARK}(\\d+): 0$`, "gm"), (entry, indent, i) =>
        (runs[i]?.lines ?? [entry]).map((line) => indent + line.trimStart()).join("\n"),
      ),
  };
}
