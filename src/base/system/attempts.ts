// SPDX-License-Identifier: Apache-2.0
/** Repeats a change that has met another one. */
import { setTimeout as pause } from "node:timers/promises";

const PAUSE_MS_MAX = 100;

/**
 * Yields once for each attempt, until a limit is reached. The pauses between them are random and grow, so
 * writers that keep meeting each other spread out.
 */
export async function* attempts({ count = Infinity, ms = Infinity }): AsyncGenerator<void> {
  const until = performance.now() + ms;
  for (let made = 1; ; made += 1) {
    yield;
    if (made >= count || performance.now() >= until) return;
    await pause(Math.random() * Math.min(2 ** made, PAUSE_MS_MAX));
  }
}
