// SPDX-License-Identifier: Apache-2.0
/**
 * Finds a `host` that is a steered name whose answers come from the same pool again. Such an endpoint
 * would copy the pool's own addresses, and keep them alive after they have left it.
 */
import { remembered } from "../../../base/common/remembered.ts";
import { reachOf } from "../chain.ts";
import type { Pool } from "../types.ts";
import { add, type CheckContext } from "./check-context.ts";

export function checkHosts(context: CheckContext): void {
  const { state, steers } = context.decoded;
  const named = state.pools.filter(hasHosts);
  if (named.length === 0) return;
  const owners = Map.groupBy(steers, ({ steered }) => steered.owner.toLowerCase());
  const poolsBehind = (name: string): readonly Pool[] =>
    (owners.get(name) ?? []).flatMap(({ steered: { types, policy: id } }) => {
      const policy = context.policies.get(id);
      if (policy === undefined || !types.some((type) => type === "A" || type === "AAAA")) return [];
      return [...reachOf(policy, context.policies).pools].flatMap(
        (one) => context.pools.get(one) ?? [],
      );
    });
  for (const pool of named) {
    for (const { id, host } of pool.endpoints) {
      if (host === undefined) continue;
      const reached = new Set(poolsBehind(host));
      // A set that grows while it is walked is walked to its new end.
      for (const { endpoints } of reached) {
        for (const next of endpoints.flatMap((one) => poolsBehind(one.host ?? "")))
          reached.add(next);
      }
      if (!reached.has(pool)) continue;
      const detail = `endpoint ${pool.id}/${id}: the addresses of ${host} come from pool ${pool.id} itself`;
      add(context, "CONFIG_HOST_CIRCLE", ["pools", pool.id, "endpoints", id, "host"], detail);
    }
  }
}

export const hasHosts = remembered(({ endpoints }: Pool) =>
  endpoints.some(({ host }) => host !== undefined),
);
