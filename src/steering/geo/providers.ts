// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the large network providers (by AS number) that get a region of their own within a
 * geographic region, because their routes may make another POP the fastest.
 *
 * Size is counted in IPv4 addresses and not in traffic, so that all servers make the same map from the same databases.
 * The size of an IPv6 network shows little about its clients.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import { NONE, type Steps, sweepSteps } from "./partition.ts";

/**
 * The limit for one map. Each provider costs a row in the plans of every policy; the built-in map
 * has about as many regions.
 */
export const PROVIDERS_MAX = 512;
const PER_REGION_MAX = 4;
/** Smaller providers have too few networks to compare POPs. */
const ADDRESSES_MIN = 65_536;
/** The least share of its region's addresses that a provider must have. */
const PART_MIN = 0.05;

export interface Provider {
  /** The region that it is in, as a value of the step function `regions`. */
  readonly slot: number;
  readonly parent: string;
  readonly asn: number;
  readonly addresses: number;
}

/**
 * Returns the largest providers first. Both step functions are of IPv4. `names` has the name for
 * each value of `regions`, or "" if that region must not be split.
 */
export function chooseProviders(regions: Steps, asns: Steps, names: readonly string[]): Provider[] {
  const chosen = [...countAddresses(regions, asns)].flatMap(([slot, byAsn]) => {
    const parent = names[slot]!;
    if (parent === "") return [];

    const total = byAsn.values().reduce((sum, addresses) => sum + addresses, 0);
    const addressesMin = Math.max(ADDRESSES_MIN, PART_MIN * total);
    const large = [...byAsn]
      .filter(([asn, addresses]) => asn !== NONE && addresses >= addressesMin)
      .map(([asn, addresses]) => ({ slot, parent, asn, addresses }));
    // The parent must keep some networks, or it would vanish from the map.
    return large.sort(compareProviders).slice(0, Math.min(PER_REGION_MAX, byAsn.size - 1));
  });
  return chosen.sort(compareProviders).slice(0, PROVIDERS_MAX);
}

function compareProviders(a: Provider, b: Provider): number {
  return b.addresses - a.addresses || a.asn - b.asn || (a.parent < b.parent ? -1 : 1);
}

/** Counts the addresses by region and AS number. */
function countAddresses(regions: Steps, asns: Steps): Map<number, Map<number, number>> {
  const counts = new Map<number, Map<number, number>>();
  let piece = { start: 0, slot: 0, asn: NONE };
  const endPiece = (end: number): void => {
    const byAsn = getOrCompute(counts, piece.slot, () => new Map<number, number>());
    byAsn.set(piece.asn, (byAsn.get(piece.asn) ?? 0) + end - piece.start);
  };

  sweepSteps(regions, asns, (start, _, slot, asn) => {
    if (start > 0) endPiece(start);
    piece = { start, slot, asn };
  });
  endPiece(2 ** 32);
  return counts;
}
