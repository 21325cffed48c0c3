// SPDX-License-Identifier: Apache-2.0
/**
 * The RRsets that a policy can give, so that all of them can be signed ahead.
 *
 * A signature covers the set of records and the original TTL, not region, scope or order. So all that
 * matters is which endpoints may share an answer: any of those that the policy reaches, or those of
 * one bundle (src/steering/rules/bundles.ts). Fallbacks, schedules, strategies and forced states only choose
 * among them.
 *
 * Invariants
 *   V1  Whatever a picker gives is among the variants.
 *   V2  They follow from pools and policies alone, and so does their order. Health, drains, load,
 *       regions and maps sign nothing.
 */
import { typeText } from "../../dns/protocol/iana.ts";
import {
  type Clique,
  countOf,
  type Offer,
  offersOf,
  type PoolsAndPolicies,
  textDigest,
} from "./offers.ts";
import { numberRdatas } from "./rdata-sets.ts";
import type { TypeVariants } from "./types.ts";

/** Equal for two configurations if the policy, with its staged twin, has the same variants in both. */
export function policyVersion(state: PoolsAndPolicies, policyId: string): string {
  const versions = offersOf([state], policyId).map(({ version }) => version);
  return versions.length === 1 ? versions[0]! : textDigest(versions);
}

/** By offer, and by the type and all offers. Thousands of names may have one policy. */
const listed = new WeakMap<Offer, Map<string, TypeVariants>>();
/** For one offer, which may outlive many versions of its staged twin. */
const LISTED_MAX = 32;

/**
 * The variants of a policy in any of the states, staged twins included; none if no endpoint has the
 * type. Equal arguments give the same object. Call `countVariants` first: there may be millions.
 */
export function variantsOf(
  states: readonly PoolsAndPolicies[],
  policyId: string,
  type: number,
): TypeVariants {
  const offers = offersOf(states, policyId);
  if (offers.length === 0) return listVariants(offers, type);
  const known = listed.get(offers[0]!) ?? new Map<string, TypeVariants>();
  listed.set(offers[0]!, known);
  const key = [type, ...offers.map(({ version }) => version)].join();
  const found = known.get(key) ?? listVariants(offers, type);
  if (known.size > LISTED_MAX) known.clear();
  known.set(key, found);
  return found;
}

/** Their number at most; exactly, unless answers of several endpoints overlap. 0 if there is none. */
export function countVariants(
  states: readonly PoolsAndPolicies[],
  policyId: string,
  type: number,
): number {
  const offers = offersOf(states, policyId);
  if (offers.length === 1) return offers[0]!.count(typeText(type));
  return countOf(cliquesOf(offers, type));
}

function cliquesOf(offers: readonly Offer[], type: number): readonly Clique[] {
  return offers.flatMap((offer) => offer.cliques(typeText(type)));
}

function listVariants(offers: readonly Offer[], type: number): TypeVariants {
  const cliques = cliquesOf(offers, type);
  const { rdatas, numbersOf } = numberRdatas(
    type,
    cliques.flatMap(({ units }) => units),
  );
  const sets = new Map<string, readonly number[]>();
  for (const { units, answers } of cliques) {
    const parts = units.map(numbersOf);
    const extend = (set: readonly number[], from: number, left: number): void => {
      for (let i = from; i < parts.length; i += 1) {
        const larger = union(set, parts[i]!);
        sets.set(larger.join(), larger);
        if (left > 1) extend(larger, i + 1, left - 1);
      }
    };
    extend([], 0, answers);
  }
  const originalTtl = Math.max(0, ...offers.map(({ highestTtl }) => highestTtl));
  return packVariants(originalTtl, rdatas, [...sets.values()]);
}

function union(a: readonly number[], b: readonly number[]): readonly number[] {
  if (a.length === 0) return b;
  return [...a, ...b.filter((one) => !a.includes(one))].sort((x, y) => x - y);
}

/** `sets` are distinct, each ascending; they are sorted here, for V2. */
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
