// SPDX-License-Identifier: Apache-2.0
/**
 * Counts the recent queries of each region, by policy. This shows better than the number of
 * addresses where clients are, since a country with many addresses may have no clients. A resolver
 * sends one query for many clients, so the counts only compare regions. The amount of load comes
 * from load reports.
 */

import { runOf, runStart } from "../base/runs.ts";
import type { AnswerCounts, ControlCore } from "./state.ts";

/** What is left of a count after one step. The last minute counts for most. */
const DECAY = 0.92;

export function countAnswers(
  core: ControlCore,
  answers: ReadonlyMap<string, Float64Array>,
): ReadonlyMap<string, AnswerCounts> {
  return new Map(
    [...answers].map(([policy, totals]) => {
      const before = core.answered.get(policy);
      const isSame = before?.recent.length === totals.length;
      const recent = totals.map((total, part) => {
        // Words of a new configuration begin at 0.
        const more = isSame ? Math.max(0, total - (before.totals?.[part] ?? total)) : total;
        return (isSame ? before.recent[part]! * DECAY : 0) + more;
      });
      return [policy, { totals, recent, isAsked: recent.some((one) => one > 0) }];
    }),
  );
}

/** What a region of a policy has asked of late; null while nothing is known of the policy. */
export function askedBy(core: ControlCore, policy: string, region: number): number | null {
  const counts = core.answered.get(policy);
  const regions = core.policies.get(policy)?.structure.regions;
  if (counts === undefined || regions === undefined || !counts.isAsked) return null;
  const parts = counts.recent.length;
  const part = runOf(region, regions.length, parts);
  if (parts === regions.length) return counts.recent[part]!;
  // Neighbours that are counted together are told apart by their addresses.
  const first = runStart(part, regions.length, parts);
  const end = runStart(part + 1, regions.length, parts);
  let addresses = 0;
  for (let i = first; i < end; i += 1) addresses += regions[i]!.addresses ?? 1;
  return (counts.recent[part]! * (regions[region]!.addresses ?? 1)) / addresses;
}
