// SPDX-License-Identifier: Apache-2.0
/**
 * Whether one side is faster than the other, and how sure that is.
 *
 * The figure is the ratio of the two medians. Its interval comes from a bootstrap over rounds: round
 * i of both sides was measured within the same seconds, so the pair is drawn together, and their
 * common drift cancels out. Nothing is assumed of the distribution, which has a long tail
 * on a shared machine.
 *
 * Invariants
 *   B1  Above 1 the working tree is faster, whether the figure is a cost or a rate.
 *   B2  Chance comes from a seed: the same rounds give the same interval.
 *   B3  A row fails only if its ratio is below the limit and the interval lies below 1 as a whole:
 *       what noise alone could have made is no reason to refuse a change.
 */
import { median } from "../support/kit.ts";
import { createChance } from "../support/zones.ts";

/** Figures of one measurement, by round. Both lists are of one length. */
export interface Rounds {
  readonly name: string;
  /** Shown in the table. */
  readonly unit: string;
  /** Higher is better. Otherwise the figure is a cost, such as time or memory. */
  readonly isRate?: boolean;
  readonly base: readonly number[];
  readonly head: readonly number[];
}

export interface Ratio {
  readonly name: string;
  readonly unit: string;
  readonly baseMedian: number;
  readonly headMedian: number;
  /** Ratio of the medians (B1). */
  readonly ratio: number;
  /** The middle 95 of 100 ratios of the bootstrap. */
  readonly low: number;
  readonly high: number;
  readonly verdict: "faster" | "slower" | "no difference";
}

const RESAMPLES = 2000;
const TAIL = 0.025;

/** Compares the rounds of two sides. Throws where there are none, or not as many of each. */
export function compareRounds({ name, unit, isRate, base, head }: Rounds): Ratio {
  if (base.length === 0 || base.length !== head.length) {
    throw new Error(`${name}: ${base.length} rounds of one side and ${head.length} of the other`);
  }
  const [above, below] = isRate ? [head, base] : [base, head];
  const chance = createChance(base.length);
  const ratios = new Float64Array(RESAMPLES);
  for (let i = 0; i < RESAMPLES; i += 1) {
    const drawn = base.map(() => chance() % base.length);
    ratios[i] = median(drawn.map((n) => above[n]!)) / median(drawn.map((n) => below[n]!));
  }
  ratios.sort();
  const low = ratios[Math.floor(TAIL * RESAMPLES)]!;
  const high = ratios[Math.ceil((1 - TAIL) * RESAMPLES) - 1]!;
  return {
    name,
    unit,
    baseMedian: median(base),
    headMedian: median(head),
    ratio: median(above) / median(below),
    low,
    high,
    verdict: low > 1 ? "faster" : high < 1 ? "slower" : "no difference",
  };
}

/** The rows that are slower than `limit` allows (B3). */
export function failuresOf(ratios: readonly Ratio[], limit: number): readonly Ratio[] {
  return ratios.filter(({ ratio, verdict }) => ratio < limit && verdict === "slower");
}

/** `1.08, 1.05–1.11` */
export function intervalText({ ratio, low, high }: Pick<Ratio, "ratio" | "low" | "high">): string {
  return `${ratio.toFixed(2)}, ${low.toFixed(2)}–${high.toFixed(2)}`;
}
