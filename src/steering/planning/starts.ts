// SPDX-License-Identifier: Apache-2.0
/**
 * Treats newly discovered endpoints as starting, not as failed. A discovery source may list a
 * machine before it listens, and a deployment replaces all machines of a POP within a minute. If
 * each counted as recovering from an outage, the POP would lose its clients to slow start, failback
 * delay and `minUpRatio`.
 *
 * Invariants
 *   start-is-no-outage  A starting endpoint gets clients when its probes pass, with its whole weight.
 *       Until then it does not count as missing, and does not shorten the TTL.
 *   start-is-bounded  One that is not up after START_MS is down like any other.
 *   outage-is-no-start  A failed endpoint starts anew only beside one that serves normally. So a POP
 *       that has failed as a whole gets its clients back slowly.
 */
import type { EndpointVerdict } from "../health/verdict.ts";
import { findResource } from "../resource/changes.ts";
import { type EndpointIndex, type IndexedEndpoint, writtenId } from "../rules/endpoints.ts";
import type { Judged, SteeringCore } from "./state.ts";

export const START_MS = 300_000;

type Before = Pick<Judged, "desired" | "endpoints" | "verdicts">;

/** A pool at one POP. */
export const siteOf = ({ pool, pop }: IndexedEndpoint): string => `${pool} ${pop.id}`;

/** Finds the endpoints that sources have brought into service since `before`. */
export function noteStarts(core: SteeringCore, before: Before, now: number): void {
  const { starts, endpoints } = core;
  for (const id of starts.keys()) if (!endpoints.at.has(id)) starts.delete(id);

  let steady: ReadonlySet<string> | undefined;
  const isStarting = (endpoint: IndexedEndpoint): boolean => {
    const oldIndex = before.endpoints.at.get(endpoint.id);
    if (oldIndex === undefined) {
      // The first list from a source does not show which of its machines are new.
      const pool = findResource(before.desired.pools, endpoint.pool);
      return pool?.discover !== undefined && !pool.isPending;
    }

    const { phase, v4, v6 } = before.endpoints.endpoints[oldIndex]!.endpoint;
    if (phase === "leaving" || v4 !== endpoint.endpoint.v4 || v6 !== endpoint.endpoint.v6)
      return true;
    if (phase !== "failing") return false;
    steady ??= listSteadySites(before, now);
    return steady.has(siteOf(endpoint));
  };

  for (const endpoint of endpoints.endpoints) {
    const { from, drain } = endpoint.endpoint;
    if (from === undefined || !("source" in from) || drain || !isStarting(endpoint)) continue;
    starts.set(endpoint.id, now + START_MS);
    core.returns.delete(endpoint.id);
  }
}

/** The sites with an endpoint that is up and has not returned recently. */
function listSteadySites({ endpoints, verdicts }: Before, now: number): ReadonlySet<string> {
  const steady = endpoints.endpoints.filter((_, i) => {
    const { status, returnedAt = null } = verdicts[i] ?? {};
    return status === "up" && (returnedAt === null || now >= returnedAt + START_MS);
  });
  return new Set(steady.map(siteOf));
}

/**
 * Removes from the verdicts the failures and recoveries that happened during a start. Ends the
 * start of endpoints that are up.
 */
export function judgeStarts(
  { endpoints }: EndpointIndex,
  starts: SteeringCore["starts"],
  verdicts: readonly EndpointVerdict[],
  now: number,
): readonly EndpointVerdict[] {
  if (starts.size === 0) return verdicts;
  return verdicts.map((verdict, i) => {
    const endpoint = endpoints[i]!;
    let endsAt = starts.get(endpoint.parent === undefined ? endpoint.id : writtenId(endpoint));
    if (endsAt === undefined) return verdict;

    const { status, recoveredAt, returnedAt } = verdict;
    if (now < endsAt && status === "up" && endpoint.parent === undefined) {
      endsAt = Math.max(now, recoveredAt ?? now);
      starts.set(endpoint.id, endsAt);
    }
    if (now < endsAt && status !== "up") {
      return { ...verdict, phase: "starting", recoveredAt: null, returnedAt: null };
    }

    if (recoveredAt === null) return verdict;
    const afterStart = (time: number | null): number | null =>
      time !== null && time > endsAt ? time : null;
    return { ...verdict, recoveredAt: afterStart(recoveredAt), returnedAt: afterStart(returnedAt) };
  });
}
