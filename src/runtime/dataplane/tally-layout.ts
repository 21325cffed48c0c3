// SPDX-License-Identifier: Apache-2.0
/**
 * Places the words of each policy within a run of tallies, and finds the tally that a plan stores.
 * The head of tallies.ts explains runs, parts and the stride.
 */

import { remembered } from "../../base/common/remembered.ts";
import { runOf } from "../../base/common/runs.ts";
import { TALLIES_MAX, TALLY_WORD_BITS } from "../../base/layout/limits.ts";

/** The words of one configuration, ordered by policy, then by run of regions, then by POP. */
export interface TallyRun {
  /** The policies that it was allocated for. */
  readonly counted: readonly TalliedPolicy[];
  /** Index of its first word in the counter block of each reader. */
  readonly first: number;
  readonly size: number;
  readonly policies: ReadonlyMap<string, PolicyWords>;
  /** The most runs of regions that one policy is divided into. */
  readonly parts: number;
  /** Words per policy if rows are shared; 0 if the plans of each policy point to its own words. */
  readonly stride: number;
  readonly pops: readonly string[];
  /** Ids of the policies that are counted as OTHER_POLICIES. */
  readonly others: ReadonlySet<string>;
}

/** The part of a run that the writer of plans needs. */
export type TallyShape = Pick<TallyRun, "parts" | "pops">;

/** Returns the same object for the same run, so that shapes can be compared by identity. */
export const findTallyShape = remembered(
  ({ parts, pops }: TallyRun): TallyShape => ({ parts, pops }),
);

export const OTHER_POLICIES = "*";

export interface TalliedPolicy {
  readonly id: string;
  /** Number of its regions. */
  readonly regions: number;
  /**
   * Set if this policy is a copy of another: the id of the original, to whose totals its answers
   * are added.
   */
  readonly copyOf?: string | undefined;
  /** If rows are shared: its number in the table. */
  readonly number?: number | undefined;
}

interface PolicyWords extends TalliedPolicy {
  /** Offset from the first word of the run. */
  readonly at: number;
  readonly size: number;
}

/**
 * The most words to spend on counting regions separately, since they are summed every few seconds.
 */
const PARTS_WORDS_MAX = 32_768;
const RUN_SIZE_MAX = TALLIES_MAX / 2;
/** The stride must fit in the high bits of a 32-bit tally (`findPolicyTally`). */
const STRIDE_MAX = 2 ** (32 - TALLY_WORD_BITS) - 1;

type Places = Pick<TallyRun, "size" | "policies" | "parts" | "stride" | "others">;

/**
 * Places each policy at its number times the stride. Returns null without shared rows, or if the
 * policies do not fit.
 */
export function placeByNumber(policies: readonly TalliedPolicy[], popCount: number): Places | null {
  if (popCount === 0 || policies[0]?.number === undefined) return null;

  const count = policies.reduce((end, { number }) => Math.max(end, number! + 1), 0);
  // As many parts as a policy's share of PARTS_WORDS_MAX and the largest stride allow, but at least
  // one.
  const parts = Math.max(1, Math.floor(Math.min(PARTS_WORDS_MAX / count, STRIDE_MAX) / popCount));
  const stride = parts * popCount;
  if (stride > STRIDE_MAX || count * stride > RUN_SIZE_MAX) return null;

  const places = new Map<string, PolicyWords>();
  for (const { id, regions, copyOf, number } of policies) {
    const size = Math.max(1, Math.min(regions, parts)) * popCount;
    places.set(id, { id, regions, copyOf, number, at: number! * stride, size });
  }
  return { size: count * stride, policies: places, parts, stride, others: new Set() };
}

/** Places the policies one after another. Those that do not fit are counted as OTHER_POLICIES. */
export function placeConsecutively(policies: readonly TalliedPolicy[], popCount: number): Places {
  const parts = chooseParts(policies, Math.floor(PARTS_WORDS_MAX / Math.max(1, popCount)));
  const places = new Map<string, PolicyWords>();
  const others = new Set<string>();
  let size = 0;
  const place = (policy: TalliedPolicy): void => {
    const policySize = Math.max(1, Math.min(policy.regions, parts)) * popCount;
    places.set(policy.id, { ...policy, at: size, size: policySize });
    size += policySize;
  };

  // Even with one part each, the policies and OTHER_POLICIES would not all fit.
  const isCrowded = (policies.length + 1) * popCount > RUN_SIZE_MAX;
  for (const policy of policies) {
    // Room for this policy, and for OTHER_POLICIES after it.
    const hasRoom = size + 2 * parts * popCount <= RUN_SIZE_MAX;
    // Only a policy that shares rows has a `number`. In a crowded run none of those gets its own
    // words.
    if (hasRoom && (!isCrowded || policy.number === undefined)) place(policy);
    else others.add(policy.id);
  }
  if (others.size > 0) place({ id: OTHER_POLICIES, regions: parts });
  return { size, policies: places, parts, stride: 0, others };
}

/**
 * Returns the most parts that one policy may have, if all together may have `runs` parts. Small
 * policies leave their unused share to the others. For example, with 100 parts for policies of 10,
 * 80 and 200 regions, the first takes 10, and the result is 45.
 */
function chooseParts(policies: readonly TalliedPolicy[], runs: number): number {
  const counts = policies.map(({ regions }) => regions).sort((a, b) => a - b);
  let left = runs;
  for (const [i, regions] of counts.entries()) {
    const share = Math.floor(left / (counts.length - i));
    if (share < regions) return Math.max(1, share);
    left -= regions;
  }
  return counts.at(-1) || 1;
}

/**
 * Returns the tally that plans store for a policy: its first word, or with shared rows the run's
 * first word and the stride in the high bits. Returns 0 if the policy is not counted.
 */
export function findPolicyTally(run: TallyRun | null, policy: string): number {
  const place = run?.policies.get(run.others.has(policy) ? OTHER_POLICIES : policy);
  if (run === null || place === undefined) return 0;
  return run.first + (run.stride > 0 ? run.stride * 2 ** TALLY_WORD_BITS : place.at);
}

/**
 * Returns the tally of one region, from the `tally` of its policy and the number of its `regions`.
 */
export function regionTally(
  run: TallyShape | null,
  tally: number,
  region: number,
  regions: number,
): number {
  if (run === null || tally === 0) return tally;
  // `runOf` gives the number of the part that the region belongs to.
  return tally + runOf(region, regions, Math.min(regions, run.parts)) * run.pops.length;
}
