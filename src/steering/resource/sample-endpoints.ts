// SPDX-License-Identifier: Apache-2.0
/**
 * Picks a few representative endpoints of a pool, so that checking which record types it can answer
 * needs no pass over its thousands of endpoints for each policy.
 */
import { remembered } from "../../base/common/remembered.ts";
import type { Endpoint, Pool } from "./types.ts";

/**
 * Returns the first endpoint of each kind, in their order. Endpoints of one kind can answer the
 * same types.
 */
export const sampleEndpoints = remembered(({ endpoints }: Pool): readonly Endpoint[] => {
  const kinds = Map.groupBy(endpoints, ({ v4, v6, host, target, records }) => {
    const types = records?.map(({ type }) => type);
    return `${v4 === null} ${v6 === null} ${host === undefined} ${target === null} ${types}`;
  });
  return Array.from(kinds.values(), ([first]) => first!);
});
