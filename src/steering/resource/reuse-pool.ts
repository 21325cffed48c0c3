// SPDX-License-Identifier: Apache-2.0
/**
 * A pool is decoded and copied as a whole, though a change is mostly about one endpoint. Probe targets,
 * verdicts and hash seeds are kept by the object of an endpoint, so the others must stay the same objects.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { Pool } from "./types.ts";

/** Equal to `pool`, with the parts of `before` that have not changed. */
export function reusePool(pool: Pool, before: Pool | undefined): Pool {
  if (before === undefined || before === pool) return pool;

  const known = new Map(before.endpoints.map((endpoint) => [endpoint.id, endpoint]));
  const reuse = <T>(value: T, old: T | undefined): T => (sameValue(value, old) ? old! : value);
  return {
    ...pool,
    probes: reuse(pool.probes, before.probes),
    endpoints: pool.endpoints.map((endpoint) => reuse(endpoint, known.get(endpoint.id))),
  };
}
