// SPDX-License-Identifier: Apache-2.0
/**
 * Places the marks of POPs and their names, in pixels.
 *
 * Invariants
 *   L1  Each POP is in exactly one mark, and each mark has a label inside the picture.
 *   L2  Marks and labels do not cover each other: a mark steps aside, and a label moves away on a line.
 *   L3  Where that is not enough, neighbours of one kind share a mark: quiet ones first, and urgent
 *       ones only if they do not fit even then.
 */
import type { Size } from "./camera.ts";
import type { Point } from "./projection.ts";

export interface Spot extends Point {
  /** Only spots of the same kind share a mark. */
  readonly kind: string;
  readonly isUrgent: boolean;
}

/** Of the mark and the label of some spots. */
export interface Measures extends Size {
  readonly radius: number;
}

/** By its middle. */
export interface Box extends Point, Size {}

export interface Mark<T> extends Point {
  readonly spots: readonly T[];
  readonly radius: number;
  /** Where it belongs, if it has stepped aside. */
  readonly home: Point;
  readonly label: Box;
  /** The label is so far away that it needs a line. */
  readonly hasLine: boolean;
}

/** Distances within which quiet spots, and urgent ones, share a mark. They are tried in this order. */
const REACHES = [
  [0, 0],
  [6, 0],
  [12, 0],
  [20, 0],
  [30, 0],
  [44, 0],
  [64, 0],
  [96, 0],
  [96, 20],
  [96, 44],
  [128, 96],
  [256, 256],
] as const;

/** How far a mark steps aside, and how far a label is from its mark. */
const STEPS = [0, 4, 8, 12, 16];
const URGENT_STEPS = [...STEPS, 24, 32, 44, 60];
const GAPS = [3, 12, 22, 34, 48, 64, 82];
/** Right, left, above, below, and then between them. */
const DIRECTIONS = [0, 8, 12, 4, 14, 2, 10, 6, 15, 1, 9, 7, 13, 3, 11, 5].map((n) => ({
  x: Math.cos((n * Math.PI) / 8),
  y: Math.sin((n * Math.PI) / 8),
}));
/** Square pixels for each mark, below which the map is not readable. */
const ROOM = 3600;

/** The most important spots come first, and get the best places. `taken` is covered by other things. */
export function placeMarks<T extends Spot>(
  spots: readonly T[],
  size: Size,
  measure: (spots: readonly T[]) => Measures,
  taken: readonly Box[] = [],
): readonly Mark<T>[] {
  for (const [quiet, urgent] of REACHES) {
    const groups = gather(spots, quiet, urgent);
    if (groups.length * ROOM > size.width * size.height) continue;
    const marks = place(groups, size, measure, taken);
    if (marks !== null) return marks;
  }
  // In a picture of the size of a stamp L1 goes before L2.
  return gather(spots, Infinity, Infinity).map((group) => {
    const { radius, ...text } = measure(group);
    const home = middleOf(group);
    const label = inside({ ...text, x: home.x, y: home.y + radius + text.height / 2 }, size);
    return { ...home, home, spots: group, radius, label, hasLine: false };
  });
}

function gather<T extends Spot>(spots: readonly T[], quiet: number, urgent: number): T[][] {
  const groups: T[][] = [];
  for (const spot of spots) {
    const reach = spot.isUrgent ? urgent : quiet;
    const isNear = ([first]: T[]) => first!.kind === spot.kind && distance(first!, spot) < reach;
    const group = reach === 0 ? undefined : groups.find(isNear);
    if (group === undefined) groups.push([spot]);
    else group.push(spot);
  }
  return groups;
}

/** Null if something finds no place. */
function place<T extends Spot>(
  groups: readonly (readonly T[])[],
  size: Size,
  measure: (spots: readonly T[]) => Measures,
  given: readonly Box[],
): readonly Mark<T>[] | null {
  const taken = [...given];
  const bare: (Omit<Mark<T>, "label" | "hasLine"> & { readonly text: Size })[] = [];
  for (const spots of groups) {
    const { radius, ...text } = measure(spots);
    const home = middleOf(spots);
    const steps = spots[0]!.isUrgent || spots.length > 1 ? URGENT_STEPS : STEPS;
    const box = placeBeside({ ...home, width: 2 * radius, height: 2 * radius }, steps, size, taken);
    if (box === undefined) return null;
    taken.push(box);
    bare.push({ x: box.x, y: box.y, spots, radius, home, text });
  }
  // Crowded marks choose before their neighbours, which have more choice.
  const crowd = new Map(bare.map((a) => [a, bare.filter((b) => distance(a, b) < 40).length]));
  const urgency = (one: (typeof bare)[number]): number => (one.spots[0]!.isUrgent ? 1 : 0);
  bare.sort((a, b) => urgency(b) - urgency(a) || crowd.get(b)! - crowd.get(a)!);
  const lines: Box[] = [];
  const marks: Mark<T>[] = [];
  for (const { text, ...mark } of bare) {
    const found = placeLabel(mark, text, size, taken, lines);
    if (found === null) return null;
    taken.push(found.label);
    lines.push(...found.line);
    marks.push({ ...mark, label: found.label, hasLine: found.line.length > 0 });
  }
  return marks;
}

function placeBeside(box: Box, steps: readonly number[], size: Size, taken: readonly Box[]) {
  return steps
    .values()
    .flatMap((step) => DIRECTIONS.map(({ x, y }) => ({ x: box.x + step * x, y: box.y + step * y })))
    .map((at) => inside({ ...box, ...at }, size))
    .find((one) => !taken.some((other) => overlap(one, other)));
}

/** Pixels between the points of a line that are tested. */
const DOT = 4;
/** A line through something else is as bad as one that is so much longer, for each of its points. */
const CROSSING = 9;

/** The free place with the shortest line that crosses the least. */
function placeLabel(
  mark: Point & { readonly radius: number },
  text: Size,
  size: Size,
  taken: readonly Box[],
  lines: readonly Box[],
): { label: Box; line: readonly Box[] } | null {
  const reach = mark.radius + GAPS.at(-1)! + text.width;
  const around = { ...mark, width: 2 * reach, height: 2 * reach };
  const near = taken.filter((one) => overlap(one, around));
  const nearLines = lines.filter((one) => overlap(one, around));
  let best = null;
  let least = Infinity;
  for (const gap of GAPS) {
    for (const way of gap < least ? DIRECTIONS : []) {
      const along = (by: number) => ({ x: mark.x + by * way.x, y: mark.y + by * way.y });
      const end = along(mark.radius + gap);
      // The label touches the end of the line with the side that faces the mark.
      const side = (part: number): number => Math.max(-1, Math.min(1, 2 * part)) / 2;
      const [x, y] = [end.x + side(way.x) * text.width, end.y + side(way.y) * text.height];
      const label = inside({ ...text, x, y }, size);
      if (near.some((one) => overlap(label, one))) continue;
      const line = Array.from({ length: Math.floor(gap / DOT) }, (_, i) => ({
        ...along(mark.radius + DOT * (i + 1)),
        width: 1,
        height: 1,
      }));
      const crossed =
        line.filter((dot) => near.some((one) => overlap(dot, one))).length +
        nearLines.filter((dot) => overlap(label, dot)).length;
      const cost = gap + CROSSING * crossed;
      if (cost < least) [best, least] = [{ label, line }, cost];
    }
  }
  return best;
}

function inside(box: Box, { width, height }: Size): Box {
  const x = Math.max(box.width / 2, Math.min(width - box.width / 2, box.x));
  return { ...box, x, y: Math.max(box.height / 2, Math.min(height - box.height / 2, box.y)) };
}

function middleOf(points: readonly Point[]): Point {
  const mean = (key: "x" | "y") => points.reduce((sum, one) => sum + one[key], 0) / points.length;
  return { x: mean("x"), y: mean("y") };
}

export const distance = (a: Point, b: Point): number => Math.hypot(a.x - b.x, a.y - b.y);

export function overlap(a: Box, b: Box): boolean {
  return (
    2 * Math.abs(a.x - b.x) < a.width + b.width && 2 * Math.abs(a.y - b.y) < a.height + b.height
  );
}
