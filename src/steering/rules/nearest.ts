// SPDX-License-Identifier: Apache-2.0
/**
 * Sorts the POPs by their distance from each region, lazily.
 *
 * The order is the same for all policies, because it depends only on the regions of a map and the
 * coordinates of the POPs. It is cached as long as the regions exist, so a reload that does not
 * change maps or POPs sorts nothing.
 *
 * At first only the few nearest POPs are found by geohash (src/steering/geo/geohash.ts), which is enough for
 * most plans. If more are needed, because POPs have failed or a pool is at few of them, more are
 * sorted, and finally all.
 */
import { remembered } from "../../base/common/remembered.ts";
import { findNearestKeys, indexPlaces, type PlaceIndex } from "../geo/geohash.ts";
import type { Region } from "../geo/types.ts";
import type { Pop } from "../resource/types.ts";
import { biasFactorOf, REACH_KM_MAX, reachKm } from "./reach.ts";

export interface NearestPops {
  readonly pops: readonly Pop[];
  readonly regions: readonly Region[];
  readonly places: PlaceIndex;
  /**
   * For each region, `pops.length` indices into `pops`, the nearest first. Only the first
   * `sorted[region]` are filled in.
   */
  readonly order: Uint16Array;
  readonly sorted: Uint32Array;
}

/**
 * At first FIRST_COUNT POPs are sorted for a region, then GROWTH_FACTOR times as many: 40 are
 * enough for scores.
 */
const FIRST_COUNT = 5;
const GROWTH_FACTOR = 8;
/** Distances are compared in millimetres, or as precisely as a sort key allows. */
const MM_PER_KM = 1e6;

/** The two last orders for these regions, since the review of a change asks for both versions in turn. */
const cacheByRegions = new WeakMap<readonly Region[], readonly NearestPops[]>();

const indexPops = remembered((pops: readonly Pop[]) =>
  indexPlaces(
    pops.map((pop) => {
      const { latitude, longitude, costKm = 0 } = pop;
      return { latitude, longitude, factor: biasFactorOf(pop), extraKm: costKm };
    }),
  ),
);

/**
 * Returns the cached order for these regions and POPs, or an empty one. `pops` must be sorted by
 * id, which breaks ties.
 */
export function createNearestPops(regions: readonly Region[], pops: readonly Pop[]): NearestPops {
  const cached = cacheByRegions.get(regions) ?? [];
  const same = cached.find((nearest) => nearest.pops === pops);
  if (same !== undefined) return same;

  const alike = cached.find((nearest) => samePlaces(nearest.pops, pops));
  const nearest = {
    pops,
    regions,
    places: alike?.places ?? indexPops(pops),
    order: alike?.order ?? new Uint16Array(regions.length * pops.length),
    sorted: alike?.sorted ?? new Uint32Array(regions.length),
  };
  cacheByRegions.set(regions, [nearest, ...cached.slice(0, 1)]);
  return nearest;
}

/**
 * The index into `pops` of the POP that is nearest (rank 0), second nearest, and so on. The region
 * must have coordinates.
 */
export function findNearestPop(nearest: NearestPops, region: number, rank: number): number {
  const { pops, order, sorted } = nearest;
  while (rank >= sorted[region]!) sortMore(nearest, region);
  return order[region * pops.length + rank]!;
}

function sortMore({ pops, regions, places, order, sorted }: NearestPops, region: number): void {
  const latitude = regions[region]!.latitude!;
  const longitude = regions[region]!.longitude!;
  const { length } = pops;

  // A key packs the distance and the POP's index into one number, because numbers sort without a
  // comparator call.
  const stepsPerKm = Math.min(MM_PER_KM, Math.floor(2 ** 53 / (REACH_KM_MAX * length)));
  const keyOf = (pop: number): number =>
    Math.round(reachKm(regions[region]!, pops[pop]!) * stepsPerKm) * length + pop;

  const wanted = Math.max(FIRST_COUNT, GROWTH_FACTOR * sorted[region]!);
  const isFew = wanted * GROWTH_FACTOR <= length;
  const keys = isFew
    ? findNearestKeys(
        places,
        { latitude, longitude },
        wanted,
        keyOf,
        (km) => km * stepsPerKm * length,
      )
    : Float64Array.from(pops, (_, pop) => keyOf(pop)).sort();
  keys.forEach((key, rank) => {
    order[region * length + rank] = key % length;
  });
  sorted[region] = keys.length;
}

function samePlaces(a: readonly Pop[], b: readonly Pop[]): boolean {
  const isSame = (pop: Pop, i: number): boolean => {
    const other = b[i]!;
    return (
      pop.id === other.id &&
      pop.latitude === other.latitude &&
      pop.longitude === other.longitude &&
      pop.country === other.country &&
      pop.bias === other.bias &&
      pop.costKm === other.costKm
    );
  };
  return a.length === b.length && a.every(isSame);
}
