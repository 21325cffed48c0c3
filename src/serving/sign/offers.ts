// SPDX-License-Identifier: Apache-2.0
/**
 * Describes all answers that a steering policy can give, so that they can be signed in advance.
 * This description is the policy's "offer": which endpoints may share an answer, and the highest
 * TTL. Each possible RRset is a "variant". The "candidates" of a policy are the pools that it can
 * reach, with its rules for picking from them (bundles.ts). A "bundle" is a fixed group of a pool's
 * endpoints. If a policy would have too many variants, each answer stays within one bundle. Offers
 * are cached as long as their configuration lives, and policies with equal offers share one.
 */

import { mixHash } from "../../base/common/hash.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import { SIGNED_TTL_OPTIONS } from "../../steering/resource/gen/policy-options.ts";
import type { DesiredState, Endpoint, Policy, Pool } from "../../steering/resource/types.ts";
import {
  type Candidates,
  indexPolicies,
  listPoolBundles,
  type PolicyIndex,
  subsetCount,
} from "../../steering/rules/bundles.ts";
import { type Orders } from "../../steering/rules/orders.ts";
import { unitFromEndpoint } from "./rdata-sets.ts";

export interface PoolsAndPolicies extends Pick<DesiredState, "pools" | "policies"> {
  /** Forced states of endpoints, pools and POPs. Only flattened records depend on them. */
  readonly orders?: Orders;
}

/**
 * A set of units that may appear together: any 1 to `answers` of them make an RRset. A unit is the
 * text of the records that one endpoint has of a type (rdata-sets.ts). Example: the units a, b and
 * c with two answers give a, b, c, ab, ac and bc.
 */
export interface Clique {
  /** Sorted. Only the units of whole pools can repeat. */
  readonly units: readonly string[];
  readonly answers: number;
}

export interface Offer {
  /** A digest of all that its variants depend on. */
  readonly version: string;
  /** The highest TTL of any plan, in seconds. */
  readonly highestTtl: number;
  readonly endpoints: readonly Endpoint[];
  /** For some type, only the endpoints of one bundle (`listPoolBundles`) can share an answer. */
  readonly isBundled: boolean;
  /**
   * Some endpoints come from discovery or from host names. This flag is no part of `version`, which
   * saved tables hold: another way to compute it would sign all variants again.
   */
  readonly isLookedUp: boolean;
  /** The cliques of a type, given by its mnemonic; distinct and sorted. */
  cliques(type: string): readonly Clique[];
  /** An upper bound of the number of variants of the type. */
  count(type: string): number;
}

/** The offers of one configuration. */
interface Offers {
  readonly index: PolicyIndex;
  readonly byPolicy: Map<Policy, Offer>;
  /** By candidates and highest TTL. */
  readonly shared: Map<Candidates, Map<number, Offer>>;
}

/** By the list of policies, then by the list of pools. */
const offersCache = new WeakMap<object, WeakMap<object, Offers>>();

/**
 * The offers of a policy and of its staged twin, the version that some clients get during a
 * rollout. They come from all states, are distinct, and are sorted by version.
 */
export function listPolicyOffers(
  states: readonly PoolsAndPolicies[],
  policyId: string,
): readonly Offer[] {
  const byVersion = new Map<string, Offer>();
  for (const state of states) {
    const offers = getCachedOffers(state);
    const policy = offers.index.byId.get(policyId);
    const twin = offers.index.byId.get(policy?.staged?.policy ?? "");
    for (const policyOrTwin of [policy, twin]) {
      if (policyOrTwin === undefined) continue;
      const offer = getOffer(offers, policyOrTwin);
      byVersion.set(offer.version, offer);
    }
  }

  return [...byVersion.values()].sort((a, b) => (a.version < b.version ? -1 : 1));
}

/** One object for each pair of list objects of pools and policies. Its `byId` ignores the pools. */
export function getPolicyIndex(state: PoolsAndPolicies): PolicyIndex {
  return getCachedOffers(state).index;
}

function getCachedOffers(state: PoolsAndPolicies): Offers {
  const byPools = offersCache.get(state.policies) ?? new WeakMap<object, Offers>();
  offersCache.set(state.policies, byPools);
  const offers = byPools.get(state.pools) ?? {
    index: indexPolicies(state),
    byPolicy: new Map(),
    shared: new Map(),
  };
  byPools.set(state.pools, offers);
  return offers;
}

/**
 * Looks in three caches before it makes an offer: that of this policy, that of another policy with
 * the same candidates and TTL, and the policy's last offer in an earlier configuration.
 */
function getOffer({ index, byPolicy, shared }: Offers, policy: Policy): Offer {
  const cached = byPolicy.get(policy);
  if (cached !== undefined) return cached;

  const candidates = index.candidatesOf(policy);
  // The policy itself, and those that it can hand a query to.
  const { policies } = collectPolicyReach(policy, index.byId);
  const highestTtl = Math.max(
    ...[...policies].flatMap((reached) => SIGNED_TTL_OPTIONS.map((key) => reached[key] ?? 0)),
  );

  const byTtl = shared.get(candidates) ?? new Map<number, Offer>();
  shared.set(candidates, byTtl);
  const offer = byTtl.get(highestTtl) ?? renewOffer(lastOffers.get(policy), candidates, highestTtl);
  lastOffers.set(policy, { candidates, offer });
  byTtl.set(highestTtl, offer);
  byPolicy.set(policy, offer);
  return offer;
}

interface MadeOffer {
  readonly candidates: Candidates;
  readonly offer: Offer;
}

/**
 * The latest offer of each policy object. Unlike `offersCache`, it outlives a change of the lists.
 */
const lastOffers = new WeakMap<Policy, MadeOffer>();

/**
 * Reuses the last offer if its inputs are equal, so a change of other pools or policies leaves it
 * as it is.
 */
function renewOffer(
  last: MadeOffer | undefined,
  candidates: Candidates,
  highestTtl: number,
): Offer {
  const isSame = last?.offer.highestTtl === highestTtl && sameValue(last.candidates, candidates);
  return isSame ? last.offer : makeOffer(candidates, highestTtl);
}

function makeOffer(candidates: Candidates, highestTtl: number): Offer {
  const endpoints = candidates.pools.flatMap((pool) => pool.endpoints);
  const bundles = candidates.bundled === 0 ? [] : candidates.pools.flatMap(listPoolBundles);
  const otherTypes = endpoints.flatMap(({ records = [] }) => records.map(({ type }) => type));
  const types = ["A", "AAAA", "CNAME", ...[...new Set(otherTypes)].sort()];

  const cliques = new Map(
    types.map((type) => {
      // A name has one CNAME, however many endpoints are picked.
      if (type === "CNAME") return [type, makeCliques([endpoints], type, 1)];
      if (candidates.isWhole) return [type, makeWholePoolCliques(candidates.pools, type)];
      // `bundled` has a flag for each address family whose answers stay within one bundle.
      // Otherwise any endpoints may share an answer.
      const sets = (candidates.bundled & familyFlagOfType(type)) === 0 ? [endpoints] : bundles;
      return [type, makeCliques(sets, type, candidates.answers)];
    }),
  );

  // The address hints of SVCB and HTTPS take both addresses from one endpoint, so the pairing is
  // part of the version.
  const pairs = [...new Set(endpoints.map(({ v4, v6 }) => `${v4} ${v6}`))].sort();
  const counts = new Map(
    [...cliques].map(([type, typeCliques]) => [type, countCliqueVariants(typeCliques)]),
  );
  return {
    version: textDigest([highestTtl, [...cliques], pairs]),
    highestTtl,
    endpoints,
    isBundled: candidates.bundled !== 0,
    isLookedUp:
      candidates.pools.some(({ discover }) => discover?.length) ||
      endpoints.some(({ host }) => host),
    cliques: (type) => cliques.get(type) ?? [],
    count: (type) => counts.get(type) ?? 0,
  };
}

function familyFlagOfType(type: string): number {
  if (type === "A") return endpointFlags.V4;
  return type === "AAAA" ? endpointFlags.V6 : endpointFlags.OTHER;
}

/** Makes one clique of each set of endpoints that has records of the type. */
function makeCliques(
  sets: readonly (readonly Endpoint[])[],
  type: string,
  answers: number,
): readonly Clique[] {
  const cliques = sets.flatMap((set) => {
    const units = [
      ...new Set(set.flatMap((endpoint) => unitFromEndpoint(endpoint, type) ?? [])),
    ].sort();
    return units.length === 0 ? [] : { units, answers: Math.min(answers, units.length) };
  });
  return distinctCliques(cliques);
}

/** For a policy that answers with whole pools: all records of a pool are one unit. */
function makeWholePoolCliques(pools: readonly Pool[], type: string): readonly Clique[] {
  const units = pools.flatMap(
    ({ endpoints }) =>
      endpoints.flatMap((endpoint) => unitFromEndpoint(endpoint, type) ?? []).join("\n") || [],
  );
  return units.length === 0 ? [] : [{ units: units.sort(), answers: 1 }];
}

function distinctCliques(cliques: readonly Clique[]): readonly Clique[] {
  if (cliques.length <= 1) return cliques;
  const byText = new Map(cliques.map((clique) => [JSON.stringify(clique), clique]));
  return [...byText.keys()].sort().map((text) => byText.get(text)!);
}

/**
 * An upper bound of the number of RRsets that the cliques give. It is too high if cliques overlap,
 * because an RRset of several units counts once for each clique that has it.
 */
export function countCliqueVariants(cliques: readonly Clique[]): number {
  // A single unit counts once in all. Each clique adds its subsets of 2 to `answers` units.
  const singles = new Set(cliques.flatMap(({ units }) => units));
  return distinctCliques(cliques).reduce(
    (sum, { units, answers }) => sum + subsetCount(units.length, answers) - units.length,
    singles.size,
  );
}

/**
 * A 96-bit hash of a value's JSON. It distinguishes versions of a configuration, and is not
 * cryptographic.
 */
export function textDigest(value: unknown): string {
  const text = JSON.stringify(value);
  // The seeds are arbitrary: digits of pi.
  let a = 0x243f6a88;
  let b = 0x13198a2e;
  let c = text.length;
  for (let i = 0; i < text.length; i += 1) {
    a = mixHash(a ^ text.charCodeAt(i)) | 0;
    b = mixHash(b + a) | 0;
    c = mixHash(c ^ b) | 0;
  }
  return [a, b, c].map((word) => (word >>> 0).toString(16).padStart(8, "0")).join("");
}
