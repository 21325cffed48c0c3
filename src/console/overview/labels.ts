// SPDX-License-Identifier: Apache-2.0
/**
 * Selects the POPs whose names are shown on a crowded map: in order, those whose name covers
 * nothing else.
 */

export interface Labelled {
  readonly text: string;
  /** Pixels: the middle of the mark, and its radius. */
  readonly x: number;
  readonly y: number;
  readonly radius: number;
}

interface Box {
  readonly left: number;
  readonly right: number;
  readonly top: number;
  readonly bottom: number;
}

/** Pixels of a letter, and of a line. */
const LETTER = 9;
const LINE = 15;

/** Indices of those that get a label, right of their mark. The most important come first in `marks`. */
export function placeLabels(marks: readonly Labelled[], width: number): ReadonlySet<number> {
  const taken = marks.map(
    ({ x, y, radius }): Box => ({
      left: x - radius,
      right: x + radius,
      top: y - radius,
      bottom: y + radius,
    }),
  );
  const placed = new Set<number>();
  marks.forEach(({ text, x, y, radius }, i) => {
    const left = x + radius + 1;
    const box = {
      left,
      right: left + [...text].length * LETTER,
      top: y - LINE / 2,
      bottom: y + LINE / 2,
    };
    if (box.right > width || taken.some((other, j) => j !== i && overlap(box, other))) return;
    taken.push(box);
    placed.add(i);
  });
  return placed;
}

function overlap(a: Box, b: Box): boolean {
  return a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
}
