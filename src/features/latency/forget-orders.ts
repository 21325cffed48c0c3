// SPDX-License-Identifier: Apache-2.0
/**
 * Distributes the orders of `azimuth relearn`, which discard learned latencies, to all servers.
 * Each server has its own samples and its own file, and any voter can become the leader, so all
 * must obey. An order is therefore an expiring row of the store, which also reaches a server that
 * is down or cut off at the time. Each server's file lists the orders that it has carried out.
 */
import { randomUUID } from "node:crypto";
import { createLeases, type LeaseHost } from "../../reconciler/service-host/leases.ts";
import type { Write } from "../../state/store/transaction.ts";
import { FIGURE_AGE_MAX_MS } from "../../steering/learn/figure.ts";
import type { Selection } from "../../steering/learn/forgetting.ts";

export const ORDERS_SCOPE = "forgotten-latencies";

/** `onChange` is not called for the orders that exist at the start. */
export function createForgetOrders(host: LeaseHost, onChange: () => void) {
  const leases = createLeases(host, { scope: ORDERS_SCOPE, isValue: isSelection, onChange });
  return {
    onStore: leases.onStore,
    onCommand: leases.onCommand,
    tick: leases.tick,
    list: (): ReadonlyMap<string, Selection> =>
      new Map(Array.from(leases.entries(), ([id, { value }]) => [id, value])),
    /** Returns the write that stores an order. It lasts as long as any older result could. */
    put: (value: Selection): Write =>
      leases.put(randomUUID(), {
        value,
        forMs: FIGURE_AGE_MAX_MS,
        endsAt: host.now() + FIGURE_AGE_MAX_MS,
      }),
  };
}

export type ForgetOrders = ReturnType<typeof createForgetOrders>;

function isSelection(value: unknown): value is Selection {
  if (typeof value !== "object" || value === null) return false;

  const { maps = [], region = "", pops = [] } = value as Record<string, unknown>;
  return Array.isArray(maps) && typeof region === "string" && Array.isArray(pops);
}
