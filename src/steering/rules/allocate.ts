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

/** Each allocator gets the scored sites, the best first, and returns their shares. */
export const allocators = {
  top1: (sites) => shareEqually(sites.slice(0, 1)),
  "top3-rotate": (sites) => shareEqually(sites.slice(0, 3)),
  wrr: (sites) => shareByWeight(sites, scoresToWeights(sites)),
  "least-loaded": (sites) =>
    shareEqually(
      sites
        .toSorted((a, b) => utilisationOrHalf(a) - utilisationOrHalf(b) || b.score - a.score)
        .slice(0, 1),
    ),
  "wrr-least-loaded": (sites) => {
    const weights = scoresToWeights(sites);
    return shareByWeight(
      sites,
      sites.map((scored, i) => weights[i]! * Math.max(0.01, 1 - utilisationOrHalf(scored))),
    );
  },
} as const satisfies Record<
  Exclude<AllocatorName, "water-fill">,
  (all: readonly Scored[]) => readonly Share[]
>;

/** A site without reports counts as half full, so it is neither favoured nor avoided. */
function utilisationOrHalf({ utilisation }: Scored): number {
  return utilisation ?? 0.5;
}

function shareEqually(sites: readonly Scored[]): readonly Share[] {
  return sites.map(({ site }) => ({ group: site, part: 1 / sites.length }));
}

/**
 * Turns scores into weights. If one is negative, such as minus the distance, all are counted from
 * the worst.
 */
function scoresToWeights(sites: readonly Scored[]): readonly number[] {
  const least = Math.min(...sites.map(({ score }) => score));
  return sites.map(({ score }) => (least < 0 ? score - least : score));
}

function shareByWeight(sites: readonly Scored[], weights: readonly number[]): readonly Share[] {
  const sum = weights.reduce((total, weight) => total + weight, 0);
  if (sum === 0) return shareEqually(sites);
  return sites.flatMap(({ site }, i) =>
    weights[i] === 0 ? [] : [{ group: site, part: weights[i]! / sum }],
  );
}
