// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the forced states (drains and the like, here called "orders") that zone transfers follow,
 * as plain data for flatten.ts. Pools and endpoints carry their own `drain`. Drains that agents
 * report are left out: each server learns of them separately, and all must send the same records.
 */
import { remembered } from "../../base/common/remembered.ts";
import type { ForcedState } from "../health/verdict.ts";
import type { Pop } from "../resource/types.ts";

/** By subject: `edge/fra1`, `pool:edge` or `pop:fra`. */
export type Orders = ReadonlyMap<string, ForcedState["state"]>;

export const NO_ORDERS: Orders = new Map();

const NO_STATES: readonly ForcedState[] = [];
const known = new WeakMap<object, WeakMap<object, Orders>>();

const listShared = remembered((forced: readonly ForcedState[]) =>
  forced.filter(({ shared }) => shared),
);

/** In a cluster, a state of one server alone does not count: it would send other records under the same serial. */
export function listFollowedStates(
  forced: readonly ForcedState[],
  isInCluster: boolean,
): readonly ForcedState[] {
  return isInCluster ? listShared(forced) : forced;
}

/**
 * Returns the same object for the same arguments. `forced` is the result of `listFollowedStates`.
 */
export function listOrders(pops: readonly Pop[], forced = NO_STATES): Orders {
  const byForced = known.get(pops) ?? new WeakMap<object, Orders>();
  known.set(pops, byForced);

  if (!byForced.has(forced)) {
    const orders = new Map<string, ForcedState["state"]>();
    for (const { id, drain } of pops) if (drain === true) orders.set(`pop:${id}`, "draining");
    for (const { scope, id, state } of forced) {
      if (scope !== "server") orders.set(scope === "endpoint" ? id : `${scope}:${id}`, state);
    }
    byForced.set(forced, orders.size === 0 ? NO_ORDERS : orders);
  }
  return byForced.get(forced)!;
}
