// SPDX-License-Identifier: Apache-2.0
/** Describes for the preview of a command (preview.ts) where the clients of one policy move, and what they lose. */

import { append } from "../../base/common/append.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { SHARED_DENIAL } from "../../base/common/scope-text.ts";
import type { Comparer } from "./moves/compare.ts";
import { type Loss, listServiceLosses, type Served, serviceLevels } from "./served.ts";
import type { PolicyRecord } from "./state.ts";

export interface Preview {
  /** By policy, the largest move first. */
  readonly moves: readonly {
    readonly policy: string;
    readonly regions: readonly string[];
    /** POPs whose addresses these regions get, sorted; empty if they get none. */
    readonly from: readonly string[];
    readonly to: readonly string[];
    /** The pools of these endpoints, sorted. Only they differ if clients stay at their POPs. */
    readonly fromPools: readonly string[];
    readonly toPools: readonly string[];
  }[];
  /**
   * The policies whose clients would get worse endpoints than now: only draining ones, only dead
   * ones or none, even if only in one address family.
   */
  readonly lastLiving: readonly {
    readonly policy: string;
    readonly why: string;
    /** No client gets worse endpoints, but `popsOutMax` forbids the change. */
    readonly isRule?: true;
  }[];
  /** Absent if there are none. */
  readonly warnings?: readonly string[];
}

/**
 * By `serviceLevels`: what is left for clients who lose. The words fit both a prediction and a
 * completed change.
 */
const LEFT_WORDS = ["no endpoint", "only endpoints that are down", "only draining endpoints"];

const DRAIN_ADVICE =
  "To avoid that, use a drain: drained endpoints stay in the answers if no others are left";

/** Cached, because thousands of policies have the same pairs. `move` is null if POPs and pools stay. */
const compareServed = remembered((old: Served) =>
  remembered((next: Served) => {
    const move = { from: old.pops, to: next.pops, fromPools: old.pools, toPools: next.pools };
    const stays = sameValue([old.pops, old.pools], [next.pops, next.pools]);
    const losses = sameValue(old, next) ? [] : listServiceLosses(old, next);
    return { losses, key: Object.values(move).join(">"), move: stays ? null : move };
  }),
);

/** Returns the moves of a policy's regions, and what is left for the clients who lose. */
export function previewPolicy(comparer: Comparer, { structure }: PolicyRecord) {
  type Move = Omit<Preview["moves"][number], "policy" | "regions">;
  const movers = new Map<string, { readonly move: Move; readonly regions: number[] }>();
  /** The regions that lose, by the words for what is left to them. */
  const losersByWords = new Map<string, number[]>();
  // The keys of `losersByWords` that mean an empty answer.
  const denials = new Set<string>();

  for (const { before, after, clients } of comparer.listChanges(structure.policy.id)) {
    const { losses, key, move } = compareServed(before.findServed())(after.findServed());
    for (const loss of losses) {
      const words = describeRemainder(loss);
      if (loss.level === serviceLevels.NONE) denials.add(words);
      append(
        getOrCompute(losersByWords, words, () => []),
        clients,
      );
    }
    if (move !== null)
      append(getOrCompute(movers, key, () => ({ move, regions: [] })).regions, clients);
  }

  const sorted = Array.from(movers.values(), ({ move, regions }) => ({
    ...move,
    regions: regions.sort((a, b) => a - b).map((region) => structure.regions[region]!.name),
  })).sort((a, b) => b.regions.length - a.regions.length);
  const losses = [...losersByWords].map(([words, losing]) => {
    const loss = `with this change, ${describeClients(losing, structure)} get ${words}`;
    // Some clients get an empty answer while others get addresses. A resolver may share the empty
    // one.
    const isPartialDenial = denials.has(words) && losing.length < structure.regions.length;
    return isPartialDenial ? `${loss}. ${SHARED_DENIAL}. ${DRAIN_ADVICE}` : loss;
  });
  return { losses, moves: sorted };
}

function describeRemainder({ level, family }: Loss): string {
  if (family === null) return LEFT_WORDS[level]!;
  return level === serviceLevels.NONE
    ? `no ${family} address`
    : `${LEFT_WORDS[level]} for ${family}`;
}

/**
 * Names the losing clients by their rows of `match`. `default` covers those that no other row has.
 */
function describeClients(
  losing: readonly number[],
  { policy, regions, lines, lineOf }: PolicyRecord["structure"],
): string {
  const rowOf = (region: number): string => lines[lineOf[region]!]!.location;
  const rows = [...new Set(losing.toSorted((a, b) => a - b).map(rowOf))];

  // An endpoint may be down for some regions alone.
  const isPartOfRows =
    [...regions.keys()].filter((region) => rows.includes(rowOf(region))).length > losing.length;
  if (isPartOfRows)
    return `the clients of ${losing.length} region${losing.length === 1 ? "" : "s"}`;
  if (rows.length === policy.match.length) return "all clients";

  const places = rows.filter((row) => row !== "default").join(", ");
  const others = rows.includes("default") ? ["all other clients (`match` rule `default`)"] : [];
  return [...(places === "" ? [] : [`the clients of ${places}`]), ...others].join(" and ");
}
