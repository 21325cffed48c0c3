// SPDX-License-Identifier: Apache-2.0
/** Random choices that a seed repeats. */
import { createPrng, nextRandom } from "../support/prng.ts";

export interface Dice {
  /** From 0 to `count` − 1. */
  below(count: number): number;
  chance(ratio: number): boolean;
  pick<T>(list: readonly T[]): T;
  /** At most `count` different entries, in random order. */
  some<T>(list: readonly T[], count: number): T[];
  seed(): number;
}

export function createDice(seed: number): Dice {
  const prng = createPrng(seed);
  const below = (count: number) => nextRandom(prng) % count;
  return {
    below,
    chance: (ratio) => below(1000) < ratio * 1000,
    pick: (list) => list[below(list.length)]!,
    some(list, count) {
      const rest = [...list];
      const length = Math.min(count, rest.length);
      return Array.from({ length }, () => rest.splice(below(rest.length), 1)[0]!);
    },
    seed: () => below(1_000_000),
  };
}
