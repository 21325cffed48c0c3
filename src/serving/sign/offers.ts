// SPDX-License-Identifier: Apache-2.0
/**
 * What a policy offers to a signer: the data of the endpoints that may share an answer, and the highest
 * TTL. Kept as long as the configuration is, and shared by the policies that are equal in this.
 */

import { mixHash } from "../../base/common/hash.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import { reachOf } from "../../steering/resource/chain.ts";
import { SIGNED_TTL_OPTIONS } from "../../steering/resource/gen/policy-options.ts";
import type { DesiredState, Endpoint, Policy, Pool } from "../../steering/resource/types.ts";
import {
  bundlesOfPool,
  type Candidates,
  indexPolicies,
  type PolicyIndex,
  subsetCount,
} from "../../steering/rules/bundles.ts";
import { type Orders } from "../../steering/rules/orders.ts";
import { unitOf } from "./rdata-sets.ts";

export interface PoolsAndPolicies extends Pick<DesiredState, "pools" | "policies"> {
  /** Only transfers follow them. */
  readonly orders?: Orders;
}

/** Any one to `answers` of these units make an RRset. A unit is what an endpoint has of a type. */
export interface Clique {
  /** Distinct and sorted. */
  readonly units: readonly string[];
  readonly answers: number;
}

export interface Offer {
  /** A digest of all that its variants depend on. */
  readonly version: string;
  /** Of any plan, seconds. */
  readonly highestTtl: number;
  readonly endpoints: readonly Endpoint[];
  readonly isBundled: boolean;
  /** Endpoints come from sources or host names. No part of `version`, which all releases must agree on. */
  readonly isLookedUp: boolean;
  /** By mnemonic; distinct and sorted. */
  cliques(type: string): readonly Clique[];
  /** Variants of the type at most. */
  count(type: string): number;
}

interface Offers {
  readonly index: PolicyIndex;
  readonly byPolicy: Map<Policy, Offer>;
  /** By candidates and highest TTL. */
  readonly shared: Map<Candidates, Map<number, Offer>>;
}

const known = new WeakMap<object, WeakMap<object, Offers>>();

/** Those of a policy and its staged twin in all states: distinct, and sorted by version. */
export function offersOf(states: readonly PoolsAndPolicies[], policyId: string): readonly Offer[] {
  const found = new Map<string, Offer>();
  for (const state of states) {
    const offers = offersIn(state);
    const policy = offers.index.byId.get(policyId);
    const twin = offers.index.byId.get(policy?.staged?.policy ?? "");
    for (const one of [policy, twin]) {
      if (one === undefined) continue;
      const offer = offerOf(offers, one);
      found.set(offer.version, offer);
    }
  }
  return [...found.values()].sort((a, b) => (a.version < b.version ? -1 : 1));
}

/** By id. The same object for the same pools and policies. */
export function policiesOf(state: PoolsAndPolicies): ReadonlyMap<string, Policy> {
  return offersIn(state).index.byId;
}

function offersIn(state: PoolsAndPolicies): Offers {
  const byPools = known.get(state.policies) ?? new WeakMap<object, Offers>();
  known.set(state.policies, byPools);
  const offers = byPools.get(state.pools) ?? {
    index: indexPolicies(state),
    byPolicy: new Map(),
    shared: new Map(),
  };
  byPools.set(state.pools, offers);
  return offers;
}

function offerOf({ index, byPolicy, shared }: Offers, policy: Policy): Offer {
  const before = byPolicy.get(policy);
  if (before !== undefined) return before;
  const candidates = index.candidatesOf(policy);
  const { policies } = reachOf(policy, index.byId);
  const highestTtl = Math.max(
    ...[...policies].flatMap((one) => SIGNED_TTL_OPTIONS.map((key) => one[key] ?? 0)),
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

const lastOffers = new WeakMap<Policy, MadeOffer>();

/** A change of other pools or policies leaves an offer as it is. */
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
  const bundles = candidates.bundled === 0 ? [] : candidates.pools.flatMap(bundlesOfPool);
  const others = endpoints.flatMap(({ records = [] }) => records.map(({ type }) => type));
  const types = ["A", "AAAA", "CNAME", ...[...new Set(others)].sort()];
  const cliques = new Map(
    types.map((type) => {
      // A name has one CNAME, however many endpoints are picked.
      if (type === "CNAME") return [type, makeCliques([endpoints], type, 1)];
      if (candidates.isWhole) return [type, wholeCliques(candidates.pools, type)];
      const sets = (candidates.bundled & familyOf(type)) === 0 ? [endpoints] : bundles;
      return [type, makeCliques(sets, type, candidates.answers)];
    }),
  );
  // Hints have both addresses of one endpoint.
  const pairs = [...new Set(endpoints.map(({ v4, v6 }) => `${v4} ${v6}`))].sort();
  const counts = new Map([...cliques].map(([type, own]) => [type, countOf(own)]));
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

function familyOf(type: string): number {
  if (type === "A") return endpointFlags.V4;
  return type === "AAAA" ? endpointFlags.V6 : endpointFlags.OTHER;
}

function makeCliques(
  sets: readonly (readonly Endpoint[])[],
  type: string,
  answers: number,
): readonly Clique[] {
  const cliques = sets.flatMap((set) => {
    const units = [...new Set(set.flatMap((one) => unitOf(one, type) ?? []))].sort();
    return units.length === 0 ? [] : { units, answers: Math.min(answers, units.length) };
  });
  return distinctCliques(cliques);
}

/** All records of a pool are one unit. */
function wholeCliques(pools: readonly Pool[], type: string): readonly Clique[] {
  const units = pools.flatMap(
    ({ endpoints }) => endpoints.flatMap((one) => unitOf(one, type) ?? []).join("\n") || [],
  );
  return units.length === 0 ? [] : [{ units: units.sort(), answers: 1 }];
}

function distinctCliques(cliques: readonly Clique[]): readonly Clique[] {
  if (cliques.length <= 1) return cliques;
  const byText = new Map(cliques.map((one) => [JSON.stringify(one), one]));
  return [...byText.keys()].sort().map((text) => byText.get(text)!);
}

/** Sets of several units count for each clique that has them. */
export function countOf(cliques: readonly Clique[]): number {
  const singles = new Set(cliques.flatMap(({ units }) => units));
  return distinctCliques(cliques).reduce(
    (sum, { units, answers }) => sum + subsetCount(units.length, answers) - units.length,
    singles.size,
  );
}

/** 96 bits of a value's JSON. It tells an operator's versions apart, and need not withstand a forger. */
export function textDigest(value: unknown): string {
  const text = JSON.stringify(value);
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
