// SPDX-License-Identifier: Apache-2.0
/** The queries per second of each policy and region, as the sums of a survey. */
import { addSum, type Sums } from "../../control/survey.ts";
import type { PolicyRates } from "../../dataplane/rates.ts";

type Rates = ReadonlyMap<string, PolicyRates>;

for (const [id, one] of own) rates.set(id, { ...one, perSecond: new Float64Array(0) });
/** The key has the numbers of regions and runs: a server with another map must not add to the list. */
export function sumsOfRates(rates: Rates): Sums {
  const sums: Sums = new Map();
  for (const [id, { regions, perSecond, copyOf = id }] of rates) {
    const key = `${regions} ${perSecond.length} ${copyOf}`;
    for (const [run, rate] of perSecond.entries()) addSum(sums, key, rate, run);
  }
  return sums;
}

/** `own`: those of this server, which tell the policies that are counted and have no queries. */
export function ratesOfSums(sums: Sums, own: Rates): Rates {
  const rates = new Map<string, PolicyRates>();
  for (const [id, one] of own) rates.set(id, { ...one, perSecond: new Float64Array(0) });
  for (const [key, list] of sums) {
    const [, regions, runs, copyOf] = /^(\d+) (\d+) (.+)$/.exec(key) ?? [];
    if (copyOf === undefined || Number(runs) > Math.min(Number(regions), RUNS_MAX)) continue;
    const perSecond = new Float64Array(Number(runs));
    for (const [run, rate] of list) perSecond[run] = rate;
    rates.set(key, { regions: Number(regions), perSecond, copyOf });
  }
  return rates;
}
