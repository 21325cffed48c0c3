// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which endpoints may appear together in an answer of a zone that Azimuth signs.
 *
 * Each possible answer is signed ahead, and eight of 4,096 endpoints can be combined in 2 × 10^24
 * ways. So a policy with too many combinations is bundled: its groups (the endpoints of one pool at
 * one POP) are cut into bundles of at most ANSWERS_MAX endpoints, and an answer has members of one
 * bundle only (src/serving/answer/choose.ts R5).
 *
 * Invariants
 *   B1  Bundles, and whether a policy uses them, follow from pools and policies alone. The table and
 *       the signatures are made by different threads, or servers, and must agree.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import { hashText, mixHash } from "../../base/common/hash.ts";
import { indexById } from "../../base/common/remembered.ts";
import { ANSWERS_MAX } from "../../base/layout/limits.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import { collectPolicyReach } from "../resource/chain.ts";
import { createPolicyFinder } from "../resource/changes.ts";
import { listPolicyKinds } from "../resource/equal-policies.ts";
import type { DesiredState, Endpoint, Policy, Pool } from "../resource/types.ts";
import { findEndpointFamilies } from "./endpoints.ts";

/**
 * A policy is not bundled while it has at most this many possible answers for each endpoint. A full
 * bundle has as many.
 */
const FREE_VARIANTS_PER_ENDPOINT = 32;

/** The pools that may answer for a policy. Policies with equal candidates share one object. */
export interface Candidates {
  readonly pools: readonly Pool[];
  /** Endpoints in one answer at most. */
  readonly answers: number;
  /** endpointFlags whose answers stay within a bundle. */
  readonly bundled: number;
  /** Each answer is all of one pool. */
  readonly isWhole?: true;
}

/**
 * Whether this is the hidden policy of an ALIAS with fixed addresses, which are never probed or
 * drained. A hidden policy is made by the server and not by the operator. If it has `copyOf`, it is
 * a copy of a steered policy instead.
 */
export function isFixed({ id, copyOf }: { id: string; copyOf?: string | undefined }): boolean {
  return isHidden(id) && copyOf === undefined;
}

/** The policies of one configuration. Their candidates are computed on demand. */
export interface PolicyIndex {
  readonly byId: ReadonlyMap<string, Policy>;
  candidatesOf(policy: Policy): Candidates;
}

export function indexPolicies({
  pools,
  policies,
}: Pick<DesiredState, "pools" | "policies">): PolicyIndex {
  const finder = createPolicyFinder(policies);
  const poolsById = new Map(pools.map((pool) => [pool.id, pool]));
  const known = new Map<string, Candidates>();
  return {
    get byId() {
      return indexById(policies);
    },
    candidatesOf(policy) {
      // The policy, all policies that it refers to, and the pools of all of them.
      const reach = collectPolicyReach(policy, finder);
      // A plan has the picker of one policy, but may serve a family from the pools of another.
      const answers = Math.max(...[...reach.policies].map(countMaxAnswers));
      const ids = [...reach.pools].sort();
      if (isFixed(policy)) {
        return { pools: ids.map((id) => poolsById.get(id)!), answers, bundled: 0, isWhole: true };
      }

      const key = `${answers} ${ids.join()}`;
      const candidates =
        known.get(key) ??
        makeCandidates(
          ids.flatMap((id) => poolsById.get(id) ?? []),
          answers,
        );
      known.set(key, candidates);
      return candidates;
    },
  };
}

/**
 * Returns a function that gives `Candidates.bundled` of a policy. It costs nothing if all answers
 * have one endpoint, as is usual.
 */
export function createBundledFamiliesFinder(
  state: Pick<DesiredState, "pools" | "policies">,
): (policy: Policy) => number {
  if (!mayBundle(state.policies)) return () => 0;
  const { candidatesOf } = indexPolicies(state);
  return (policy) => candidatesOf(policy).bundled;
}

/**
 * Whether any policy answers with several endpoints. If none does, the pools do not affect
 * bundling. One `sample` of each kind of equal policies is tested.
 */
export function mayBundle(policies: readonly Policy[]): boolean {
  return listPolicyKinds(policies).some(({ sample }) => countMaxAnswers(sample) !== 1);
}

/** Endpoints in one answer of a policy's own picker at most. */
function countMaxAnswers({ picker, answers }: Pick<Policy, "picker" | "answers">): number {
  return picker === "all" || picker === "independent"
    ? ANSWERS_MAX
    : Math.min(answers, ANSWERS_MAX);
}

function makeCandidates(pools: readonly Pool[], answers: number): Candidates {
  if (answers === 1) return { pools, answers, bundled: 0 };

  const endpoints = pools.flatMap((pool) => pool.endpoints);
  // Endpoints with equal records, such as those of their POP, count once.
  const isBundled = (dataOf: (endpoint: Endpoint) => string | null | undefined): boolean => {
    const { size } = new Set(endpoints.flatMap((endpoint) => dataOf(endpoint) ?? []));
    return subsetCount(size, answers) > FREE_VARIANTS_PER_ENDPOINT * size;
  };

  const bundled =
    (isBundled(({ v4 }) => v4) ? endpointFlags.V4 : 0) |
    (isBundled(({ v6 }) => v6) ? endpointFlags.V6 : 0) |
    (isBundled(({ records }) => records && JSON.stringify(records)) ? endpointFlags.OTHER : 0);
  return { pools, answers, bundled };
}

/** The number of different answers with 1 to k of n endpoints: C(n, 1) + … + C(n, k). */
export function subsetCount(n: number, k: number): number {
  let sum = 0;
  for (let size = 1, ways = 1; size <= Math.min(n, k); size += 1) {
    ways = (ways * (n - size + 1)) / size;
    sum += ways;
  }
  return sum;
}

/**
 * Cuts a group into bundles. Each is a list of ascending indices into `members`. Members of one
 * bundle have similar families, so that answers are full, and similar weights, because weights
 * govern only the first endpoint of an answer. Ties are broken by a hash, since endpoints with
 * adjacent names tend to fail together.
 */
export function splitIntoBundles(members: readonly Endpoint[]): number[][] {
  const order = [...members.keys()];
  if (members.length <= ANSWERS_MAX) return [order];

  const families = members.map(findEndpointFamilies);
  const hashes = members.map(({ id }) => mixHash(hashText(0, id)));
  order.sort(
    (a, b) =>
      families[a]! - families[b]! ||
      members[a]!.weight - members[b]!.weight ||
      hashes[a]! - hashes[b]! ||
      (members[a]!.id < members[b]!.id ? -1 : 1),
  );

  // The sorted list is cut into bundles of nearly equal size: 17 members give 5, 6 and 6.
  const count = Math.ceil(members.length / ANSWERS_MAX);
  const startOf = (bundle: number): number => Math.floor((bundle * members.length) / count);
  return Array.from({ length: count }, (_, bundle) =>
    order.slice(startOf(bundle), startOf(bundle + 1)).sort((a, b) => a - b),
  );
}

/** For each member of a group the next one of its bundle; the last leads to the first. */
export function bundleRings(members: readonly Endpoint[]): number[] {
  const next = new Array<number>(members.length);
  for (const bundle of splitIntoBundles(members)) {
    bundle.forEach((member, i) => {
      next[member] = bundle[(i + 1) % bundle.length]!;
    });
  }
  return next;
}

/**
 * The bundles of all groups that a pool can have (groups.ts). Whether a plan names the group of one
 * POP or that of all depends on the map and on health too, so both count.
 */
export function listPoolBundles({ endpoints }: Pool): Endpoint[][] {
  // Endpoints in service and standbys (weight 0) are never in one group.
  const sections = Map.groupBy(endpoints, ({ weight }) => weight > 0).values();
  const groups = [...sections].flatMap((whole) => {
    const sites = [...Map.groupBy(whole, ({ pop }) => pop).values()];
    return sites.length === 1 ? sites : [whole, ...sites];
  });
  return groups.flatMap((group) =>
    splitIntoBundles(group).map((bundle) => bundle.map((i) => group[i]!)),
  );
}
