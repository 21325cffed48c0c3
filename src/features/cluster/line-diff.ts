// SPDX-License-Identifier: Apache-2.0
/** The difference of two versions of a file, by lines, with some lines around each change. */
import { diffArrays } from "diff";

export interface DiffLine {
  /** `@` stands for lines that are left out. */
  readonly sign: " " | "-" | "+" | "@";
  readonly text: string;
  /** Its number in each version, from 1; 0 in one that does not have it. */
  readonly before: number;
  readonly after: number;
}

/** Lines in a row that have the same sign. */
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
  const [a, b] = [linesOf(before), linesOf(after)];
  // Equal ends are cut off, so that they are not shown as replaced when the rest is.
  let head = 0;
  while (head < a.length && head < b.length && a[head] === b[head]) head += 1;
  let tail = 0;
  const room = Math.min(a.length, b.length) - head;
  while (tail < room && a[a.length - 1 - tail] === b[b.length - 1 - tail]) tail += 1;
  const runs: Run[] = [
    { sign: " ", lines: a.slice(0, head) },
    ...changed(a.slice(head, a.length - tail), b.slice(head, b.length - tail)),
    { sign: " ", lines: a.slice(a.length - tail) },
  ];
  return hunksOf(runs.filter(({ lines }) => lines.length > 0));
}

/** A line with a network and a comma. No zone file or configuration has one at its start. */
const FEED_LINE = /^"?[\da-f.:]+\/\d+"?\s*[,;]/im;
const FEED_LINES_MAX = 20;

/** The same, but the changes of a geofeed are only counted if they are many. */
export function briefDiff(before: string, after: string): Iterable<DiffLine> {
  if (!FEED_LINE.test(after || before)) return diffTexts(before, after);
  const lines = [...diffTexts(before, after)];
  if (lines.length <= FEED_LINES_MAX) return lines;
  const [a, b] = [new Set(linesOf(before)), new Set(linesOf(after))];
  const common = [...a].filter((line) => b.has(line)).length;
  const text = `geofeed: ${b.size - common} lines added, ${a.size - common} removed`;
  return [{ sign: "@", text, before: 0, after: 0 }];
}

function linesOf(text: string): readonly string[] {
  if (text === "") return [];
  return text.replace(/\n$/, "").split("\n");
}

/** All lines of both texts. */
function changed(a: string[], b: string[]): Run[] {
  const parts = diffArrays(a, b, { maxEditLength: DIFFERENCES_MAX });
  if (parts === undefined) {
    return [
      { sign: "-", lines: a },
      { sign: "+", lines: b },
    ];
  }
  return parts.map(({ added, removed, value }) => {
    return { sign: added ? "+" : removed ? "-" : " ", lines: value };
  });
}

/** Changes with their surroundings, and where each begins. */
function* hunksOf(runs: readonly Run[]): Generator<DiffLine> {
  let [before, after] = [0, 0];
  for (const [i, { sign, lines }] of runs.entries()) {
    const head = i === 0 ? 0 : CONTEXT;
    const tail = i === runs.length - 1 ? 0 : CONTEXT;
    const skipped = sign === " " ? lines.length - head - tail : 0;
    for (let at = 0; at < lines.length; at += 1) {
      if (at === head && skipped > 0) {
        if (tail === 0) return;
        [at, before, after] = [at + skipped, before + skipped, after + skipped];
        yield { sign: "@", text: `line ${before + 1}`, before: 0, after: 0 };
      }
      if (sign !== "+") before += 1;
      if (sign !== "-") after += 1;
      const place = { before: sign === "+" ? 0 : before, after: sign === "-" ? 0 : after };
      yield { sign, text: lines[at]!, ...place };
    }
  }
}
