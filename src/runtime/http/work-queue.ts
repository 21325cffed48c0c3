// SPDX-License-Identifier: Apache-2.0
/**
 * Schedules API requests so that they share the control thread with its main work, failover.
 *
 * Node.js handles all requests that have arrived before it looks at timers and messages again, so a
 * burst of them would delay probe results by the sum of their costs. The state is that of the
 * module, because all listeners share one thread.
 *
 * Invariants
 *   Q1  No further work starts in a turn of the event loop in which requests have used SLICE_MS.
 *   Q2  Kinds of work take turns, so a flood of one route does not hold up a health check or a drain.
 *   Q3  Work that cannot be divided, such as a list of all zones, is followed by a pause if it took
 *       long: a failover needs several turns, and must not wait for such work in each of them.
 */
import { problemReply, type Reply } from "./problem.ts";

/** Small compared with the quarter of a second between two computations of the plans. */
const SLICE_MS = 10;
/** Work that has taken this long is followed by a pause of PAUSE_MS (Q3). */
const COSTLY_MS = 100;
const PAUSE_MS = 50;
/** The most waiting requests of one kind. */
const WAITING_MAX = 1024;

export const BUSY: Reply = {
  ...problemReply(503, "Too many requests of this kind are waiting. Try again."),
  headers: { "retry-after": "1" },
};

/** A queue for each kind of work. The first in the map's order runs next. */
const waiting = new Map<string, (() => void)[]>();
let spentMs = 0;
let isScheduled = false;

/** Runs `work` now if there is time, or else in a later turn. False if too much is waiting. */
export function queueWork(kind: string, work: () => void): boolean {
  if ((waiting.get(kind)?.length ?? 0) >= WAITING_MAX) return false;
  if (waiting.size === 0 && spentMs < SLICE_MS) runTimed(work);
  else enqueue(kind, work);
  return true;
}

/** Calls `visit` for all items, over as many turns as that takes. */
export function inSlices<T>(items: Iterable<T>, visit: (item: T) => void): Promise<void> {
  const iterator = items[Symbol.iterator]();
  return new Promise((resolve, reject) => {
    const slice = (): void => {
      const end = performance.now() + SLICE_MS;
      try {
        for (let step = iterator.next(); !step.done; step = iterator.next()) {
          visit(step.value);
          if (performance.now() < end) continue;
          enqueue("slices", slice);
          return;
        }
        resolve();
      } catch (error) {
        reject(error);
      }
    };
    enqueue("slices", slice);
  });
}

/** Like `inSlices`, for a generator that yields between its steps. Resolves to its result. */
export async function finishInSlices<T>(work: Generator<void, T>): Promise<T> {
  let result!: T;
  const steps = (function* () {
    result = yield* work;
  })();
  await inSlices(steps, () => {});
  return result;
}

function enqueue(kind: string, work: () => void): void {
  const queue = waiting.get(kind) ?? [];
  queue.push(work);
  waiting.set(kind, queue);
  schedule();
}

function runTimed(work: () => void): void {
  schedule();
  const startedAt = performance.now();
  work();
  spentMs += performance.now() - startedAt;
}

function schedule(): void {
  if (!isScheduled) setImmediate(nextTurn);
  isScheduled = true;
}

function nextTurn(): void {
  if (spentMs >= COSTLY_MS) {
    spentMs = SLICE_MS;
    setTimeout(nextTurn, PAUSE_MS);
    return;
  }

  isScheduled = false;
  spentMs = 0;
  // Reinserting a kind moves it to the end of the map, where this loop reaches it again.
  for (const [kind, queue] of waiting) {
    if (spentMs >= SLICE_MS) return;
    const work = queue.shift()!;
    waiting.delete(kind);
    if (queue.length > 0) waiting.set(kind, queue);
    runTimed(work);
  }
}
