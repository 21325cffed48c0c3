// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the API's summaries of policies and pools: their settings, users and health. Whatever
 * depends only on the configuration is cached until that changes.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { groupKeys, type PackedMap } from "../../base/common/packed-map.ts";
import { remembered } from "../../base/common/remembered.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Ranked } from "../../runtime/http/ranked.ts";
import {
  type EndpointSummary,
  summarizeEndpoints,
} from "../../steering/planning/endpoint-summary.ts";
import type { EndpointCounts } from "../../steering/planning/report-shapes.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { collectPolicyReach, listReferencedPolicyIds } from "../../steering/resource/chain.ts";
import { listRuleSteps } from "../../steering/resource/shares.ts";
import { isPacked } from "../../steering/resource/steered-names.ts";
import type { DesiredState, GeoMatch, Policy, Steering } from "../../steering/resource/types.ts";
import type { PolicySummary, PoolSummary } from "./schemas.ts";

/**
 * The most ids of other resources in an entry of a list, and in a document that is requested alone.
 */
const LISTED_MAX = 5;
const NAMED_MAX = 100;

/** `isWhole` gives the full document, for a request of this one resource. */
export interface Summary<T> extends Ranked<T> {
  document(isWhole?: boolean): T;
}

/**
 * Indexes the visible policies: the pools that each can reach, and the policies that use each pool
 * and each policy.
 */
const indexPolicyLinks = remembered((policies: readonly Policy[]) => {
  const byId = new Map(policies.map((policy) => [policy.id, policy]));
  const shown = policies.filter(({ id }) => !isHidden(id));
  const pools = new Map(
    shown.map((policy) => [policy.id, [...collectPolicyReach(policy, byId).pools]]),
  );
  // Inverts a relation: from the ids that each policy uses, it makes the policies that use each id.
  const groupUsers = (used: (policy: Policy) => readonly string[]) => {
    const pairs = shown.flatMap((policy) => used(policy).map((id) => [id, policy.id] as const));
    const groups = Map.groupBy(pairs, ([id]) => id);
    return new Map([...groups].map(([id, links]) => [id, links.map(([, user]) => user)]));
  };

  return {
    shown,
    pools,
    ofPool: groupUsers(({ id }) => pools.get(id)!),
    ofPolicy: groupUsers(listReferencedPolicyIds),
  };
});

const countNamesByPolicy = remembered((zones: DesiredState["zones"]) => {
  const counts = new Map<string, number>();
  const add = (policy: string, count: number) =>
    counts.set(policy, (counts.get(policy) ?? 0) + count);

  // A zone's steered names are either a plain list, or packed. Packed names are counted in groups
  // that have the same steering.
  for (const { steered } of zones) {
    if (!isPacked(steered)) for (const { policy } of steered) add(policy, 1);
    else
      for (const { value, count } of groupPackedNames(steered))
        for (const row of value) add(row.policy, count);
  }
  return counts;
});

/** The 0 lists no keys of a group, since only their number is needed. */
const groupPackedNames = remembered((names: PackedMap<Steering>) => groupKeys(names, 0));

const groupEndpointsByPool = remembered(({ endpoints }: CoreView["endpoints"]) =>
  Map.groupBy(endpoints.keys(), (i) => endpoints[i]!.pool),
);

/** Returns a function that summarizes the health of a pool, and caches the result. */
function createPoolHealth(core: CoreView): (pool: string) => EndpointSummary {
  const members = groupEndpointsByPool(servingConfiguration(core).endpoints);
  const cache = new Map<string, EndpointSummary>();
  return (pool) =>
    cache.get(pool) ??
    cache.set(pool, summarizeEndpoints(core, members.get(pool) ?? [])).get(pool)!;
}

/**
 * The sort order, worst first: 0 nothing is up, 1 some fail or the pool is full, 2 some are not up
 * or there are none, 3 all are up.
 */
function rankHealth({ total, up, degraded, down }: EndpointCounts, isFull = false): number {
  if (total > 0 && up + degraded === 0) return 0;
  if (down + degraded > 0 || isFull) return 1;
  return up < total || total === 0 ? 2 : 3;
}

function sumCounts(list: readonly EndpointCounts[]): EndpointCounts {
  const sum = { total: 0, up: 0, degraded: 0, down: 0, unknown: 0, draining: 0, forced: 0 };
  const keys = Object.keys(sum) as (keyof typeof sum)[];
  for (const counts of list) for (const key of keys) sum[key] += counts[key];
  return sum;
}

export function listPoolSummaries(core: CoreView): readonly Summary<PoolSummary>[] {
  const { desired, endpoints: index } = servingConfiguration(core);
  const healthOf = createPoolHealth(core);
  const shown = desired.pools.filter(({ id }) => !isHidden(id));

  return shown.map(({ id, probes, load = null, discover = [] }) => {
    const health = healthOf(id);
    const document = (isWhole = false): PoolSummary => {
      const users = indexPolicyLinks(desired.policies).ofPool.get(id) ?? [];
      const byPop = Map.groupBy(
        groupEndpointsByPool(index).get(id) ?? [],
        (i) => index.endpoints[i]!.pop.id,
      );
      return {
        pool: id,
        ...health,
        targetRatio: index.pools.get(id)!.targetRatio,
        probes,
        load,
        sources: discover,
        policyCount: users.length,
        policies: users.slice(0, isWhole ? NAMED_MAX : LISTED_MAX),
        popCount: byPop.size,
        ...(isWhole && {
          pops: [...byPop].map(([pop, indexes]) => ({ pop, ...summarizeEndpoints(core, indexes) })),
        }),
      };
    };

    const rank = rankHealth(health.endpoints, (health.fullRatio ?? 0) >= 1);
    return { id, rank, words: () => [id, ...probes, ...discover].join(" "), document };
  });
}

export function listPolicySummaries(
  core: CoreView,
  rateOf: (policy: string) => number | null,
): readonly Summary<PolicySummary>[] {
  const { desired, endpoints: index } = servingConfiguration(core);
  const { shown, pools, ofPolicy } = indexPolicyLinks(desired.policies);
  const healthOf = createPoolHealth(core);

  // A rule has steps in failover order. A step is one pool or policy, or several with weights.
  const describeRule = (row: GeoMatch): PolicySummary["rules"][number] => ({
    location: row.location,
    steps: listRuleSteps(row).map((step) => {
      const weighted = typeof step === "string" ? [{ entry: step, weight: 1 }] : step;
      const sum = weighted.reduce((total, { weight }) => total + weight, 0);
      const entries = weighted.map(({ entry: id, weight }) => {
        const health = index.pools.has(id) && { endpoints: healthOf(id).endpoints };
        return { id, part: weight / sum, ...health };
      });
      return { entries };
    }),
  });

  return shown.map((policy) => {
    const { id, map, match, order, spread, scorer, allocator, strategy, picker } = policy;
    const endpoints = sumCounts(pools.get(id)!.map((pool) => healthOf(pool).endpoints));
    const document = (isWhole = false): PolicySummary => {
      const { answers, allDown, client, ttlSecs, ttlDegradedSecs, slowStartSecs } = policy;
      const isDefault = ({ location }: GeoMatch): number => Number(location === "default");
      // The full document has all rules, with `default` last. An entry of a list has only
      // `default`.
      const rows = isWhole
        ? match.toSorted((a, b) => isDefault(a) - isDefault(b))
        : match.filter(isDefault);
      return {
        policy: id,
        map,
        names: countNamesByPolicy(desired.zones).get(id) ?? 0,
        usedBy: (ofPolicy.get(id) ?? []).slice(0, isWhole ? NAMED_MAX : LISTED_MAX),
        queriesPerSecond: rateOf(id),
        endpoints,
        ruleCount: match.length,
        rules: rows.map(describeRule),
        order,
        spread,
        ...(scorer && { scorer }),
        ...(allocator && { allocator }),
        ...(strategy && { strategy }),
        picker,
        answers,
        allDown,
        client,
        ttlSecs,
        ttlDegradedSecs,
        slowStartSecs,
      };
    };

    const words = () => [id, ...pools.get(id)!].join(" ");
    return { id, rank: rankHealth(endpoints), words, document };
  });
}
