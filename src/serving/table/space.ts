// SPDX-License-Identifier: Apache-2.0
/**
 * A free-list allocator with deferred freeing. It hands out "runs" of consecutive units. A run that
 * readers may still see is "retired" with an epoch, the number of the publication that replaced it,
 * and is kept until all readers have passed that epoch. Table memory (units of SEGMENT_ALIGN
 * octets) and plan memory (units of one row) need the same bookkeeping, so it is here once,
 * independent of the memory's content.
 *
 * Free runs are kept in classes of similar size, 8 per power of two. A request examines some runs
 * of its own class for the best fit, then takes one from the next class that has any. Every run
 * there is large enough, so the search is bounded by the number of classes, however fragmented the
 * memory is. A true best fit would need a sorted tree to save a few per cent.
 *
 * Invariants
 *   A1  Free runs are maximal: no two of them touch. `starts` and `ends` hold the same runs.
 *   A2  A run is either free, allocated or retired, never two of these.
 *   A3  A run retired at epoch e becomes free when `reclaimRuns` is called with `observed` ≥ e, not
 *       before.
 */
import { assert } from "../../base/common/assert.ts";

/** A run that was given up at an epoch. */
interface RetiredRun {
  readonly at: number;
  readonly units: number;
  readonly epoch: number;
}

/** The bookkeeping of one memory. Made by createSpace; not to be written from outside. */
export interface Space {
  /** The units that it manages: [first, end). */
  readonly first: number;
  readonly end: number;
  /** Start of a free run → its units. */
  readonly starts: Map<number, number>;
  /** End of a free run → its units. */
  readonly ends: Map<number, number>;
  /** Per class the starts of its free runs. */
  readonly classes: readonly Set<number>[];
  /** By epoch, oldest first. */
  readonly retired: RetiredRun[];
  freeUnits: number;
  retiredUnits: number;
}

/** Each power of two is divided into 2^3 classes. */
const STEPS_LOG2 = 3;
const CLASS_COUNT = 32 << STEPS_LOG2;
/** How many runs of the request's own class are examined for the best fit. */
const FIT_TRIES_MAX = 16;

/**
 * Creates the space of the units [first, end). All of it is free except the runs in `live`, as
 * after loading a saved memory. Those must ascend, without overlap, within the space.
 */
export function createSpace(
  first: number,
  end: number,
  live: Iterable<{ readonly at: number; readonly units: number }> = [],
): Space {
  const space: Space = {
    first,
    end,
    starts: new Map(),
    ends: new Map(),
    classes: Array.from({ length: CLASS_COUNT }, () => new Set<number>()),
    retired: [],
    freeUnits: 0,
    retiredUnits: 0,
  };

  let gapStart = first;
  for (const { at, units } of live) {
    assert(at >= gapStart && at + units <= end, "runs lie in their space and do not overlap");
    if (at > gapStart) insertRun(space, gapStart, at - gapStart);
    gapStart = at + units;
  }
  if (end > gapStart) insertRun(space, gapStart, end - gapStart);
  return space;
}

/** Takes a run of `units`; its first unit, or −1 if there is no such run. */
export function takeRun(space: Space, units: number): number {
  assert(units > 0, "a run has at least one unit");
  const at = findRun(space, units);
  if (at < 0) return -1;

  const size = space.starts.get(at)!;
  removeRun(space, at, size);
  if (size > units) insertRun(space, at + units, size - units);
  return at;
}

/**
 * Frees a run at once, and merges it with free neighbours. Readers must not be able to reach it.
 */
export function freeRun(space: Space, at: number, units: number): void {
  assert(at >= space.first && at + units <= space.end, "a run lies in its space");
  let from = at;
  let size = units;

  const unitsBefore = space.ends.get(from);
  if (unitsBefore !== undefined) {
    from -= unitsBefore;
    size += unitsBefore;
    removeRun(space, from, unitsBefore);
  }

  const unitsAfter = space.starts.get(at + units);
  if (unitsAfter !== undefined) {
    removeRun(space, at + units, unitsAfter);
    size += unitsAfter;
  }
  insertRun(space, from, size);
}

/**
 * Retires a run at `epoch`. It is freed when every reader that is awake has observed that epoch
 * (A3).
 */
export function retireRun(space: Space, at: number, units: number, epoch: number): void {
  // Epochs usually grow from call to call. An older one is inserted at its place, to keep the
  // order.
  let to = space.retired.length;
  while (to > 0 && space.retired[to - 1]!.epoch > epoch) to -= 1;
  space.retired.splice(to, 0, { at, units, epoch });
  space.retiredUnits += units;
}

/**
 * Frees what was retired at or before `observed`, the epoch that the slowest reader has reached.
 * `onFree` sees each run before it can be reused. Returns the number of units.
 */
export function reclaimRuns(
  space: Space,
  observed: number,
  onFree?: (at: number, units: number) => void,
): number {
  let count = 0;
  let units = 0;
  for (const run of space.retired) {
    if (run.epoch > observed) break;
    onFree?.(run.at, run.units);
    freeRun(space, run.at, run.units);
    count += 1;
    units += run.units;
  }

  if (count > 0) space.retired.splice(0, count);
  space.retiredUnits -= units;
  return units;
}

/** The class of a size: log2 in steps of an eighth, so that sizes in a class differ by 1/8 at most. */
function classOf(units: number): number {
  const log2 = 31 - Math.clz32(units);
  if (log2 < STEPS_LOG2) return units;
  // The power of two, and then the three bits below the highest one. So 64 to 71 are one class, and
  // 72 to 79 the next.
  return (log2 << STEPS_LOG2) + ((units >>> (log2 - STEPS_LOG2)) & ((1 << STEPS_LOG2) - 1));
}

/** The start of a free run of at least `units`; −1 if there is none. */
function findRun(space: Space, units: number): number {
  const sizeClass = classOf(units);
  let best = -1;
  let bestSize = Number.POSITIVE_INFINITY;
  let tries = 0;
  for (const at of space.classes[sizeClass]!) {
    const size = space.starts.get(at)!;
    if (size >= units && size < bestSize) {
      best = at;
      bestSize = size;
    }
    tries += 1;
    if (bestSize === units || tries === FIT_TRIES_MAX) break;
  }
  if (best >= 0) return best;

  // Any run of a larger class fits, so the first is taken.
  for (let c = sizeClass + 1; c < CLASS_COUNT; c += 1) {
    if (space.classes[c]!.size === 0) continue;
    for (const at of space.classes[c]!) return at;
  }

  // Only the first FIT_TRIES_MAX runs of the request's own class were examined. Now search all of
  // them: a slow search is better than a refused publication.
  for (const at of space.classes[sizeClass]!) if (space.starts.get(at)! >= units) return at;
  return -1;
}

function insertRun(space: Space, at: number, units: number): void {
  space.starts.set(at, units);
  space.ends.set(at + units, units);
  space.classes[classOf(units)]!.add(at);
  space.freeUnits += units;
}

function removeRun(space: Space, at: number, units: number): void {
  space.starts.delete(at);
  space.ends.delete(at + units);
  space.classes[classOf(units)]!.delete(at);
  space.freeUnits -= units;
}
