// SPDX-License-Identifier: Apache-2.0
/**
 * Latencies that the probes of name servers measure. A server that knows its place measures them for the
 * clients of its region, as long as no client has: its probes take the same way to a POP.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import type { PlacedLatencies } from "../health/types.ts";
import type { LatencyDocument } from "./report-shapes.ts";
import type { SteeringCore } from "./state.ts";

/** What this server has measured. Whole milliseconds, because every change is sent to others. */
export function probeLatencies(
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
        // The quickest answer has the least of the endpoint's own work in it.
        ms[pop] = Math.min(ms[pop] ?? Number.POSITIVE_INFINITY, Math.max(1, Math.round(rttMs)));
      }
    }
  }
  return { location, ms };
}

const NO_TARGETS = { v4: null, v6: null, whole: [] };

type Measured = Pick<SteeringCore, "measured" | "vantages" | "following">;

/** Of this server, of those that share their probe results with it, and of a cluster that it follows. */
export function allProbeLatencies({
  measured,
  vantages,
  following,
}: Measured): readonly PlacedLatencies[] {
  const others = vantages?.reports.map(({ latencies }) => latencies) ?? [];
  const followed = following?.latest?.beliefs.latencies ?? [];
  return [measured.probes, ...others, ...followed].filter(
    (one) => one !== undefined && one !== null,
  );
}

/** Between a region and a POP; null if no server is there. */
export function probedMs(
  all: readonly PlacedLatencies[],
  region: string,
  pop: string,
): number | null {
  const found = all.flatMap(({ location, ms }) => {
    const isThere = region === location || isBelow(region, location) || isBelow(location, region);
    return isThere && ms[pop] !== undefined ? [ms[pop]] : [];
  });
  return found.length === 0 ? null : Math.min(...found);
}

function isBelow(path: string, other: string): boolean {
  return other !== "" && path.startsWith(`${other}/`);
}

/** For people. */
export function probeDocuments(
  core: Measured & Pick<SteeringCore, "desired">,
): readonly LatencyDocument[] {
  const all = allProbeLatencies(core);
  const places = new Set(all.map(({ location }) => location));
  const maps = core.desired.maps.filter(({ id }) => !isHidden(id));
  return maps.flatMap(({ id: map }) =>
    [...places].flatMap((region) =>
      core.desired.pops.flatMap(({ id: pop }): LatencyDocument[] => {
        const own = all.filter(({ location }) => location === region);
        const ms = probedMs(own, region, pop);
        return ms === null ? [] : [{ map, region, pop, source: "probes", ms, networks: 0 }];
      }),
    ),
  );
}
