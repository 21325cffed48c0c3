// SPDX-License-Identifier: Apache-2.0
/**
 * The effective distance of a POP, which determines the order in which POPs are tried: its
 * distance, adjusted by the operator's bias and cost. A bias of 50 halves the distance, so that the
 * POP serves clients from farther away; -50 doubles it. A cost is added in kilometres, for places
 * where traffic is expensive.
 */
import { distanceKm } from "../geo/distance.ts";
import { type Routed, routeKm, toRoutedPlace } from "../geo/routes.ts";
import type { Region } from "../geo/types.ts";
import type { Pop } from "../resource/types.ts";

/**
 * Upper bound of an effective distance: the earth's circumference with a bias of -99, plus the
 * highest cost.
 */
export const REACH_KM_MAX = 100 * 40_032 + 20_000;

/** The effective distance from a region to a POP. The region must have coordinates. */
export function reachKm(region: Region, pop: Pop): number {
  return measurePathKm(region, pop) * biasFactorOf(pop) + (pop.costKm ?? 0);
}

/**
 * The distance without bias and cost: along cable routes if the region is routed, else on the great
 * circle.
 */
export function measurePathKm(region: Region, pop: Pop): number {
  if (!region.isRouted)
    return distanceKm(region.latitude!, region.longitude!, pop.latitude, pop.longitude);
  return routeKm(routeOf(region), routeOf(pop));
}

/**
 * The distance up to which POPs count as equal to one at `km`. On a cable route, the tolerance
 * applies to at most CHOICE_KM_MAX.
 */
export function findEqualUpToKm({ isRouted }: Region, km: number, toleranceRatio: number): number {
  return isRouted ? km + toleranceRatio * Math.min(km, CHOICE_KM_MAX) : km * (1 + toleranceRatio);
}

const CHOICE_KM_MAX = 4000;

const routes = new WeakMap<Region | Pop, Routed>();

function routeOf(place: Region | Pop): Routed {
  let routed = routes.get(place);
  if (routed === undefined) {
    const country = "id" in place ? place.country : place.location.split("/")[1];
    routed = toRoutedPlace({ latitude: place.latitude!, longitude: place.longitude! }, country);
    routes.set(place, routed);
  }
  return routed;
}

/** The factor by which the bias of a POP multiplies distances to it. */
export function biasFactorOf({ bias = 0 }: Pop): number {
  return bias >= 0 ? 1 - bias / 100 : 1 / (1 + bias / 100);
}
