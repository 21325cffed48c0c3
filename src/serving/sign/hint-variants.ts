// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the RRsets ("variants") that SVCB and HTTPS records with `auto` address hints can give in a
 * zone that Azimuth signs. Each needs its own signature. With `auto`, the server fills `ipv4hint`
 * and `ipv6hint` with the addresses of the record's target name.
 *
 * Static addresses are filled in as they are. Steered ones come from a single endpoint, and only
 * for the first steered target (src/serving/answer/hints.ts). An endpoint gives its IPv4 address,
 * its IPv6 address or both, and there may be none: so n endpoints make 3 n + 1 variants.
 */

import { fillHints } from "../../dns/protocol/fill-hints.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { equalName } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { Endpoint } from "../../steering/resource/types.ts";
import { listPolicyOffers, type PoolsAndPolicies } from "./offers.ts";
import { numberSets, rdatasOfUnit } from "./rdata-sets.ts";
import type { TypeVariants } from "./types.ts";
import { packVariants } from "./variants.ts";

/**
 * Where the A or AAAA of a lower-case target come from: the id of their policy, or static records in the
 * order of the table. Null if it has none, or is outside the zone, or at or below a cut.
 */
export type HintSource = (
  target: Uint8Array,
  type: number,
) => string | readonly Uint8Array[] | null;

/** The addresses that one answer takes from its endpoint. */
type AddressPair = Pick<Endpoint, "v4" | "v6">;

/**
 * Fills the hints of `template` once for each pair of addresses, and returns the distinct results.
 */
export function listHintVariants(
  states: readonly PoolsAndPolicies[],
  template: RRset,
  sourceOf: HintSource,
): TypeVariants {
  const steered = listSteeredHints(template, sourceOf);
  const filled = listAddressPairs(states, steered).map((pair) =>
    template.rdatas.map((rdata) =>
      fillHints(template.owner, rdata, (target, type) => {
        const source = sourceOf(target, type);
        // Static addresses are used as they are. A string is the id of a policy.
        if (typeof source !== "string") return source;
        const address = type === Type.A ? pair.v4 : pair.v6;
        const isFirst = equalName(target, steered[0]!.target);
        return isFirst && address !== null ? rdatasOfUnit(type, address) : null;
      }),
    ),
  );

  // Each distinct RDATA gets a number, and a variant is a list of such numbers. Equal lists are
  // dropped.
  const { rdatas, numbersOf } = numberSets(new Map(filled.entries()));
  const sets = new Map(filled.map((_, i) => [numbersOf(i).join(), numbersOf(i)]));
  return packVariants(template.ttl, rdatas, [...sets.values()]);
}

export interface SteeredHint {
  readonly target: Uint8Array;
  readonly type: number;
  readonly policy: string;
}

/** The hints of an RRset that a policy fills, in the order of its records. */
export function listSteeredHints({ owner, rdatas }: RRset, sourceOf: HintSource): SteeredHint[] {
  const hints: SteeredHint[] = [];
  for (const rdata of rdatas) {
    // `fillHints` is only used to visit the hints; its result is dropped.
    fillHints(owner, rdata, (target, type) => {
      const policy = sourceOf(target, type);
      if (typeof policy === "string") hints.push({ target, type, policy });
      return null;
    });
  }
  return hints;
}

/**
 * Every combination of addresses that the first steered target can have: none, only IPv4, only
 * IPv6, or both of one endpoint.
 */
function listAddressPairs(
  states: readonly PoolsAndPolicies[],
  steered: readonly SteeredHint[],
): AddressPair[] {
  // The endpoints of the policy for this type; null if that type is not steered at the first
  // target.
  const endpointsOf = (type: number): readonly Endpoint[] | null => {
    const hint = steered.find(
      (candidate) => candidate.type === type && equalName(candidate.target, steered[0]!.target),
    );
    if (hint === undefined) return null;
    return listPolicyOffers(states, hint.policy).flatMap(({ endpoints }) => endpoints);
  };

  const [endpointsForA, endpointsForAaaa] = [endpointsOf(Type.A), endpointsOf(Type.AAAA)];
  return [
    { v4: null, v6: null },
    ...(endpointsForA ?? []).map(({ v4 }) => ({ v4, v6: null })),
    ...(endpointsForAaaa ?? []).map(({ v6 }) => ({ v4: null, v6 })),
    ...(endpointsForAaaa === null ? [] : (endpointsForA ?? [])),
  ];
}
