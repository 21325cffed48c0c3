// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the unchanged endpoints of a pool the same objects after the pool was decoded or copied
 * again. Probe targets, verdicts and hash seeds are cached by the identity of an endpoint, and most
 * changes concern only one endpoint.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { Pool } from "./types.ts";

/** Returns a pool equal to `pool` that reuses the unchanged parts of `before`. */
export function reusePool(pool: Pool, before: Pool | undefined): Pool {
  if (before === undefined || before === pool) return pool;

  const oldEndpoints = new Map(before.endpoints.map((endpoint) => [endpoint.id, endpoint]));
  const reuse = <T>(value: T, old: T | undefined): T => (sameValue(value, old) ? old! : value);
  return {
    ...pool,
    probes: reuse(pool.probes, before.probes),
    endpoints: pool.endpoints.map((endpoint) => reuse(endpoint, oldEndpoints.get(endpoint.id))),
  };
}
