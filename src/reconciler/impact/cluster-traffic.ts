// SPDX-License-Identifier: Apache-2.0
/** The queries per second of each policy and region, as the sums of a survey. */

import type { PolicyRates } from "../../runtime/dataplane/rates.ts";
import { addSum, type Sums } from "../../state/documents/survey.ts";

type Rates = ReadonlyMap<string, PolicyRates>;

/** The key has the numbers of regions and runs: a server with another map must not add to the list. */
export function sumsOfRates(rates: Rates): Sums {
  const sums: Sums = new Map();
  for (const [id, { regions, perSecond, copyOf = id }] of rates) {
    const key = `${regions} ${perSecond.length} ${copyOf}`;
    for (const [run, rate] of perSecond.entries()) addSum(sums, key, rate, run);
  }
  return sums;
}

/** `own`: those of this server, which say what is counted, even without queries. */
export function ratesOfSums(sums: Sums, own: Rates): Rates {
  const rates = new Map<string, PolicyRates>();
  const regionsOf = new Map<string, number>();
  for (const [id, { regions, copyOf = id }] of own) {
    rates.set(id, { regions, copyOf, perSecond: new Float64Array(0) });
    regionsOf.set(copyOf, regions);
  }
  for (const [key, list] of sums) {
    const [, count, runs, copyOf = ""] = /^(\d+) (\d+) (.+)$/.exec(key) ?? [];
    const regions = regionsOf.get(copyOf);
    if (regions !== Number(count) || Number(runs) > regions) continue;
    const perSecond = new Float64Array(Number(runs));
    for (const [run, rate] of list) perSecond[run] = rate;
    rates.set(key, { regions, perSecond, copyOf });
  }
  return rates;
}
