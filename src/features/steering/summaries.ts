// SPDX-License-Identifier: Apache-2.0
/** Summaries of policies and pools. What depends on the configuration alone is kept until it changes. */

import { isHidden } from "../../base/common/alias-id.ts";
import { groupKeys, type PackedMap } from "../../base/common/packed-map.ts";
import { remembered } from "../../base/common/remembered.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Ranked } from "../../runtime/http/ranked.ts";
import { type EndpointSummary, summaryOf } from "../../steering/planning/endpoint-summary.ts";
import type { EndpointCounts } from "../../steering/planning/report-shapes.ts";
import { served } from "../../steering/planning/state.ts";
import { namedBy, reachOf } from "../../steering/resource/chain.ts";
import { stepsOf } from "../../steering/resource/shares.ts";
import { isPacked } from "../../steering/resource/steered-names.ts";
import type { DesiredState, GeoMatch, Policy, Steering } from "../../steering/resource/types.ts";
import type { PolicySummary, PoolSummary } from "./schemas.ts";

/** Ids of other resources in an entry of a list, and in a document by itself. */
const LISTED_MAX = 5;
const NAMED_MAX = 100;

/** `isWhole`: for one document by itself. */
export interface Summary<T> extends Ranked<T> {
  document(isWhole?: boolean): T;
}

const linksOf = remembered((policies: readonly Policy[]) => {
  const byId = new Map(policies.map((policy) => [policy.id, policy]));
  const shown = policies.filter(({ id }) => !isHidden(id));
  const pools = new Map(shown.map((policy) => [policy.id, [...reachOf(policy, byId).pools]]));
  const usersBy = (used: (policy: Policy) => readonly string[]) => {
    const pairs = shown.flatMap((policy) => used(policy).map((id) => [id, policy.id] as const));
    const groups = Map.groupBy(pairs, ([id]) => id);
    return new Map([...groups].map(([id, own]) => [id, own.map(([, user]) => user)]));
  };
  return { shown, pools, ofPool: usersBy(({ id }) => pools.get(id)!), ofPolicy: usersBy(namedBy) };
});

const nameCountsOf = remembered((zones: DesiredState["zones"]) => {
  const counts = new Map<string, number>();
  const add = (policy: string, count: number) =>
    counts.set(policy, (counts.get(policy) ?? 0) + count);
  for (const { steered } of zones) {
    if (!isPacked(steered)) for (const { policy } of steered) add(policy, 1);
    else
      for (const { value, count } of groupsOf(steered))
        for (const one of value) add(one.policy, count);
  }
  return counts;
});

const groupsOf = remembered((names: PackedMap<Steering>) => groupKeys(names, 0));

const membersOf = remembered(({ endpoints }: CoreView["endpoints"]) =>
  Map.groupBy(endpoints.keys(), (i) => endpoints[i]!.pool),
);

/** Counts each pool once. */
function createPoolHealth(core: CoreView): (pool: string) => EndpointSummary {
  const members = membersOf(served(core).endpoints);
  const known = new Map<string, EndpointSummary>();
  return (pool) =>
    known.get(pool) ?? known.set(pool, summaryOf(core, members.get(pool) ?? [])).get(pool)!;
}

function rankOf({ total, up, degraded, down }: EndpointCounts, isFull = false): number {
  if (total > 0 && up + degraded === 0) return 0;
  if (down + degraded > 0 || isFull) return 1;
  return up < total || total === 0 ? 2 : 3;
}

function sumOf(all: readonly EndpointCounts[]): EndpointCounts {
  const sum = { total: 0, up: 0, degraded: 0, down: 0, unknown: 0, draining: 0, forced: 0 };
  const keys = Object.keys(sum) as (keyof typeof sum)[];
  for (const counts of all) for (const key of keys) sum[key] += counts[key];
  return sum;
}

export function poolSummaries(core: CoreView): readonly Summary<PoolSummary>[] {
  const { desired, endpoints: index } = served(core);
  const healthOf = createPoolHealth(core);
  const shown = desired.pools.filter(({ id }) => !isHidden(id));
  return shown.map(({ id, probes, load = null, discover = [] }) => {
    const health = healthOf(id);
    const document = (isWhole = false): PoolSummary => {
      const users = linksOf(desired.policies).ofPool.get(id) ?? [];
      const byPop = Map.groupBy(membersOf(index).get(id) ?? [], (i) => index.endpoints[i]!.pop.id);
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
          pops: [...byPop].map(([pop, own]) => ({ pop, ...summaryOf(core, own) })),
        }),
      };
    };
    const rank = rankOf(health.endpoints, (health.fullRatio ?? 0) >= 1);
    return { id, rank, words: () => [id, ...probes, ...discover].join(" "), document };
  });
}

export function policySummaries(
  core: CoreView,
  rateOf: (policy: string) => number | null,
): readonly Summary<PolicySummary>[] {
  const { desired, endpoints: index } = served(core);
  const { shown, pools, ofPolicy } = linksOf(desired.policies);
  const healthOf = createPoolHealth(core);
  const ruleOf = (row: GeoMatch): PolicySummary["rules"][number] => ({
    location: row.location,
    steps: stepsOf(row).map((step) => {
      const all = typeof step === "string" ? [{ entry: step, weight: 1 }] : step;
      const sum = all.reduce((total, { weight }) => total + weight, 0);
      const entries = all.map(({ entry: id, weight }) => {
        const health = index.pools.has(id) && { endpoints: healthOf(id).endpoints };
        return { id, part: weight / sum, ...health };
      });
      return { entries };
    }),
  });
  return shown.map((policy) => {
    const { id, map, match, order, spread, scorer, allocator, strategy, picker } = policy;
    const endpoints = sumOf(pools.get(id)!.map((pool) => healthOf(pool).endpoints));
    const document = (isWhole = false): PolicySummary => {
      const { answers, allDown, client, ttlSecs, ttlDegradedSecs, slowStartSecs } = policy;
      const isLast = ({ location }: GeoMatch): number => Number(location === "default");
      const rows = isWhole ? match.toSorted((a, b) => isLast(a) - isLast(b)) : match.filter(isLast);
      return {
        policy: id,
        map,
        names: nameCountsOf(desired.zones).get(id) ?? 0,
        usedBy: (ofPolicy.get(id) ?? []).slice(0, isWhole ? NAMED_MAX : LISTED_MAX),
        queriesPerSecond: rateOf(id),
        endpoints,
        ruleCount: match.length,
        rules: rows.map(ruleOf),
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
    return { id, rank: rankOf(endpoints), words, document };
  });
}
