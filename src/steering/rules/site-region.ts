// SPDX-License-Identifier: Apache-2.0
/**
 * The region of a server, for policies with `client: site`.
 *
 * Such a policy has one region more than its map. This last region represents resolvers that are
 * located by the server that they query. It has its own row of plans, so its POPs are those nearest
 * to the server itself and not to the middle of a country. The table is the same on all servers:
 * only the plans differ.
 */
import { SITE_REGION } from "../geo/location.ts";
import { pointOfPath } from "../geo/regions.ts";
import type { Region } from "../geo/types.ts";
import type { Policy, ServerPlace } from "../resource/types.ts";

interface Extended {
  readonly place: ServerPlace;
  readonly regions: readonly Region[];
}

/**
 * The extended list for the regions of each map. It must stay the same object, because other caches
 * use it as their key.
 */
const known = new WeakMap<readonly Region[], Extended>();

/** The regions of a policy: the rows of its plans, in their order. */
export function listPolicyRegions(
  { client, site = NOWHERE }: Pick<Policy, "client" | "site">,
  regions: readonly Region[],
): readonly Region[] {
  if (client !== "site") return regions;

  const cached = known.get(regions);
  if (cached !== undefined && samePlace(cached.place, site)) return cached.regions;
  const extended = [...regions, buildServerRegion(site, regions)];
  known.set(regions, { place: site, regions: extended });
  return extended;
}

const NOWHERE: ServerPlace = { location: "", latitude: null, longitude: null };

function samePlace(a: ServerPlace, b: ServerPlace): boolean {
  return a.location === b.location && a.latitude === b.latitude && a.longitude === b.longitude;
}

/**
 * Builds the server's region. Without coordinates, it gets those that the map has for its location
 * path.
 */
function buildServerRegion(
  { location, latitude, longitude }: ServerPlace,
  regions: readonly Region[],
): Region {
  const alias = regions.find(({ name }) => name === location)?.alias;
  const isRouted = regions[0]?.isRouted;
  const region = {
    name: SITE_REGION,
    location,
    ...(alias && { alias }),
    ...(isRouted && { isRouted }),
  };
  if (latitude !== null && longitude !== null) return { ...region, latitude, longitude };

  const points = regions.flatMap((other) =>
    other.latitude === null || other.longitude === null
      ? []
      : [[other.name, { latitude: other.latitude, longitude: other.longitude }] as const],
  );
  const point = pointOfPath(location, new Map(points));
  return { ...region, latitude: point?.latitude ?? null, longitude: point?.longitude ?? null };
}
