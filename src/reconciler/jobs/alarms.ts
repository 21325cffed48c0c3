// SPDX-License-Identifier: Apache-2.0
/**
 * A time of the wall clock for each of many names. The earliest one is known, so a tick costs nothing.
 * When the clock is set, or the machine wakes up, all of them ring: their owners must think again.
 */

export interface Alarms {
  set(name: string, afterSecs: number): void;
  clear(name: string): void;
  /** Those of the names that have an alarm, also one that has rung. */
  among(names: Iterable<string>): string[];
  /** Each is given once, until it is set again. */
  ringing(): string[];
}

/** Less is the drift of the clocks between two ticks. Milliseconds. */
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
