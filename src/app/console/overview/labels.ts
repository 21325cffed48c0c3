// SPDX-License-Identifier: Apache-2.0
/**
 * Lays out the POPs on the map so that they do not overlap. A spot is the true position of a POP,
 * in pixels. A mark is the symbol that is drawn for one or more spots, and its label is the text
 * beside it.
 *
 * Invariants
 *   L1  Each POP is in exactly one mark, and each mark has a label inside the picture.
 *   L2  Marks and labels do not cover each other: a mark is shifted aside, and a label moves away
 *       with a line to its mark.
 *   L3  Where that is not enough, neighbours of one kind share a mark: healthy ones first, and
 *       urgent ones only if they do not fit even then.
 */
import type { Size } from "./camera.ts";
import type { Point } from "./projection.ts";

export interface Spot extends Point {
  /** Only spots of the same kind share a mark. */
  readonly kind: string;
  /** The POP has a problem, or the user has selected it. */
  readonly isUrgent: boolean;
}

/** The radius of a mark, and the size of its label. */
export interface Measures extends Size {
  readonly radius: number;
}

/** A rectangle, given by its centre and size. */
export interface Box extends Point, Size {}

export interface Mark<T> extends Point {
  readonly spots: readonly T[];
  readonly radius: number;
  /** The true position, from which the mark may have been shifted. */
  readonly home: Point;
  readonly label: Box;
  /** The label is so far away that it needs a line. */
  readonly hasLine: boolean;
}

/**
 * Pairs of distances in pixels within which ordinary spots, and urgent ones, share a mark; 0 merges
 * none. They are tried in this order until all marks fit.
 */
const MERGE_DISTANCES = [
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

/** The distances by which a mark may be shifted. */
const SHIFTS = [0, 4, 8, 12, 16];
const URGENT_SHIFTS = [...SHIFTS, 24, 32, 44, 60];
/** The distances that a label may have from its mark. */
const LABEL_GAPS = [3, 12, 22, 34, 48, 64, 82];
/**
 * Unit vectors in order of preference: right, left, above, below, and then between them. The
 * numbers are sixteenths of a turn, clockwise from the right.
 */
const DIRECTIONS = [0, 8, 12, 4, 14, 2, 10, 6, 15, 1, 9, 7, 13, 3, 11, 5].map((n) => ({
  x: Math.cos((n * Math.PI) / 8),
  y: Math.sin((n * Math.PI) / 8),
}));
/** With fewer square pixels than this for each mark, the map is not readable. */
const AREA_PER_MARK = 3600;

/**
 * Lays out marks and labels. Earlier spots get the better places. `taken` lists areas that are
 * already covered.
 */
export function placeMarks<T extends Spot>(
  spots: readonly T[],
  size: Size,
  measure: (spots: readonly T[]) => Measures,
  taken: readonly Box[] = [],
): readonly Mark<T>[] {
  for (const [ordinaryReach, urgentReach] of MERGE_DISTANCES) {
    const groups = groupNearbySpots(spots, ordinaryReach, urgentReach);
    if (groups.length * AREA_PER_MARK > size.width * size.height) continue;
    const marks = placeGroups(groups, size, measure, taken);
    if (marks !== null) return marks;
  }

  // In a tiny picture, showing every POP (L1) matters more than avoiding overlaps (L2).
  return groupNearbySpots(spots, Infinity, Infinity).map((group) => {
    const { radius, ...text } = measure(group);
    const home = findCentre(group);
    const label = clampToPicture(
      { ...text, x: home.x, y: home.y + radius + text.height / 2 },
      size,
    );
    return { ...home, home, spots: group, radius, label, hasLine: false };
  });
}

/**
 * Puts each spot into the first group whose first spot has its kind and is within reach, or else
 * into a new group.
 */
function groupNearbySpots<T extends Spot>(
  spots: readonly T[],
  ordinaryReach: number,
  urgentReach: number,
): T[][] {
  const groups: T[][] = [];
  for (const spot of spots) {
    const reach = spot.isUrgent ? urgentReach : ordinaryReach;
    const isNear = ([first]: T[]) => first!.kind === spot.kind && distance(first!, spot) < reach;
    const group = reach === 0 ? undefined : groups.find(isNear);
    if (group === undefined) groups.push([spot]);
    else group.push(spot);
  }
  return groups;
}

/** Places a mark for each group, and then the labels. Returns null if one of them does not fit. */
function placeGroups<T extends Spot>(
  groups: readonly (readonly T[])[],
  size: Size,
  measure: (spots: readonly T[]) => Measures,
  covered: readonly Box[],
): readonly Mark<T>[] | null {
  const taken = [...covered];
  const unlabelled: (Omit<Mark<T>, "label" | "hasLine"> & { readonly text: Size })[] = [];
  for (const spots of groups) {
    const { radius, ...text } = measure(spots);
    const home = findCentre(spots);
    // Urgent marks and groups may be shifted further.
    const shifts = spots[0]!.isUrgent || spots.length > 1 ? URGENT_SHIFTS : SHIFTS;
    const box = placeBeside(
      { ...home, width: 2 * radius, height: 2 * radius },
      shifts,
      size,
      taken,
    );
    if (box === undefined) return null;
    taken.push(box);
    unlabelled.push({ x: box.x, y: box.y, spots, radius, home, text });
  }

  // Urgent marks get their labels first. Then come those with the most marks within 40 pixels,
  // because they have the fewest free places.
  const neighbourCounts = new Map(
    unlabelled.map((a) => [a, unlabelled.filter((b) => distance(a, b) < 40).length]),
  );
  const urgency = (mark: (typeof unlabelled)[number]): number => (mark.spots[0]!.isUrgent ? 1 : 0);
  unlabelled.sort(
    (a, b) => urgency(b) - urgency(a) || neighbourCounts.get(b)! - neighbourCounts.get(a)!,
  );

  const lines: Box[] = [];
  const marks: Mark<T>[] = [];
  for (const { text, ...mark } of unlabelled) {
    const placed = placeLabel(mark, text, size, taken, lines);
    if (placed === null) return null;
    taken.push(placed.label);
    lines.push(...placed.line);
    marks.push({ ...mark, label: placed.label, hasLine: placed.line.length > 0 });
  }
  return marks;
}

/** Returns the box at the first shift where it covers nothing, or undefined. */
function placeBeside(box: Box, shifts: readonly number[], size: Size, taken: readonly Box[]) {
  return shifts
    .values()
    .flatMap((step) => DIRECTIONS.map(({ x, y }) => ({ x: box.x + step * x, y: box.y + step * y })))
    .map((centre) => clampToPicture({ ...box, ...centre }, size))
    .find((candidate) => !taken.some((other) => overlap(candidate, other)));
}

/** Pixels between the points of a line that are tested. */
const DOT_SPACING = 4;
/** Each point at which a line crosses something costs as much as this many pixels of length. */
const CROSSING_COST = 9;

/**
 * Finds the free place for a label whose line is shortest and crosses least, or null if none is
 * free. It tries each gap in each direction. A line is represented as a row of tiny boxes ("dots"),
 * and has none at the smallest gap. `text` is the size of the label, `size` that of the picture,
 * and `lines` has the dots of earlier lines.
 */
function placeLabel(
  mark: Point & { readonly radius: number },
  text: Size,
  size: Size,
  taken: readonly Box[],
  lines: readonly Box[],
): { label: Box; line: readonly Box[] } | null {
  // Only obstacles within reach of the mark need testing.
  const reach = mark.radius + LABEL_GAPS.at(-1)! + text.width;
  const around = { ...mark, width: 2 * reach, height: 2 * reach };
  const near = taken.filter((box) => overlap(box, around));
  const nearLines = lines.filter((dot) => overlap(dot, around));

  let best = null;
  let bestCost = Infinity;
  for (const gap of LABEL_GAPS) {
    // A place costs at least its gap, so a gap that cannot beat the best cost is skipped.
    for (const direction of gap < bestCost ? DIRECTIONS : []) {
      const along = (by: number) => ({
        x: mark.x + by * direction.x,
        y: mark.y + by * direction.y,
      });
      const end = along(mark.radius + gap);
      // The label touches the end of the line with the side that faces the mark. `side` gives the
      // offset of the label's centre, from -0.5 to 0.5 of its width or height.
      const side = (part: number): number => Math.max(-1, Math.min(1, 2 * part)) / 2;
      const [x, y] = [
        end.x + side(direction.x) * text.width,
        end.y + side(direction.y) * text.height,
      ];
      const label = clampToPicture({ ...text, x, y }, size);
      if (near.some((box) => overlap(label, box))) continue;

      const line = Array.from({ length: Math.floor(gap / DOT_SPACING) }, (_, i) => ({
        ...along(mark.radius + DOT_SPACING * (i + 1)),
        width: 1,
        height: 1,
      }));
      // Counts the dots of this line that lie on marks or labels, and the dots of earlier lines
      // that this label covers.
      const crossed =
        line.filter((dot) => near.some((box) => overlap(dot, box))).length +
        nearLines.filter((dot) => overlap(label, dot)).length;
      const cost = gap + CROSSING_COST * crossed;
      if (cost < bestCost) [best, bestCost] = [{ label, line }, cost];
    }
  }
  return best;
}

function clampToPicture(box: Box, { width, height }: Size): Box {
  const x = Math.max(box.width / 2, Math.min(width - box.width / 2, box.x));
  return { ...box, x, y: Math.max(box.height / 2, Math.min(height - box.height / 2, box.y)) };
}

function findCentre(points: readonly Point[]): Point {
  const mean = (key: "x" | "y") =>
    points.reduce((sum, point) => sum + point[key], 0) / points.length;
  return { x: mean("x"), y: mean("y") };
}

export const distance = (a: Point, b: Point): number => Math.hypot(a.x - b.x, a.y - b.y);

export function overlap(a: Box, b: Box): boolean {
  return (
    2 * Math.abs(a.x - b.x) < a.width + b.width && 2 * Math.abs(a.y - b.y) < a.height + b.height
  );
}
