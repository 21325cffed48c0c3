// SPDX-License-Identifier: Apache-2.0
/**
 * Validates a pool and its endpoints, and the `active` period of a resource.
 */

import { type Path, valueAt } from "../place.ts";
import type { Period, Pool } from "../types.ts";
import { addFinding, addFindingAtKey, type CheckContext, checkReference } from "./check-context.ts";

/**
 * Checks an `active` period. One that ends before it begins would keep its resource out of service
 * forever. A weekly one needs a time zone, because 18:00 means local time, and the server cannot
 * know which.
 */
export function checkPeriod(active: Period | undefined, path: Path, context: CheckContext): void {
  if (active?.weekly !== undefined) {
    const activePath = [...path, "active"];
    if (valueAt(context.raw, [...activePath, "timeZone"]) === undefined) {
      const detail = `${path.at(-1)}: weekly needs a timeZone, such as Europe/Berlin or UTC`;
      addFindingAtKey(context, "CONFIG_KEY_MISSING", [...activePath, "weekly"], detail);
    }
  }

  const except = [...path, "active", "except"];
  if (active?.weekly === undefined && valueAt(context.raw, except) !== undefined) {
    const detail = `${path.at(-1)}: \`except\` can be used only with \`weekly\`, such as \`weekly: weekdays 18:00-23:00\``;
    addFindingAtKey(context, "CONFIG_KEY_MISSING", except, detail);
  }

  const { fromMs = null, untilMs = null } = active ?? {};
  if (fromMs === null || untilMs === null || fromMs < untilMs) return;
  const detail = `${path.at(-1)}: until must be later than from`;
  addFinding(context, "CONFIG_VALUE", [...path, "active", "until"], detail);
}

export function checkPool(pool: Pool, context: CheckContext): void {
  const path = ["pools", pool.id];
  checkPeriod(pool.active, path, context);
  for (const { id, active } of pool.endpoints) {
    checkPeriod(active, [...path, "endpoints", id], context);
  }

  if (typeof pool.load === "string") checkReference(context, "loads", pool.load, [...path, "load"]);
  for (const id of pool.discover ?? [])
    checkReference(context, "sources", id, [...path, "discover"]);

  const isEmpty = pool.endpoints.length === 0 && pool.discover === undefined;
  if (isEmpty && !context.decoded.broken.pools.has(pool.id)) {
    addFindingAtKey(
      context,
      "CONFIG_POOL_EMPTY",
      path,
      `pool ${pool.id} has neither endpoints nor discover`,
    );
  }

  checkAddresses(pool, context);
  for (const endpoint of pool.endpoints) {
    const endpointPath = [...path, "endpoints", endpoint.id];
    checkReference(context, "pops", endpoint.pop, [...endpointPath, "pop"]);
    // An endpoint with `host` must have no address. Any other needs an address, a target or
    // records.
    if (endpoint.host !== undefined) {
      if (endpoint.v4 === null && endpoint.v6 === null) continue;
      const detail = `endpoint ${pool.id}/${endpoint.id}: give either host or addresses, not both`;
      addFindingAtKey(context, "CONFIG_KEYS_EXCLUSIVE", [...endpointPath, "host"], detail);
    }

    if (endpoint.v4 !== null || endpoint.v6 !== null || endpoint.target !== null) continue;
    if (endpoint.records !== undefined) continue;
    const detail = `endpoint ${pool.id}/${endpoint.id} has neither v4, v6, host, target nor records`;
    addFindingAtKey(context, "CONFIG_ENDPOINT_EMPTY", endpointPath, detail);
  }
}

/**
 * Reports only the first duplicate address of a pool, since a generated list may repeat the mistake
 * in every line.
 */
function checkAddresses({ id, endpoints }: Pool, context: CheckContext): void {
  const owners = new Map<string, string>();
  for (const endpoint of endpoints) {
    for (const family of ["v4", "v6"] as const) {
      const address = endpoint[family];
      if (address === null) continue;
      const other = owners.get(address);
      owners.set(address, endpoint.id);
      if (other === undefined) continue;
      const detail = `endpoints ${other} and ${endpoint.id} of pool ${id} both have ${address}`;
      addFinding(
        context,
        "CONFIG_ADDRESS_TWICE",
        ["pools", id, "endpoints", endpoint.id, family],
        detail,
      );
      return;
    }
  }
}
