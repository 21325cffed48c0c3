// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the static ("flattened") RRsets that secondaries get in the place of steered ones, in a
 * zone that Azimuth signs.
 *
 * They normally come from the desired steering, as in unsigned zones. But the NSEC or NSEC3 chain
 * lists every type that any version of a policy can give, and a secondary must have records of each
 * listed type. So if the desired policy sends none of a type, they come from the first of these
 * that has some: its other public endpoints, its staged twin (the version that some clients get
 * during a rollout), the published steering. An endpoint is "public" unless only `net/` and `asn/`
 * rules lead to it.
 *
 * A and AAAA count as one type here, or a standby or canary would get all clients of the family that
 * only it has. The chain does not list the family that is not sent.
 */

import { typeText } from "../../dns/protocol/iana.ts";
import { canonicalRdata } from "../../dns/protocol/rdata.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { type Endpoint } from "../../steering/resource/types.ts";
import type { PolicyIndex } from "../../steering/rules/bundles.ts";
import {
  type Choice,
  createFlattenedChoice,
  listFlattenedRdatas,
} from "../../steering/rules/flatten.ts";
import { NO_ORDERS, type Orders } from "../../steering/rules/orders.ts";
import { getPolicyIndex, type PoolsAndPolicies, textDigest } from "./offers.ts";
import { numberSets, unitFromEndpoint } from "./rdata-sets.ts";

export type FlatRecords = Pick<RRset, "ttl" | "rdatas">;

export interface Flattening {
  /** A digest of the flattened records of the policy, over all types. */
  versionOf(policyId: string): string;
  /** In canonical form and order; null if no version of the policy has records of the type. */
  recordsOf(policyId: string, type: number): FlatRecords | null;
}

/** Cached by the list of states, which all names of a signing job share. */
const flattenings = new WeakMap<object, Flattening>();

/**
 * `states` are the versions of the steering that the zone is signed for, with the desired one last.
 * The result is cached.
 */
export function getCachedFlattening(states: readonly PoolsAndPolicies[]): Flattening {
  const flattening = flattenings.get(states) ?? makeFlattening(states);
  flattenings.set(states, flattening);
  return flattening;
}

function makeFlattening(states: readonly PoolsAndPolicies[]): Flattening {
  const records = new Map<string, FlatRecords | null>();
  // All versions of a policy, the most preferred first: the states from last to first, and in each
  // the policy before its twin.
  const listByPreference = (policyId: string): readonly FlatPolicy[] =>
    states.toReversed().flatMap((state) => {
      const twin = getPolicyIndex(state).byId.get(policyId)?.staged?.policy;
      return [policyId, twin].flatMap((id) => (id === undefined ? [] : getFlatPolicy(state, id)));
    });
  const findVersion = (policyId: string, type: string): FlatPolicy | undefined =>
    listByPreference(policyId).find(({ digests }) =>
      withOtherFamily(type).some((t) => digests.has(t)),
    );
  return {
    versionOf(policyId) {
      const types = new Set(
        listByPreference(policyId).flatMap(({ digests }) => [...digests.keys()]),
      );
      const pairs = [...types].flatMap((type) => {
        const digest = findVersion(policyId, type)!.digests.get(type);
        return digest === undefined ? [] : `${type},${digest}`;
      });
      return textDigest(pairs.sort());
    },
    recordsOf(policyId, typeCode) {
      const type = typeText(typeCode);
      const key = `${policyId} ${type}`;
      if (!records.has(key)) {
        const flat = findVersion(policyId, type);
        records.set(key, flat?.digests.has(type) ? buildFlatRecords(flat, typeCode) : null);
      }
      return records.get(key)!;
    },
  };
}

/**
 * The endpoints that the policy sends to secondaries for this type, or all its public ones if it
 * sends none.
 */
function listEndpointsForType(choice: Choice, type: string): readonly Endpoint[] {
  const sendsAny = withOtherFamily(type).some((sent) => choice.listSent(sent).length > 0);
  return sendsAny ? choice.listSent(type) : choice.listPublic();
}

const withOtherFamily = (type: string): readonly string[] =>
  type === "A" || type === "AAAA" ? ["A", "AAAA"] : [type];

function buildFlatRecords(choice: Choice, type: number): FlatRecords {
  const mnemonic = typeText(type);
  const rdatas = listFlattenedRdatas(mnemonic, listEndpointsForType(choice, mnemonic));
  const canonical = rdatas.map((rdata) => canonicalRdata(type, rdata));
  // `numberSets` sorts the records and drops duplicates.
  return { ttl: choice.ttlSecs, rdatas: numberSets(new Map([[type, canonical]])).rdatas };
}

/**
 * The version of the flattened records of each policy, for `SignedFacts.flattened`. Undefined if
 * the zone has no flattened records.
 */
export function listFlattenedVersions(
  isFlattened: boolean,
  states: readonly PoolsAndPolicies[],
  policyIds: readonly string[],
): readonly string[] | undefined {
  if (!isFlattened || policyIds.length === 0) return undefined;
  return policyIds.map(getCachedFlattening(states).versionOf);
}

interface FlatPolicy extends Choice {
  /** For each type that the policy has, a digest of its TTL and records. */
  readonly digests: ReadonlyMap<string, string>;
}

/**
 * Cached by the policy index of a configuration, and by policy id, because every zone needs them at
 * every change.
 */
const flatPolicyCache = new WeakMap<
  PolicyIndex,
  { readonly orders: Orders; readonly byPolicy: Map<string, FlatPolicy> }
>();

function getFlatPolicy(state: PoolsAndPolicies, policyId: string): FlatPolicy {
  const index = getPolicyIndex(state);
  const { orders = NO_ORDERS } = state;
  // Orders are the forced states of endpoints, such as a drain. When they change, the cache is
  // emptied.
  if (flatPolicyCache.get(index)?.orders !== orders)
    flatPolicyCache.set(index, { orders, byPolicy: new Map() });

  const cached = flatPolicyCache.get(index)!.byPolicy;
  const flat =
    cached.get(policyId) ?? makeFlatPolicy(createFlattenedChoice(state, index.byId, policyId));
  cached.set(policyId, flat);
  return flat;
}

function makeFlatPolicy(choice: Choice): FlatPolicy {
  const { ttlSecs } = choice;
  const otherTypes = choice
    .listPublic()
    .flatMap(({ records = [] }) => records.map(({ type }) => type));

  const digests = new Map<string, string>();
  for (const type of new Set(["A", "AAAA", "CNAME", ...otherTypes])) {
    // The "unit" of an endpoint is the text of its records of this type, one on each line.
    const recordTexts = listEndpointsForType(choice, type).flatMap(
      (endpoint) => unitFromEndpoint(endpoint, type)?.split("\n") ?? [],
    );
    // A name has one CNAME, so only the first counts.
    const texts = type === "CNAME" ? recordTexts.slice(0, 1) : [...new Set(recordTexts)].sort();
    if (texts.length > 0) digests.set(type, textDigest([ttlSecs, texts]));
  }

  return { ...choice, digests };
}
