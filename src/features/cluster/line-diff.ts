// SPDX-License-Identifier: Apache-2.0
/** Compares two versions of a file line by line, with some lines of context around each change. */
import { diffArrays } from "diff";

export interface DiffLine {
  /** `@` marks a gap of omitted lines. */
  readonly sign: " " | "-" | "+" | "@";
  readonly text: string;
  /** The line's number in each version, from 1; 0 in a version that lacks it. */
  readonly before: number;
  readonly after: number;
}

interface Run {
  readonly sign: " " | "-" | "+";
  readonly lines: readonly string[];
}

/** Lines around a change. */
const CONTEXT = 3;
/** Texts with more differences are shown as replaced: the time grows with the square of this. */
const DIFFERENCES_MAX = 1000;

export function diffTexts(before: string, after: string): Iterable<DiffLine> {
  if (before === after) return [];
  const [oldLines, newLines] = [splitLines(before), splitLines(after)];

  // The common beginning and end are cut off first, so that they are not shown as replaced when the
  // rest is.
  let head = 0;
  while (head < oldLines.length && head < newLines.length && oldLines[head] === newLines[head])
    head += 1;
  let tail = 0;
  const tailMax = Math.min(oldLines.length, newLines.length) - head;
  while (
    tail < tailMax &&
    oldLines[oldLines.length - 1 - tail] === newLines[newLines.length - 1 - tail]
  )
    tail += 1;

  const runs: Run[] = [
    { sign: " ", lines: oldLines.slice(0, head) },
    ...diffLines(
      oldLines.slice(head, oldLines.length - tail),
      newLines.slice(head, newLines.length - tail),
    ),
    { sign: " ", lines: oldLines.slice(oldLines.length - tail) },
  ];
  return yieldHunks(runs.filter(({ lines }) => lines.length > 0));
}

/**
 * Recognizes a geofeed by a line that starts with a network and a separator. No zone file or
 * configuration has such a line.
 */
const FEED_LINE = /^"?[\da-f.:]+\/\d+"?\s*[,;]/im;
const FEED_LINES_MAX = 20;

/** Like `diffTexts`, but many changes of a geofeed are only counted. */
export function briefDiff(before: string, after: string): Iterable<DiffLine> {
  if (!FEED_LINE.test(after || before)) return diffTexts(before, after);
  const lines = [...diffTexts(before, after)];
  if (lines.length <= FEED_LINES_MAX) return lines;

  const [oldLines, newLines] = [new Set(splitLines(before)), new Set(splitLines(after))];
  const common = [...oldLines].filter((line) => newLines.has(line)).length;
  const text = `geofeed: ${newLines.size - common} lines added, ${oldLines.size - common} removed`;
  return [{ sign: "@", text, before: 0, after: 0 }];
}

function splitLines(text: string): readonly string[] {
  if (text === "") return [];
  return text.replace(/\n$/, "").split("\n");
}

function diffLines(oldLines: string[], newLines: string[]): Run[] {
  const parts = diffArrays(oldLines, newLines, { maxEditLength: DIFFERENCES_MAX });
  // Undefined means more than `DIFFERENCES_MAX` differences.
  if (parts === undefined) {
    return [
      { sign: "-", lines: oldLines },
      { sign: "+", lines: newLines },
    ];
  }

  return parts.map(({ added, removed, value }) => {
    if (added) return { sign: "+", lines: value };
    return { sign: removed ? "-" : " ", lines: value };
  });
}

/**
 * Yields the changed lines with their context. Of a run of equal lines, the first three and the
 * last three are shown, except at the beginning and the end of the file. The gap between them
 * becomes an `@` line with the number of the next line.
 */
function* yieldHunks(runs: readonly Run[]): Generator<DiffLine> {
  // The numbers of the last line that was passed, in each version.
  let [before, after] = [0, 0];
  for (const [i, { sign, lines }] of runs.entries()) {
    const shownAtStart = i === 0 ? 0 : CONTEXT;
    const shownAtEnd = i === runs.length - 1 ? 0 : CONTEXT;
    const skipped = sign === " " ? lines.length - shownAtStart - shownAtEnd : 0;

    for (let index = 0; index < lines.length; index += 1) {
      if (index === shownAtStart && skipped > 0) {
        // The rest of the file is unchanged.
        if (shownAtEnd === 0) return;
        [index, before, after] = [index + skipped, before + skipped, after + skipped];
        yield { sign: "@", text: `line ${before + 1}`, before: 0, after: 0 };
      }

      if (sign !== "+") before += 1;
      if (sign !== "-") after += 1;
      const place = { before: sign === "+" ? 0 : before, after: sign === "-" ? 0 : after };
      yield { sign, text: lines[index]!, ...place };
    }
  }
}
