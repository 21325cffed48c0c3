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

/** Consecutive lines with the same sign. */
interface Run {
  readonly sign: " " | "-" | "+";
  readonly lines: readonly string[];
}

/** Lines around a change. */
const CONTEXT = 3;
/** Texts with more differences are shown as replaced: the time grows with the square of this. */
const DIFFERENCES_MAX = 1000;

/** Empty for equal texts. */
export function diffTexts(before: string, after: string): Iterable<DiffLine> {
  if (before === after) return [];
  const [a, b] = [splitLines(before), splitLines(after)];

  // The common beginning and end are cut off first, so that they are not shown as replaced when the
  // rest is.
  let head = 0;
  while (head < a.length && head < b.length && a[head] === b[head]) head += 1;
  let tail = 0;
  const tailMax = Math.min(a.length, b.length) - head;
  while (tail < tailMax && a[a.length - 1 - tail] === b[b.length - 1 - tail]) tail += 1;

  const runs: Run[] = [
    { sign: " ", lines: a.slice(0, head) },
    ...diffLines(a.slice(head, a.length - tail), b.slice(head, b.length - tail)),
    { sign: " ", lines: a.slice(a.length - tail) },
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

  const [a, b] = [new Set(splitLines(before)), new Set(splitLines(after))];
  const common = [...a].filter((line) => b.has(line)).length;
  const text = `geofeed: ${b.size - common} lines added, ${a.size - common} removed`;
  return [{ sign: "@", text, before: 0, after: 0 }];
}

function splitLines(text: string): readonly string[] {
  if (text === "") return [];
  return text.replace(/\n$/, "").split("\n");
}

/** Divides all lines of both texts into runs of equal, removed and added lines. */
function diffLines(a: string[], b: string[]): Run[] {
  const parts = diffArrays(a, b, { maxEditLength: DIFFERENCES_MAX });
  if (parts === undefined) {
    return [
      { sign: "-", lines: a },
      { sign: "+", lines: b },
    ];
  }

  return parts.map(({ added, removed, value }) => {
    if (added) return { sign: "+", lines: value };
    return { sign: removed ? "-" : " ", lines: value };
  });
}

/**
 * Yields the changed lines with their context. A gap is replaced by an `@` line with the number of
 * the next line.
 */
function* yieldHunks(runs: readonly Run[]): Generator<DiffLine> {
  let [before, after] = [0, 0];
  for (const [i, { sign, lines }] of runs.entries()) {
    const head = i === 0 ? 0 : CONTEXT;
    const tail = i === runs.length - 1 ? 0 : CONTEXT;
    const skipped = sign === " " ? lines.length - head - tail : 0;

    for (let index = 0; index < lines.length; index += 1) {
      if (index === head && skipped > 0) {
        if (tail === 0) return;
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
