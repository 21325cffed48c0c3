// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the query rates of each policy and region to and from the sums of a survey. A survey
 * asks all servers of a cluster and adds up their numbers, so the result is the traffic of the
 * whole cluster.
 */

import type { PolicyRates } from "../../runtime/dataplane/rates.ts";
import { addSum, type Sums } from "../../state/documents/survey.ts";

type Rates = ReadonlyMap<string, PolicyRates>;

/**
 * Encodes the rates of this server. Queries are counted by runs of consecutive regions, each with one entry in `perSecond`.
 * The key `1000 250 www` is for the policy www with 1000 regions in 250 runs, so that the rates of a server with another
 * map are not added to the same list. The hidden policy of an ALIAS counts for the one that it copies (`copyOf`).
 */
export function ratesToSurveySums(rates: Rates): Sums {
  const sums: Sums = new Map();
  for (const [id, { regions, perSecond, copyOf = id }] of rates) {
    const key = `${regions} ${perSecond.length} ${copyOf}`;
    for (const [run, rate] of perSecond.entries()) addSum(sums, key, rate, run);
  }
  return sums;
}

/**
 * Decodes the sums of all servers. `localRates` gives the policies that are counted here, even
 * without queries. Sums for another policy, or for another number of regions, are skipped.
 */
export function ratesFromSurveySums(sums: Sums, localRates: Rates): Rates {
  const rates = new Map<string, PolicyRates>();
  const regionCounts = new Map<string, number>();
  for (const [id, { regions, copyOf = id }] of localRates) {
    rates.set(id, { regions, copyOf, perSecond: new Float64Array(0) });
    regionCounts.set(copyOf, regions);
  }

  for (const [key, ratesByRun] of sums) {
    const [, regionCount, runCount, copyOf = ""] = /^(\d+) (\d+) (.+)$/.exec(key) ?? [];
    const regions = regionCounts.get(copyOf);
    if (regions !== Number(regionCount) || Number(runCount) > regions) continue;

    const perSecond = new Float64Array(Number(runCount));
    for (const [run, rate] of ratesByRun) perSecond[run] = rate;
    // Readers add up all entries with the same `copyOf`, so any unique key will do.
    rates.set(key, { regions, perSecond, copyOf });
  }
  return rates;
}
