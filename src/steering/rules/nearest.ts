// SPDX-License-Identifier: Apache-2.0
/**
 * The POPs in the order of their distance from a region.
 *
 * The order is the same for all policies, because it depends only on the regions of a map and the
 * coordinates of the POPs. It is cached as long as the regions exist, so a reload that does not
 * change maps or POPs sorts nothing.
 *
 * At first only the few nearest POPs are found by geohash (src/steering/geo/geohash.ts), which is enough for
 * most plans. If more are needed, because POPs have failed or a pool is at few of them, more are
 * sorted, and finally all.
 */
import { indexPlaces, nearestKeys, type PlaceIndex } from "../geo/geohash.ts";
import type { Region } from "../geo/types.ts";
import type { Pop } from "../resource/types.ts";
import { factorOf, REACH_KM_MAX, reachKm } from "./reach.ts";

export interface NearestPops {
  readonly pops: readonly Pop[];
  readonly regions: readonly Region[];
  readonly places: PlaceIndex;
  /** By region, `pops.length` numbers each: indices into `pops`, of which `sorted` are in order. */
  readonly order: Uint16Array;
  readonly sorted: Uint32Array;
}

/** A region begins with so many, and continues with so many times as many: 40 are enough for scores. */
const FIRST = 5;
const MORE = 8;
/** Distances are compared in millimetres, or as exactly as a key has digits for. */
const MM_PER_KM = 1e6;

const known = new WeakMap<readonly Region[], NearestPops>();

/** `pops` are sorted by id, which decides between equal distances. */
export function nearestPops(regions: readonly Region[], pops: readonly Pop[]): NearestPops {
  const before = known.get(regions);
  if (before?.pops === pops) return before;
  if (before !== undefined && samePlaces(before.pops, pops)) {
    known.set(regions, { ...before, pops });
    return known.get(regions)!;
  }
  const places = indexPlaces(
    pops.map((pop) => {
      const { latitude, longitude, costKm = 0 } = pop;
      return { latitude, longitude, factor: factorOf(pop), extraKm: costKm };
    }),
  );
  const order = new Uint16Array(regions.length * pops.length);
  const nearest = { pops, regions, places, order, sorted: new Uint32Array(regions.length) };
  known.set(regions, nearest);
  return nearest;
}

/** The POP of a rank from 0, as index into `pops`. The region must have coordinates. */
export function popAt(nearest: NearestPops, region: number, rank: number): number {
  const { pops, order, sorted } = nearest;
  while (rank >= sorted[region]!) sortMore(nearest, region);
  return order[region * pops.length + rank]!;
}

function sortMore({ pops, regions, places, order, sorted }: NearestPops, region: number): void {
  const latitude = regions[region]!.latitude!;
  const longitude = regions[region]!.longitude!;
  const { length } = pops;
  // Distance and number in one, since numbers are sorted without a call for each comparison.
  const steps = Math.min(MM_PER_KM, Math.floor(2 ** 53 / (REACH_KM_MAX * length)));
  const keyOf = (pop: number): number =>
    Math.round(reachKm(regions[region]!, pops[pop]!) * steps) * length + pop;
  const wanted = Math.max(FIRST, MORE * sorted[region]!);
  const isFew = wanted * MORE <= length;
  const keys = isFew
    ? nearestKeys(places, { latitude, longitude }, wanted, keyOf, (km) => km * steps * length)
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
