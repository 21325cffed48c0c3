// SPDX-License-Identifier: Apache-2.0
/** Finds the policies that steer by latencies, their endpoints, and how many clients these get. */

import { isHidden } from "../../base/common/alias-id.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { PolicyRecord } from "../../steering/planning/state.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import { policyOfBranch } from "../../steering/resource/shares.ts";
import type { Policy } from "../../steering/resource/types.ts";
import type { Group } from "../../steering/rules/groups.ts";
import { outlineAt } from "../../steering/rules/plan-vectors.ts";

/** A policy with `learn`. */
export interface Learner {
  readonly id: string;
  readonly map: string;
  readonly pops: ReadonlySet<string>;
  /** Its endpoints that are up and not drained: the POP of each, by `pool/endpoint`. */
  readonly endpoints: ReadonlyMap<string, string>;
}

/** Where measured latencies are used. */
export interface Uses {
  readonly learners: readonly Learner[];
  /**
   * A lower bound of this server's answers per second, by `pool/endpoint`. It has only endpoints
   * whose latencies are used, and which are up and not drained.
   */
  readonly rates: ReadonlyMap<string, number>;
}

export const NO_USES: Uses = { learners: [], rates: new Map() };

/** Agents measure by default, so a lack of results matters only to policies that pass this test. */
function usesLatency({ learn, scorer = "distance" }: Policy): boolean {
  return learn !== undefined || (scorer !== "distance" && scorer !== "static");
}

export function findLatencyUses(core: CoreView, readTraffic: () => Traffic): Uses {
  const learners: Learner[] = [];
  const rates = new Map<string, number>();
  for (const [id, { structure }] of core.policies) {
    const { policy } = structure;
    if (isHidden(id) || !usesLatency(policy)) continue;

    const groups = listOwnGroups(structure);
    const endpoints = new Map(groups.flatMap((group) => listServing(core, group)));
    for (const endpoint of endpoints.keys()) rates.set(endpoint, 0);

    // If no endpoint serves, nothing can be measured, and that is reported as a separate trouble.
    if (policy.learn === undefined || policyOfBranch(id) !== id || endpoints.size === 0) continue;
    const members = groups.flatMap((group) => group.endpoints);
    const pops = new Set(members.map((i) => core.planned.endpoints.endpoints[i]!.pop.id));
    learners.push({ id, map: policy.map, pops, endpoints });
  }

  if (rates.size > 0) addRates(rates, core, readTraffic());
  return { learners, rates };
}

/** Lists the groups that this policy uses. `structure.groups` has those of all policies. */
function listOwnGroups({ lines, groups }: PolicyRecord["structure"]): readonly Group[] {
  const sections = new Set(lines.flatMap(({ own }) => own));
  const indices = new Set(sections.values().flatMap((section) => section.groups));
  return Array.from(indices, (index) => groups[index]!);
}

/**
 * Lists the endpoints of a group that are up. An address of a host name appears under its
 * configured endpoint, whose agent it shares.
 */
function listServing({ planned }: CoreView, group: Group): (readonly [id: string, pop: string])[] {
  const { endpoints } = planned.endpoints;
  return group.endpoints
    .filter((i) => planned.verdicts[i]?.status === "up")
    .map((i) => [endpoints[endpoints[i]!.parent ?? i]!.id, endpoints[i]!.pop.id]);
}

/**
 * Adds up the answers for each endpoint in `rates`. All policies count, since an agent also sees
 * the clients of those that use no latencies.
 */
function addRates(rates: Map<string, number>, core: CoreView, traffic: Traffic): void {
  for (const [id, record] of core.policies) {
    const byRegion = traffic.byRegion(id);
    if (byRegion === null) continue;

    for (const [group, rate] of sumGroupRates(record, byRegion)) {
      const serving = listServing(core, record.structure.groups[group]!);
      for (const [endpoint] of serving)
        if (rates.has(endpoint)) rates.set(endpoint, rates.get(endpoint)! + rate / serving.length);
    }
  }
}

/**
 * Sums the query rates by group. Only each region's preferred group counts, since a POP with a
 * small overflow may look idle.
 */
function sumGroupRates({ rows }: PolicyRecord, byRegion: Float64Array): Map<number, number> {
  const sums = new Map<number, number>();
  for (const [region, rate] of byRegion.entries()) {
    const { entries, branches } = outlineAt(rows, region);
    const group = entries[0]?.group;
    if (rate > 0 && group !== undefined && branches === undefined)
      sums.set(group, (sums.get(group) ?? 0) + rate);
  }
  return sums;
}
