// SPDX-License-Identifier: Apache-2.0
/**
 * The RRsets that secondaries get in the place of steered ones, in a zone that Azimuth signs.
 *
 * They are those of the wanted steering, as in other zones. But the chain lists every type that any
 * version of a policy can give, and a secondary that lacked one could not prove that. So where the wanted
 * policy sends no records of a type, those of its other public endpoints, of a staged twin or of the steering in
 * force stand in. Those of `net/` and `asn/` rules never do.
 */

import { typeText } from "../../dns/protocol/iana.ts";
import { canonicalRdata } from "../../dns/protocol/rdata.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { type Endpoint } from "../../steering/resource/types.ts";
import { type Choice, choiceOf, flattenedRdatas } from "../../steering/rules/flatten.ts";
import { NO_ORDERS, type Orders } from "../../steering/rules/orders.ts";
import { type PoolsAndPolicies, policiesOf, textDigest } from "./offers.ts";
import { numberSets, unitOf } from "./rdata-sets.ts";

export type FlatRecords = Pick<RRset, "ttl" | "rdatas">;

export interface Flattening {
  /** A digest of all that the policy is flattened to, for any type. */
  versionOf(policyId: string): string;
  /** In canonical form and order; null if the policy has no variant of the type. */
  recordsOf(policyId: string, type: number): FlatRecords | null;
}

/** By the list of a job, all of whose names ask. */
const flattenings = new WeakMap<object, Flattening>();

/** `states`: the wanted one last. */
export function flatteningOf(states: readonly PoolsAndPolicies[]): Flattening {
  const flattening = flattenings.get(states) ?? makeFlattening(states);
  flattenings.set(states, flattening);
  return flattening;
}

function makeFlattening(states: readonly PoolsAndPolicies[]): Flattening {
  const records = new Map<string, FlatRecords | null>();
  const flatsOf = (policyId: string): readonly Flat[] =>
    states.toReversed().flatMap((state) => {
      const twin = policiesOf(state).get(policyId)?.staged?.policy;
      return [policyId, twin].flatMap((id) => (id === undefined ? [] : flatOf(state, id)));
    });
  return {
    versionOf(policyId) {
      // Of equal keys the last one stays.
      const byType = new Map(
        flatsOf(policyId)
          .toReversed()
          .flatMap(({ digests }) => [...digests]),
      );
      return textDigest([...byType].map((pair) => pair.join()).sort());
    },
    recordsOf(policyId, number) {
      const type = typeText(number);
      const key = `${policyId} ${type}`;
      if (!records.has(key)) {
        const flat = flatsOf(policyId).find(({ digests }) => digests.has(type));
        records.set(key, flat === undefined ? null : recordsOf(flat, number));
      }
      return records.get(key)!;
    },
  };
}

function listForType(choice: Choice, type: string): readonly Endpoint[] {
  const sent = choice.listSent(type);
  return sent.length > 0 ? sent : choice.listPublic();
}

function recordsOf(choice: Choice, type: number): FlatRecords {
  const mnemonic = typeText(type);
  const rdatas = flattenedRdatas(mnemonic, listForType(choice, mnemonic));
  const all = rdatas.map((one) => canonicalRdata(type, one));
  return { ttl: choice.ttlSecs, rdatas: numberSets(new Map([[type, all]])).rdatas };
}

/** `SignedFacts.flattened` of a zone with these policies. */
export function flattenedVersions(
  isFlattened: boolean,
  states: readonly PoolsAndPolicies[],
  policyIds: readonly string[],
): readonly string[] | undefined {
  if (!isFlattened || policyIds.length === 0) return undefined;
  return policyIds.map(flatteningOf(states).versionOf);
}

interface Flat extends Choice {
  /** Of TTL and records, by the types that it has. */
  readonly digests: ReadonlyMap<string, string>;
}

/** By the index of a configuration, and by policy: each zone asks at each change. */
const flats = new WeakMap<
  object,
  { readonly orders: Orders; readonly byPolicy: Map<string, Flat> }
>();

function flatOf(state: PoolsAndPolicies, policyId: string): Flat {
  const byId = policiesOf(state);
  const { orders = NO_ORDERS } = state;
  if (flats.get(byId)?.orders !== orders) flats.set(byId, { orders, byPolicy: new Map() });

  const known = flats.get(byId)!.byPolicy;
  const flat = known.get(policyId) ?? makeFlat(choiceOf(state, byId, policyId));
  known.set(policyId, flat);
  return flat;
}

function makeFlat(choice: Choice): Flat {
  const { ttlSecs } = choice;
  const others = choice.listPublic().flatMap(({ records = [] }) => records.map(({ type }) => type));
  const digests = new Map<string, string>();
  for (const type of new Set(["A", "AAAA", "CNAME", ...others])) {
    const all = listForType(choice, type).flatMap((one) => unitOf(one, type)?.split("\n") ?? []);
    const texts = type === "CNAME" ? all.slice(0, 1) : [...new Set(all)].sort();
    if (texts.length > 0) digests.set(type, textDigest([ttlSecs, texts]));
  }
  return { ...choice, digests };
}
