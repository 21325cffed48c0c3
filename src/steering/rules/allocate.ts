// SPDX-License-Identifier: Apache-2.0
/**
 * Allocators compute from scores which part of a region's clients each site gets.
 * `policy.allocator` selects one of a fixed list.
 *
 * `water-fill` is not here: it is the rule of `spill.ts`, which looks at all regions at once and
 * keeps every site below its limit. The others look at one region at a time. They are simple and
 * common in other products, but worse under load: several follow reports that are older than the
 * answers that caused them (docs/load.md has the comparison).
 */
import type { AllocatorName } from "../resource/types.ts";
import type { Share } from "./spill.ts";

export interface Scored {
  readonly site: number;
  readonly score: number;
  /** Load ÷ capacity; null if one of them is not known. */
  readonly utilisation: number | null;
}

/** `all` is sorted: the best first. */
export const allocators = {
  top1: (all) => equal(all.slice(0, 1)),
  "top3-rotate": (all) => equal(all.slice(0, 3)),
  wrr: (all) => byWeight(all, positive(all)),
  "least-loaded": (all) =>
    equal(all.toSorted((a, b) => busy(a) - busy(b) || b.score - a.score).slice(0, 1)),
  "wrr-least-loaded": (all) => {
    const weights = positive(all);
    return byWeight(
      all,
      all.map((one, i) => weights[i]! * Math.max(0.01, 1 - busy(one))),
    );
  },
} as const satisfies Record<
  Exclude<AllocatorName, "water-fill">,
  (all: readonly Scored[]) => readonly Share[]
>;

/** A site without reports counts as half full, so it is neither favoured nor avoided. */
function busy({ utilisation }: Scored): number {
  return utilisation ?? 0.5;
}

function equal(all: readonly Scored[]): readonly Share[] {
  return all.map(({ site }) => ({ group: site, part: 1 / all.length }));
}

/** Scores such as minus kilometres are counted from the worst. */
function positive(all: readonly Scored[]): readonly number[] {
  const least = Math.min(...all.map(({ score }) => score));
  return all.map(({ score }) => (least < 0 ? score - least : score));
}

function byWeight(all: readonly Scored[], weights: readonly number[]): readonly Share[] {
  const sum = weights.reduce((total, one) => total + one, 0);
  if (sum === 0) return equal(all);
  return all.flatMap(({ site }, i) =>
    weights[i] === 0 ? [] : [{ group: site, part: weights[i]! / sum }],
  );
}
