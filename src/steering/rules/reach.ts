// SPDX-License-Identifier: Apache-2.0
/**
 * The effective distance of a POP, which determines the order in which POPs are tried: its
 * distance, adjusted by the operator's bias and cost. A bias of 50 halves the distance, so that the
 * POP serves clients from farther away; -50 doubles it. A cost is added in kilometres, for places
 * where traffic is expensive.
 */
import { distanceKm } from "../geo/distance.ts";
import { type Routed, route, routeKm } from "../geo/routes.ts";
import type { Region } from "../geo/types.ts";
import type { Pop } from "../resource/types.ts";

/** No POP counts as farther: the circumference with a bias of -99, and the highest cost. */
export const REACH_KM_MAX = 100 * 40_032 + 20_000;

/** The region must have coordinates. */
export function reachKm(region: Region, pop: Pop): number {
  return wayKm(region, pop) * factorOf(pop) + (pop.costKm ?? 0);
}

/** Without bias and cost. */
export function wayKm(region: Region, pop: Pop): number {
  if (!region.isRouted)
    return distanceKm(region.latitude!, region.longitude!, pop.latitude, pop.longitude);
  return routeKm(routeOf(region), routeOf(pop));
}

/** POPs up to this far count as equal to one at `km`. Of a long way by cable only the last part is a choice. */
export function equalKm({ isRouted }: Region, km: number, toleranceRatio: number): number {
  return isRouted ? km + toleranceRatio * Math.min(km, CHOICE_KM_MAX) : km * (1 + toleranceRatio);
}

const CHOICE_KM_MAX = 4000;

const routes = new WeakMap<Region | Pop, Routed>();

function routeOf(place: Region | Pop): Routed {
  let found = routes.get(place);
  if (found === undefined) {
    const country = "id" in place ? place.country : place.location.split("/")[1];
    found = route({ latitude: place.latitude!, longitude: place.longitude! }, country);
    routes.set(place, found);
  }
  return found;
}

/** What distances to a POP are multiplied by. */
export function factorOf({ bias = 0 }: Pop): number {
  return bias >= 0 ? 1 - bias / 100 : 1 / (1 + bias / 100);
}
