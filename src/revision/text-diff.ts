// SPDX-License-Identifier: Apache-2.0
/**
 * The difference of two texts by lines, as diff(1) shows it with -u: the fewest lines that make one of
 * the other (Myers, "An O(ND) Difference Algorithm and Its Variations", 1986).
 */

export interface DiffLine {
  readonly sign: " " | "-" | "+" | "@";
  readonly text: string;
}

/** Lines around a change. */
const CONTEXT = 3;
/** Texts with more differences are shown as replaced: nobody reads them, and they take long. */
const DIFFERENCES_MAX = 1000;

/** Empty for equal texts. */
export function diffTexts(before: string, after: string): readonly DiffLine[] {
  if (before === after) return [];
  const [a, b] = [linesOf(before), linesOf(after)];
  let head = 0;
  while (head < a.length && head < b.length && a[head] === b[head]) head += 1;
  let tail = 0;
  const room = Math.min(a.length, b.length) - head;
  while (tail < room && a[a.length - 1 - tail] === b[b.length - 1 - tail]) tail += 1;
  const middle = changed(a.slice(head, a.length - tail), b.slice(head, b.length - tail));
  const same = (lines: readonly string[]): DiffLine[] => lines.map((text) => ({ sign: " ", text }));
  return hunksOf([...same(a.slice(0, head)), ...middle, ...same(a.slice(a.length - tail))]);
}

function linesOf(text: string): readonly string[] {
  if (text === "") return [];
  return text.replace(/\n$/, "").split("\n");
}

/** All lines of both texts, each with its sign. */
function changed(a: readonly string[], b: readonly string[]): DiffLine[] {
  const whole = (): DiffLine[] => [
    ...a.map((text): DiffLine => ({ sign: "-", text })),
    ...b.map((text): DiffLine => ({ sign: "+", text })),
  ];
  if (a.length === 0 || b.length === 0) return whole();
  const trace = walk(a, b);
  if (trace === null) return whole();
  const lines: DiffLine[] = [];
  let [x, y] = [a.length, b.length];
  for (let d = trace.length - 1; d >= 0; d -= 1) {
    const reach = trace[d]!;
    const k = x - y;
    const isDown = k === -d || (k !== d && reach[d + k]! < reach[d + k + 2]!);
    const from = isDown ? k + 1 : k - 1;
    const fromX = d === 0 ? 0 : reach[d + from + 1]!;
    const fromY = d === 0 ? 0 : fromX - from;
    while (x > fromX && y > fromY) {
      x -= 1;
      y -= 1;
      lines.push({ sign: " ", text: a[x]! });
    }
    if (d === 0) break;
    if (isDown) lines.push({ sign: "+", text: b[fromY]! });
    else lines.push({ sign: "-", text: a[fromX]! });
    [x, y] = [fromX, fromY];
  }
  return lines.reverse();
}

/**
 * For each number of differences d the farthest x on each diagonal before its step: of diagonal k at
 * d + 1 + k. Null if there are too many.
 */
function walk(a: readonly string[], b: readonly string[]): readonly Int32Array[] | null {
  const trace: Int32Array[] = [];
  let reach = new Int32Array(3);
  for (let d = 0; d <= DIFFERENCES_MAX; d += 1) {
    trace.push(reach);
    const next = new Int32Array(2 * d + 5);
    for (let k = -d; k <= d; k += 2) {
      const isDown = k === -d || (k !== d && reach[d + k]! < reach[d + k + 2]!);
      let x = d === 0 ? 0 : isDown ? reach[d + k + 2]! : reach[d + k]! + 1;
      while (x < a.length && x - k < b.length && a[x] === b[x - k]) x += 1;
      next[d + 2 + k] = x;
      if (x >= a.length && x - k >= b.length) return trace;
    }
    reach = next;
  }
  return null;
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
