// SPDX-License-Identifier: Apache-2.0
/** Adds up the busiest zones, names and networks of all servers. */

import { rounded } from "../../runtime/telemetry/breakdown.ts";
import type { BusiestDocument } from "../../state/documents/documents.ts";
import {
  addSum,
  rankSumsByPrefix,
  type Sums,
  type Survey,
  sumOf,
} from "../../state/documents/survey.ts";

/** The number of entries of each list that one server contributes. */
export const SHARED_MAX = 20;

const LISTS = ["zones", "names", "networks"] as const;
/** Indexes into the sums of an entry. Variances can be added up, and margins cannot. */
const [RATE, VARIANCE] = [0, 1];

export function busiestToSums(busiest: BusiestDocument): Sums {
  const sums: Sums = new Map();
  for (const key of ["windowSecs", "samples", "queriesPerSecond"] as const)
    addSum(sums, key, busiest[key]);

  for (const list of LISTS) {
    for (const { name, queriesPerSecond, marginPerSecond } of busiest[list]) {
      addSum(sums, `${list} ${name}`, queriesPerSecond, RATE);
      addSum(sums, `${list} ${name}`, marginPerSecond ** 2, VARIANCE);
    }
  }

  return sums;
}

export function busiestFromSurvey({ sums, coverage }: Survey, limit: number): BusiestDocument {
  const rankEntries = (list: (typeof LISTS)[number]) =>
    rankSumsByPrefix(sums, `${list} `)
      .slice(0, limit)
      .map(([name, rate]) => ({
        name,
        queriesPerSecond: rounded(rate),
        marginPerSecond: rounded(Math.sqrt(sumOf(sums, `${list} ${name}`, VARIANCE))),
      }));

  return {
    windowSecs: Math.round(sumOf(sums, "windowSecs") / Math.max(1, coverage.counted)),
    samples: Math.round(sumOf(sums, "samples")),
    queriesPerSecond: rounded(sumOf(sums, "queriesPerSecond")),
    zones: rankEntries("zones"),
    names: rankEntries("names"),
    networks: rankEntries("networks"),
    coverage,
  };
}
