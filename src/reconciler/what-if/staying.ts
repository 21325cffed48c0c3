// SPDX-License-Identifier: Apache-2.0
/**
 * Computes how many clients stay on their endpoint after a change, with the picker `rendezvous`. That picker ranks the
 * endpoints by a hash of the client, so clients can move although the shares stay the same.
 *
 * Example: the endpoints {a, b} become {b, c}, with equal weights. b has half of the clients both times, but not the same
 * half. It keeps those that rank it first of all three: a third. If the hash changes too, it keeps ½ × ½, a quarter.
 */

import type { Pair } from "../../steering/planning/moves/compare.ts";
import { addToKeyedSum, type Choice, type Choices } from "../../steering/planning/moves/spread.ts";
import type { Policy } from "../../steering/resource/types.ts";

/** Whether a client's hash is the same after the change, is a new one, or decides nothing. */
export type Hashing = "same" | "new" | "none";

/** By endpoint id: a fraction of the clients. */
type Fractions = ReadonlyMap<string, number>;

export function compareHashing([old, next]: Pair<Policy>): Hashing {
  if (old.picker !== "rendezvous" && next.picker !== "rendezvous") return "none";

  // The id of the policy is the seed of the hash.
  const isSame =
    old.id === next.id && old.picker === next.picker && old.stickyV4Bits === next.stickyV4Bits;
  return isSame ? "same" : "new";
}

/** Returns the clients that get each endpoint both before and after, or undefined if there is no formula for them. */
export function findStaying([old, next]: Pair<Choices>, hashing: Hashing): Fractions | undefined {
  if (hashing === "none") return undefined;
  if (hashing === "new") return findStayingByChance(sumShares(old), sumShares(next));
  if (old.length !== next.length || ![...old, ...next].every(picksOneEndpoint)) return undefined;

  // A plan may first divide its clients among branches, such as 90 % and 10 %. Each has its own choice of endpoints.
  const staying = new Map<string, number>();
  for (const [branch, before] of old.entries()) {
    const after = next[branch]!;
    const partInBranch = Math.min(before.part, after.part);
    for (const [id, kept] of findStayingWithSameHash(before.choice, after.choice))
      addToKeyedSum(staying, id, kept * partInBranch);
  }
  return staying;
}

/** `size` is the mean number of endpoints in an answer, with errors of rounding. */
const picksOneEndpoint = ({ choice }: Choices[number]): boolean => choice.size < 1.001;

function findStayingByChance(oldShares: Fractions, newShares: Fractions): Fractions {
  return new Map(oldShares.entries().map(([id, share]) => [id, share * (newShares.get(id) ?? 0)]));
}

/**
 * An endpoint keeps 1 / S of the clients (Moulton and Jiang 2018). S has one term for each endpoint, itself included: the
 * larger of `other's old share / own old share` and `other's new share / own new share`. For b in the example above, the
 * terms are max(1, 0) for a, max(1, 1) for b and max(0, 1) for c, so S is 3.
 *
 * The old ratio is the larger one if the other endpoint grows less. So in the order of growth, two running sums give S.
 */
function findStayingWithSameHash(old: Choice, next: Choice): [id: string, kept: number][] {
  const oldShares = sumShares([{ choice: old, part: 1 }]);
  const newShares = sumShares([{ choice: next, part: 1 }]);
  const growthOf = (id: string): number => (newShares.get(id) ?? 0) / oldShares.get(id)!;
  const byGrowth = [...oldShares.keys()].sort((a, b) => growthOf(a) - growthOf(b));

  let oldSharesSoFar = 0;
  let newSharesOfRest = 1;
  return byGrowth.map((id) => {
    oldSharesSoFar += oldShares.get(id)!;
    newSharesOfRest -= newShares.get(id) ?? 0;
    if (!newShares.has(id)) return [id, 0];

    const sum = oldSharesSoFar / oldShares.get(id)! + newSharesOfRest / newShares.get(id)!;
    return [id, 1 / sum];
  });
}

function sumShares(choices: Choices): Fractions {
  const shares = new Map<string, number>();
  for (const { choice, part } of choices) {
    for (const [{ id }, presence] of choice.presence) addToKeyedSum(shares, id, part * presence);
  }
  return shares;
}
