// SPDX-License-Identifier: Apache-2.0
/**
 * Derives latencies from the round trips of health probes. A server with a configured location
 * measures them on behalf of the clients of its region, as long as no client has: its probes take
 * the same path to a POP.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import type { PlacedLatencies } from "../health/types.ts";
import type { LatencyDocument } from "./report-shapes.ts";
import type { SteeringCore } from "./state.ts";

/**
 * The round trip from this server to each POP. It is rounded to milliseconds, because every change
 * is sent to other servers.
 */
export function measureProbeLatencies(
  { desired, targets, tracks }: Pick<SteeringCore, "desired" | "targets" | "tracks">,
  location: string,
): PlacedLatencies {
  const ms: Record<string, number> = {};
  for (const pool of desired.pools) {
    for (const { id, pop } of pool.endpoints) {
      const { v4, v6, whole } = targets.endpoints.get(`${pool.id}/${id}`) ?? NO_TARGETS;
      for (const key of [...(v4 ?? []), ...(v6 ?? []), ...whole]) {
        const { status, rttMs = null } = tracks.get(key) ?? {};
        if (pop === null || status !== "up" || rttMs === null) continue;
        // The fastest answer includes the least processing time of the endpoint.
        ms[pop] = Math.min(ms[pop] ?? Number.POSITIVE_INFINITY, Math.max(1, Math.round(rttMs)));
      }
    }
  }
  return { location, ms };
}

const NO_TARGETS = { v4: null, v6: null, whole: [] };

type Measured = Pick<SteeringCore, "measured" | "vantages" | "following">;

/**
 * Lists the latencies of this server, of those that share their probe results with it, and of a
 * cluster that it follows.
 */
export function listProbeLatencies({
  measured,
  vantages,
  following,
}: Measured): readonly PlacedLatencies[] {
  const others = vantages?.reports.map(({ latencies }) => latencies) ?? [];
  const followed = following?.latest?.beliefs.latencies ?? [];
  return [measured.probes, ...others, ...followed].filter(
    (latencies) => latencies !== undefined && latencies !== null,
  );
}

/**
 * The lowest round trip to a POP from a server in or around a region. Null if no server is there.
 */
export function findProbedMs(
  servers: readonly PlacedLatencies[],
  region: string,
  pop: string,
): number | null {
  const roundTrips = servers.flatMap(({ location, ms }) => {
    const overlaps = region === location || isBelow(region, location) || isBelow(location, region);
    return overlaps && ms[pop] !== undefined ? [ms[pop]] : [];
  });
  return roundTrips.length === 0 ? null : Math.min(...roundTrips);
}

function isBelow(path: string, other: string): boolean {
  return other !== "" && path.startsWith(`${other}/`);
}

/** Lists the latencies of probes for the API. */
export function listProbeLatencyDocuments(
  core: Measured & Pick<SteeringCore, "desired">,
): readonly LatencyDocument[] {
  const servers = listProbeLatencies(core);
  const places = new Set(servers.map(({ location }) => location));
  const maps = core.desired.maps.filter(({ id }) => !isHidden(id));
  return maps.flatMap(({ id: map }) =>
    [...places].flatMap((region) =>
      core.desired.pops.flatMap(({ id: pop }): LatencyDocument[] => {
        const serversHere = servers.filter(({ location }) => location === region);
        const ms = findProbedMs(serversHere, region, pop);
        return ms === null ? [] : [{ map, region, pop, source: "probes", ms, networks: 0 }];
      }),
    ),
  );
}
