// SPDX-License-Identifier: Apache-2.0
/** The difference of two versions of a file, by lines, with some lines around each change. */
import { diffArrays } from "diff";

export interface DiffLine {
  readonly sign: " " | "-" | "+" | "@";
  readonly text: string;
}

/** Lines around a change. */
const CONTEXT = 3;
/** Texts with more differences are shown as replaced: the time grows with the square of this. */
const DIFFERENCES_MAX = 1000;

/** Empty for equal texts. */
export function diffTexts(before: string, after: string): readonly DiffLine[] {
  if (before === after) return [];
  const [a, b] = [linesOf(before), linesOf(after)];
  // Equal ends are cut off, so that they are not shown as replaced when the rest is.
  let head = 0;
  while (head < a.length && head < b.length && a[head] === b[head]) head += 1;
  let tail = 0;
  const room = Math.min(a.length, b.length) - head;
  while (tail < room && a[a.length - 1 - tail] === b[b.length - 1 - tail]) tail += 1;
  const middle = changed(a.slice(head, a.length - tail), b.slice(head, b.length - tail));
  return hunksOf([
    ...signed(" ", a.slice(0, head)),
    ...middle,
    ...signed(" ", a.slice(a.length - tail)),
  ]);
}

function linesOf(text: string): readonly string[] {
  if (text === "") return [];
  return text.replace(/\n$/, "").split("\n");
}

/** All lines of both texts, each with its sign. */
function changed(a: string[], b: string[]): DiffLine[] {
  const parts = diffArrays(a, b, { maxEditLength: DIFFERENCES_MAX });
  if (parts === undefined) return [...signed("-", a), ...signed("+", b)];
  return parts.flatMap(({ added, removed, value }) =>
    signed(added ? "+" : removed ? "-" : " ", value),
  );
}

function signed(sign: DiffLine["sign"], lines: readonly string[]): DiffLine[] {
  return lines.map((text) => ({ sign, text }));
}

/** Changes with their surroundings, and where each begins. */
function hunksOf(lines: readonly DiffLine[]): readonly DiffLine[] {
  const near = new Uint8Array(lines.length);
  lines.forEach(({ sign }, i) => {
    if (sign !== " ") near.fill(1, Math.max(0, i - CONTEXT), i + CONTEXT + 1);
  });
  const shown: DiffLine[] = [];
  let line = 0;
  lines.forEach((one, i) => {
    if (one.sign !== "+") line += 1;
    if (near[i] !== 1) return;
    if (i > 0 && near[i - 1] !== 1) shown.push({ sign: "@", text: `line ${line}` });
    shown.push(one);
  });
  return shown;
}
