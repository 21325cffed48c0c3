// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the RRsets that a policy can answer with, its "variants", so that all of them can be signed
 * in advance.
 *
 * A signature covers the set of records and the original TTL, not region, scope or order. So all
 * that matters is which endpoints may share an answer: any of those that the policy reaches, or
 * those of one bundle (src/steering/rules/bundles.ts). Fallbacks, schedules, strategies and forced
 * states only choose among them. A policy's "offer" (offers.ts) describes this as "cliques": sets
 * of "units", of which any 1 to `answers` make an RRset. A unit is the records that one endpoint
 * has of a type. The "staged twin" of a policy is the version that some clients get during a
 * rollout.
 *
 * Invariants
 *   V1  Every answer that a picker can give is among the variants.
 *   V2  They follow from pools and policies alone, and so does their order. Health, drains, load,
 *       regions and maps sign nothing.
 */
import { typeText } from "../../dns/protocol/iana.ts";
import {
  type Clique,
  countCliqueVariants,
  listPolicyOffers,
  type Offer,
  type PoolsAndPolicies,
  textDigest,
} from "./offers.ts";
import { numberRdatas } from "./rdata-sets.ts";
import type { TypeVariants } from "./types.ts";

/**
 * A digest that is equal for two configurations if the policy, with its staged twin, has the same
 * variants in both.
 */
export function computePolicyVersion(state: PoolsAndPolicies, policyId: string): string {
  const versions = listPolicyOffers([state], policyId).map(({ version }) => version);
  return versions.length === 1 ? versions[0]! : textDigest(versions);
}

/**
 * Cached by the first offer, then by the type and the versions of all offers. Thousands of names
 * may share one policy.
 */
const variantsCache = new WeakMap<Offer, Map<string, TypeVariants>>();
/** Bounds the cache of one offer, which may outlive many versions of its staged twin. */
const CACHED_LISTS_MAX = 32;

/**
 * The variants of a policy in any of the states, staged twins included; none if no endpoint has the
 * type. Equal arguments give the same object. Call `countVariants` first: there may be millions.
 */
export function getPolicyVariants(
  states: readonly PoolsAndPolicies[],
  policyId: string,
  type: number,
): TypeVariants {
  const offers = listPolicyOffers(states, policyId);
  if (offers.length === 0) return listVariants(offers, type);

  const cached = variantsCache.get(offers[0]!) ?? new Map<string, TypeVariants>();
  variantsCache.set(offers[0]!, cached);
  const key = [type, ...offers.map(({ version }) => version)].join();
  const variants = cached.get(key) ?? listVariants(offers, type);
  if (cached.size > CACHED_LISTS_MAX) cached.clear();
  cached.set(key, variants);
  return variants;
}

/**
 * An upper bound of the number of variants. It is exact unless answers of several endpoints
 * overlap, and 0 if there is none.
 */
export function countVariants(
  states: readonly PoolsAndPolicies[],
  policyId: string,
  type: number,
): number {
  const offers = listPolicyOffers(states, policyId);
  if (offers.length === 1) return offers[0]!.count(typeText(type));
  return countCliqueVariants(listCliques(offers, type));
}

function listCliques(offers: readonly Offer[], type: number): readonly Clique[] {
  return offers.flatMap((offer) => offer.cliques(typeText(type)));
}

function listVariants(offers: readonly Offer[], type: number): TypeVariants {
  const cliques = listCliques(offers, type);
  // Each distinct RDATA gets a number, and `numbersOf` gives those of a unit. A variant is then a
  // sorted list of numbers.
  const { rdatas, numbersOf } = numberRdatas(
    type,
    cliques.flatMap(({ units }) => units),
  );

  const sets = new Map<string, readonly number[]>();
  for (const { units, answers } of cliques) {
    const unitRecords = units.map(numbersOf);
    // Adds every union of `set` with up to `unitsLeft` further units, from index `from` on. With
    // the units a, b, c and two answers, the sets are a, ab, ac, b, bc and c.
    const extend = (set: readonly number[], from: number, unitsLeft: number): void => {
      for (let i = from; i < unitRecords.length; i += 1) {
        const larger = union(set, unitRecords[i]!);
        sets.set(larger.join(), larger);
        if (unitsLeft > 1) extend(larger, i + 1, unitsLeft - 1);
      }
    };
    extend([], 0, answers);
  }

  const originalTtl = Math.max(0, ...offers.map(({ highestTtl }) => highestTtl));
  return packVariants(originalTtl, rdatas, [...sets.values()]);
}

function union(a: readonly number[], b: readonly number[]): readonly number[] {
  if (a.length === 0) return b;
  return [...a, ...b.filter((index) => !a.includes(index))].sort((x, y) => x - y);
}

/**
 * Packs the variants, each a list of ascending indices into `rdatas`. `sets` must be distinct. They
 * are sorted in place, so that their order depends on the configuration alone (V2).
 */
export function packVariants(
  originalTtl: number,
  rdatas: readonly Uint8Array[],
  sets: (readonly number[])[],
): TypeVariants {
  sets.sort(compareSets);
  let end = 0;
  const ends = Uint32Array.from(sets, ({ length }) => (end += length));
  return { originalTtl, rdatas, members: Uint32Array.from(sets.flat()), ends };
}

function compareSets(a: readonly number[], b: readonly number[]): number {
  if (a.length !== b.length) return a.length - b.length;
  for (let i = 0; i < a.length; i += 1) if (a[i] !== b[i]) return a[i]! - b[i]!;
  return 0;
}
