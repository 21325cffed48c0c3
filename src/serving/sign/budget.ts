// SPDX-License-Identifier: Apache-2.0
/**
 * Counts the signatures that the steered names of a configuration need, before any is made. Here
 * "budget" means that count, and has nothing to do with memory. Each RRset that a policy can answer
 * with (a "variant") needs its own signature.
 *
 * The owner is signed too, so a policy counts again for each of its names: ten thousand names with a
 * hundred endpoints are millions of signatures at each renewal. A server refuses more than its limit.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { groupKeys } from "../../base/common/packed-map.ts";
import { createPageSearch } from "../../base/common/sorted-list.ts";
import { typeNumber } from "../../dns/protocol/iana.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import { toPackedNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, SteeredNames, Zone } from "../../steering/resource/types.ts";
import { listPolicyOffers, type PoolsAndPolicies } from "./offers.ts";
import { countVariants } from "./variants.ts";

/** The names of a zone that have one type from one policy. */
export interface BudgetTerm {
  readonly policy: string;
  readonly type: string;
  readonly names: number;
  /** The most variants that one of the names has. */
  readonly variants: number;
  /**
   * Signatures per key: for each name, its variants and the proof that it has no records of the
   * type.
   */
  readonly signatures: number;
}

type Use = Pick<BudgetTerm, "policy" | "type" | "names">;

/** The terms of a zone's budget, the largest first. */
export function listBudgetTerms(
  state: PoolsAndPolicies,
  { steered }: Pick<Zone, "steered">,
): BudgetTerm[] {
  const terms = countPolicyUses(steered).map((use) => {
    // `countVariants` takes a list of states; here there is only one.
    const variants = countVariants([state], use.policy, typeNumber(use.type));
    return { ...use, variants, signatures: use.names * (variants + 1) };
  });
  return terms.sort((a, b) => b.signatures - a.signatures);
}

/** A cache, because a zone may have a million names and keeps the same list while pools change. */
const usesCache = new WeakMap<SteeredNames, readonly Use[]>();

function countPolicyUses(steered: SteeredNames): readonly Use[] {
  const cached = usesCache.get(steered);
  if (cached !== undefined) return cached;

  const uses = new Map<string, Use>();
  // Names with the same policies form a group. Only its count is needed, so 0 of its names are
  // listed.
  for (const { value: rows, count } of groupKeys(toPackedNames(steered), 0)) {
    for (const { policy, types } of rows) {
      for (const type of types) {
        const key = `${policy} ${type}`;
        uses.set(key, { policy, type, names: count + (uses.get(key)?.names ?? 0) });
      }
    }
  }

  usesCache.set(steered, [...uses.values()]);
  return usesCache.get(steered)!;
}

export function isBundledPolicy(state: PoolsAndPolicies, policyId: string): boolean {
  return listPolicyOffers([state], policyId).some(({ isBundled }) => isBundled);
}

export type Budgeted = Pick<DesiredState, "pools" | "policies" | "zones">;

export interface Budget {
  /** Signatures per key for the steered names of all signed zones. */
  readonly signatures: number;
  readonly largest: (BudgetTerm & { readonly apex: string }) | null;
}

/**
 * The signed zones that have steered names. The result is cached for each page of the zone list.
 */
const listBudgetedZones = createPageSearch((zones: readonly Zone[]) =>
  zones.filter((zone) => zone.steered.length > 0 && isToBeSigned(zone)),
);

export function computeSignatureBudget(state: Budgeted): Budget {
  let signatures = 0;
  let largest: Budget["largest"] = null;
  if (state.policies.length === 0) return { signatures, largest };

  for (const zone of listBudgetedZones(state.zones)) {
    for (const term of listBudgetTerms(state, zone)) {
      signatures += term.signatures;
      if (term.signatures > (largest?.signatures ?? 0)) largest = { ...term, apex: zone.apex };
    }
  }
  return { signatures, largest };
}

/** Why a server with this limit refuses the budget; null if it does not. */
export function describeBudgetExcess(
  { signatures, largest }: Budget,
  variantsMax: number,
): string | null {
  if (largest === null || signatures <= variantsMax) return null;
  const sum = `steered names need ${signatures} signatures, but node.signing.variantsMax is ${variantsMax}`;
  const advice =
    "let names share one steered name by CNAME or wildcard, lower `answers`, or raise the limit";
  return `${sum}. The largest part is in ${largest.apex}: ${termText(largest)}; ${advice}`;
}

/** Reports an exceeded budget as a fault at the policy that needs the most signatures. */
export function checkSignatureBudget(
  state: Budgeted,
  variantsMax: number,
  placeOf: PlaceOf,
): Fault[] {
  const budget = computeSignatureBudget(state);
  const detail = describeBudgetExcess(budget, variantsMax);
  if (detail === null) return [];
  return [fault("DNSSEC_BUDGET", placeOf(["policies", budget.largest!.policy], "key"), detail)];
}

/** For example `policy www, A: 3 names with 100 variants each`. */
export function termText({ policy, type, names, variants }: BudgetTerm): string {
  const each = `${variants} ${variants === 1 ? "variant" : "variants"}`;
  return `policy ${policy}, ${type}: ${names === 1 ? `1 name with ${each}` : `${names} names with ${each} each`}`;
}
