// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps a wall-clock alarm for each of many names. The earliest time is cached, so a tick without a
 * due alarm costs nothing. When the clock is set, or the machine wakes up, all alarms become due,
 * so that the caller computes their times again.
 */

export interface Alarms {
  set(name: string, afterSecs: number): void;
  clear(name: string): void;
  /** Returns those of `names` that have an alarm, even one that has already been due. */
  among(names: Iterable<string>): string[];
  /** Returns the names whose alarms are due. Each is returned once, until it is set again. */
  ringing(): string[];
}

/**
 * A smaller change between the wall clock and the steady clock from one tick to the next is drift,
 * and not a jump.
 */
const JUMP_MS = 1000;
const NEVER = Number.POSITIVE_INFINITY;

export function createAlarms(wall = Date.now, steady = () => performance.now()): Alarms {
  const times = new Map<string, number>();
  let earliest = NEVER;
  let offset = wall() - steady();

  return {
    set(name, afterSecs) {
      const time = wall() + afterSecs * 1000;
      times.set(name, time);
      earliest = Math.min(earliest, time);
    },
    clear: (name) => void times.delete(name),
    among: (names) => (times.size === 0 ? [] : [...names].filter((name) => times.has(name))),
    ringing() {
      const now = wall();
      const hasJumped = Math.abs(now - steady() - offset) > JUMP_MS;
      offset = now - steady();
      if (now < earliest && !hasJumped) return [];

      const due: string[] = [];
      earliest = NEVER;
      for (const [name, time] of times) {
        if (time > now && !hasJumped) earliest = Math.min(earliest, time);
        else due.push(name);
      }

      for (const name of due) times.set(name, NEVER);
      return due;
    },
  };
}
