// SPDX-License-Identifier: Apache-2.0
/**
 * Finds forced states, such as drains, whose discovered endpoint has disappeared. Such an id rarely
 * returns, so these states would otherwise pile up.
 */

import type { CoreView } from "../../reconciler/core/state.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { findResource } from "../../steering/resource/changes.ts";

/**
 * How long the state outlives its endpoint, so that a machine that restarts under the same name
 * stays drained. Milliseconds.
 */
export const GONE_MS = 3_600_000;

/**
 * Matches the id of a discovered endpoint, and captures its pool. A configured id never contains
 * `:` or `@`.
 */
const DISCOVERED_ID = /^([^/]*)\/.*[:@]/;

type Core = Pick<CoreView, "forced" | "endpoints" | "desired">;

/** Returns a function that lists the forced states whose endpoint has been gone for GONE_MS. */
export function createGoneFinder(): (core: Core, now: number) => readonly ForcedState[] {
  let goneSince = new Map<string, number>();
  return ({ forced, endpoints, desired }, now) => {
    const gone = forced.filter(({ scope, id }) => {
      const pool = scope === "endpoint" ? DISCOVERED_ID.exec(id)?.[1] : undefined;
      return (
        pool !== undefined && !endpoints.at.has(id) && !findResource(desired.pools, pool)?.isPending
      );
    });

    goneSince = new Map(gone.map(({ id }) => [id, goneSince.get(id) ?? now]));
    return gone.filter(({ id }) => now >= goneSince.get(id)! + GONE_MS);
  };
}
