// SPDX-License-Identifier: Apache-2.0
/**
 * The region of a server, for policies with `client: site`.
 *
 * Such a policy has one region more than its map. It is the last one, and stands for resolvers that
 * are placed by the server that they have asked. It has its own row of plans, so its POPs are those
 * nearest to the server itself and not to the middle of a country, and the table is the same on all
 * servers: only the plans differ.
 */
import { SITE_REGION } from "../geo/location.ts";
import { pointOfPath } from "../geo/regions.ts";
import type { Region } from "../geo/types.ts";
import type { Policy, ServerPlace } from "../resource/types.ts";

interface Extended {
  readonly place: ServerPlace;
  readonly regions: readonly Region[];
}

/** By the regions of a map. What is cached for a list of regions is found by its identity. */
const known = new WeakMap<readonly Region[], Extended>();

/** The regions of a policy: the rows of its plans, in their order. */
export function regionsOfPolicy(
  { client, site = NOWHERE }: Pick<Policy, "client" | "site">,
  regions: readonly Region[],
): readonly Region[] {
  if (client !== "site") return regions;
  const before = known.get(regions);
  if (before !== undefined && samePlace(before.place, site)) return before.regions;
  const extended = [...regions, regionAt(site, regions)];
  known.set(regions, { place: site, regions: extended });
  return extended;
}

const NOWHERE: ServerPlace = { location: "", latitude: null, longitude: null };

function samePlace(a: ServerPlace, b: ServerPlace): boolean {
  return a.location === b.location && a.latitude === b.latitude && a.longitude === b.longitude;
}

/** A location path is where the map has it. */
function regionAt(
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
  const points = regions.flatMap((one) =>
    one.latitude === null || one.longitude === null
      ? []
      : [[one.name, { latitude: one.latitude, longitude: one.longitude }] as const],
  );
  const point = pointOfPath(location, new Map(points));
  return { ...region, latitude: point?.latitude ?? null, longitude: point?.longitude ?? null };
}
