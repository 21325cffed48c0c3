// SPDX-License-Identifier: Apache-2.0
/** Finds the forced states of endpoints from outside that are gone. Their ids rarely come back. */

import type { CoreView } from "../../reconciler/core/state.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { resourceOf } from "../../steering/resource/changes.ts";

/** A machine that is restarted under the same name keeps its drain for so long. Milliseconds. */
export const GONE_MS = 3_600_000;

/** No written id has these marks. */
const OUTSIDE = /^([^/]*)\/.*[:@]/;

type Core = Pick<CoreView, "forced" | "endpoints" | "desired">;

/** The function gives the states that are to end now. */
export function createGoneFinder(): (core: Core, now: number) => readonly ForcedState[] {
  let since = new Map<string, number>();
  return ({ forced, endpoints, desired }, now) => {
    const gone = forced.filter(({ scope, id }) => {
      const pool = scope === "endpoint" ? OUTSIDE.exec(id)?.[1] : undefined;
      return (
        pool !== undefined && !endpoints.at.has(id) && !resourceOf(desired.pools, pool)?.isPending
      );
    });
    since = new Map(gone.map(({ id }) => [id, since.get(id) ?? now]));
    return gone.filter(({ id }) => now >= since.get(id)! + GONE_MS);
  };
}
