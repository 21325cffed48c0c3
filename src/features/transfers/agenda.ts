// SPDX-License-Identifier: Apache-2.0
/**
 * A timer queue for many items, such as the refreshes of secondary zones. Items are grouped by the
 * tick in which they are due, so the cost of a tick depends only on its own items.
 */

export interface Agenda<T> {
  /**
   * Sets or replaces the time at which an item is due; null removes it. A time in the past means
   * the next tick.
   */
  set(item: T, at: number | null): void;
  /**
   * Removes and returns the items that are due by the end of the current tick. `now` must never
   * decrease.
   */
  take(now: number): T[];
}

export function createAgenda<T>(tickMs: number, startAt: number): Agenda<T> {
  const byTick = new Map<number, Set<T>>();
  const tickByItem = new Map<T, number>();
  let nextTick = Math.floor(startAt / tickMs);

  const remove = (item: T): void => {
    const tick = tickByItem.get(item);
    if (tick === undefined) return;
    tickByItem.delete(item);
    const items = byTick.get(tick)!;
    items.delete(item);
    if (items.size === 0) byTick.delete(tick);
  };

  return {
    set(item, dueAt) {
      remove(item);
      if (dueAt === null) return;

      const tick = Math.max(nextTick, Math.floor(dueAt / tickMs));
      tickByItem.set(item, tick);
      byTick.set(tick, (byTick.get(tick) ?? new Set<T>()).add(item));
    },
    take(now) {
      const due: T[] = [];
      for (; nextTick * tickMs <= now; nextTick += 1) {
        for (const item of byTick.get(nextTick) ?? []) due.push(item);
      }
      for (const item of due) remove(item);
      return due;
    },
  };
}
