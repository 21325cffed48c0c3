// SPDX-License-Identifier: Apache-2.0
/** Computes how many clients the picker `rendezvous` keeps on their endpoints when the candidates or their weights change. */

import type { Pair } from "../../steering/planning/moves/compare.ts";
import { addToKeyedSum, type Choice, type Choices } from "../../steering/planning/moves/spread.ts";
import type { Policy } from "../../steering/resource/types.ts";

/** `same`: each client keeps its hash. `new`: it gets another. `none`: no hash decides. */
export type Hashing = "same" | "new" | "none";

export function compareHashing([old, next]: Pair<Policy>): Hashing {
  if (old.picker !== "rendezvous" && next.picker !== "rendezvous") return "none";

  // The id is the seed.
  const isSame = (["id", "picker", "stickyV4Bits"] as const).every((key) => old[key] === next[key]);
  return isSame ? "same" : "new";
}

/** By endpoint id: the fraction of the answers that has it before and after. Undefined if only the shares limit that. */
export function findStaying(
  [old, next]: Pair<Choices>,
  hashing: Hashing,
): ReadonlyMap<string, number> | undefined {
  if (hashing === "new") {
    const after = sumById(next);
    return new Map(
      sumById(old)
        .entries()
        .map(([id, part]) => [id, part * (after.get(id) ?? 0)]),
    );
  }

  const isSingle = ({ choice }: Choices[number]): boolean => choice.size < 1.001;
  if (hashing === "none" || old.length !== next.length || ![...old, ...next].every(isSingle))
    return undefined;

  // With shares, a client stays in its branch as far as the shares allow.
  const staying = new Map<string, number>();
  old.forEach(({ choice, part }, i) => {
    for (const [id, kept] of listWinnersOfBoth(choice, next[i]!.choice))
      addToKeyedSum(staying, id, kept * Math.min(part, next[i]!.part));
  });
  return staying;
}

function sumById(choices: Choices): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { choice, part } of choices) {
    for (const [{ id }, presence] of choice.presence) addToKeyedSum(sums, id, part * presence);
  }
  return sums;
}

/**
 * With shares p before and q after, endpoint i wins both times with the probability 1 / Σ max(pⱼ / pᵢ, qⱼ / qᵢ)
 * (Moulton and Jiang 2018). Example: if {a, b} becomes {b, c}, b keeps a third of the clients, although it has half of them
 * both times. In the order of q / p, the maximum is the first term up to i, and the second after it.
 */
function listWinnersOfBoth(old: Choice, next: Choice): [string, number][] {
  const [p, q] = [sumById([{ choice: old, part: 1 }]), sumById([{ choice: next, part: 1 }])];
  const growth = (id: string): number => (q.get(id) ?? 0) / p.get(id)!;

  let [sumOfP, restOfQ] = [0, 1];
  return [...p.keys()]
    .sort((a, b) => growth(a) - growth(b))
    .map((id) => {
      sumOfP += p.get(id)!;
      restOfQ -= q.get(id) ?? 0;
      return [id, q.has(id) ? 1 / (sumOfP / p.get(id)! + restOfQ / q.get(id)!) : 0];
    });
}
