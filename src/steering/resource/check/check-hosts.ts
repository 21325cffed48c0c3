// SPDX-License-Identifier: Apache-2.0
/**
 * Reports an endpoint whose `host` is a steered name that is answered, directly or indirectly, from
 * the endpoint's own pool. Such an endpoint would copy the pool's own addresses, and keep them
 * alive after they have left it.
 */
import { remembered } from "../../../base/common/remembered.ts";
import { collectPolicyReach } from "../chain.ts";
import type { Pool } from "../types.ts";
import { addFinding, type CheckContext } from "./check-context.ts";

export function checkHosts(context: CheckContext): void {
  const { state, steers } = context.decoded;
  const poolsWithHosts = state.pools.filter(hasHosts);
  if (poolsWithHosts.length === 0) return;

  const steersByOwner = Map.groupBy(steers, ({ steered }) => steered.owner.toLowerCase());
  const listPoolsServing = (name: string): readonly Pool[] =>
    (steersByOwner.get(name) ?? []).flatMap(({ steered: { types, policy: id } }) => {
      const policy = context.policies.get(id);
      if (policy === undefined || !types.some((type) => type === "A" || type === "AAAA")) return [];
      return [...collectPolicyReach(policy, context.policies).pools].flatMap(
        (poolId) => context.pools.get(poolId) ?? [],
      );
    });

  for (const pool of poolsWithHosts) {
    for (const { id, host } of pool.endpoints) {
      if (host === undefined) continue;

      const reached = new Set(listPoolsServing(host));
      // The loop also visits the pools that are added to the set meanwhile.
      for (const { endpoints } of reached) {
        for (const next of endpoints.flatMap((endpoint) => listPoolsServing(endpoint.host ?? "")))
          reached.add(next);
      }

      if (!reached.has(pool)) continue;
      const detail = `endpoint ${pool.id}/${id}: the addresses of ${host} come from pool ${pool.id} itself`;
      addFinding(
        context,
        "CONFIG_HOST_CIRCLE",
        ["pools", pool.id, "endpoints", id, "host"],
        detail,
      );
    }
  }
}

export const hasHosts = remembered(({ endpoints }: Pool) =>
  endpoints.some(({ host }) => host !== undefined),
);
