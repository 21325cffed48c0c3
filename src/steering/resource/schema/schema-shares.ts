// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of a policy's failover list, and its conversion to a row of `match`. Each *step* of
 * the list is a pool or policy, or several that share the clients by weight, such as `{ own: 90,
 * rented: 10 }` (see shares.ts).
 */
import * as z from "zod";
import { PLAN_ENTRIES_MAX } from "../../../base/layout/limits.ts";
import { decimal, pattern, reference } from "../fields.ts";
import type { GeoMatch, SharedStep } from "../types.ts";

const WEIGHT_MAX = 1_000_000;
/** The tolerance for a sum of percentages, so that three times 33.3 % is accepted. */
const PERCENT_SLACK = 0.11;

type WrittenShares = Readonly<Record<string, number | string>>;
type WrittenStep = string | WrittenShares;

const parseWeight = (share: number | string): number => Number.parseFloat(String(share));

/** Returns why the shares are invalid, or null. */
function findSharesRefusal(shares: WrittenShares): string | null {
  const values = Object.values(shares);
  const sum = values.reduce<number>((total, share) => total + parseWeight(share), 0);
  const percentCount = values.filter((share) => typeof share === "string").length;

  if (values.length > PLAN_ENTRIES_MAX)
    return `at most ${PLAN_ENTRIES_MAX} pools or policies can share the clients`;
  if (sum === 0) return "at least one share must be more than 0";
  if (percentCount === 0 || !(Math.abs(sum - 100) > PERCENT_SLACK)) return null;
  return `the shares add up to ${Number(sum.toFixed(2))} %, but must add up to 100 %`;
}

export function sharesField(doc: string) {
  const share = z.union([
    decimal({ min: 0, max: WEIGHT_MAX, doc: "Weight, relative to the others." }),
    pattern(/^\d{1,3}(\.\d+)? ?%$/, "write a number such as 90, or a percentage such as 90%"),
  ]);
  return z
    .record(reference("Id."), share)
    .check(({ value, issues }) => {
      const message = findSharesRefusal(value);
      if (message !== null) issues.push({ code: "custom", message, input: value });
    })
    .register(z.globalRegistry, { description: doc, "x-type": "shares by id" });
}

const stepField = z.union([reference("Id."), sharesField("Shares of the clients, by id.")]);

export function stepsField(doc: string) {
  return z
    .array(stepField)
    .min(1)
    .register(z.globalRegistry, { description: doc, "x-type": "list of ids or shares" });
}

/** One step, or a list of them. */
export function rowField(doc: string) {
  return z
    .union([...stepField.options, z.array(stepField).min(1)])
    .register(z.globalRegistry, { description: doc, "x-type": "id, shares or a list of them" });
}

/**
 * Converts a written list to a row. Within a step the largest share comes first, whatever the
 * written order.
 */
export function decodeSteps(
  location: string,
  written: WrittenStep | readonly WrittenStep[],
): GeoMatch {
  const pools: string[] = [];
  const shares: SharedStep[] = [];
  for (const step of [written].flat()) {
    if (typeof step === "string") {
      pools.push(step);
      continue;
    }

    const sorted = Object.entries(step)
      .map(([entry, share]) => ({ entry, weight: parseWeight(share) }))
      .sort((a, b) => b.weight - a.weight || (a.entry < b.entry ? -1 : 1));
    shares.push({ at: pools.length, weights: sorted.map(({ weight }) => weight) });
    pools.push(...sorted.map(({ entry }) => entry));
  }
  return shares.length === 0 ? { location, pools } : { location, pools, shares };
}
