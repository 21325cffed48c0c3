// SPDX-License-Identifier: Apache-2.0
/** Failover lists with shares as they are written, and as rows of `match` (shares.ts). */
import * as z from "zod";
import { PLAN_ENTRIES_MAX } from "../../../base/layout/limits.ts";
import { decimal, pattern, reference } from "../fields.ts";
import type { GeoMatch, SharedStep } from "../types.ts";

const WEIGHT_MAX = 1_000_000;
/** Three times 33.3 % are all clients. */
const PERCENT_SLACK = 0.11;

type WrittenShares = Readonly<Record<string, number | string>>;
type WrittenStep = string | WrittenShares;

const weightOf = (share: number | string): number => Number.parseFloat(String(share));

/** Why these are no shares; null if they are. */
function refusalOf(shares: WrittenShares): string | null {
  const all = Object.values(shares);
  const sum = all.reduce<number>((total, one) => total + weightOf(one), 0);
  const percents = all.filter((one) => typeof one === "string").length;
  if (all.length > PLAN_ENTRIES_MAX)
    return `at most ${PLAN_ENTRIES_MAX} pools or policies can share the clients`;
  if (sum === 0) return "at least one share must be more than 0";
  if (percents === 0 || !(Math.abs(sum - 100) > PERCENT_SLACK)) return null;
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
      const message = refusalOf(value);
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

/** The row for a list as it is written. The largest share comes first, however they are written. */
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
      .map(([entry, share]) => ({ entry, weight: weightOf(share) }))
      .sort((a, b) => b.weight - a.weight || (a.entry < b.entry ? -1 : 1));
    shares.push({ at: pools.length, weights: sorted.map(({ weight }) => weight) });
    pools.push(...sorted.map(({ entry }) => entry));
  }
  return shares.length === 0 ? { location, pools } : { location, pools, shares };
}
