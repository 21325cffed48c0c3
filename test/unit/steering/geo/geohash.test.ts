// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { distanceKm } from "../../../../src/steering/geo/distance.ts";
import {
  findNearestKeys,
  geohash,
  indexPlaces,
  type Place,
} from "../../../../src/steering/geo/geohash.ts";
import { rounds } from "../../../support/long.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

type Point = Pick<Place, "latitude" | "longitude">;

const at = (latitude: number, longitude: number, rest: Partial<Place> = {}): Place => ({
  ...{ latitude, longitude, factor: 1, extraKm: 0 },
  ...rest,
});

/** Distances in centimetres, then the number of the place. */
const keyFrom = (km: number, places: readonly Place[]): number => km * 1e5 * places.length;
const keyTo = (from: Point, places: readonly Place[]) => (place: number) => {
  const { latitude, longitude, factor, extraKm } = places[place]!;
  const km = distanceKm(from.latitude, from.longitude, latitude, longitude) * factor + extraKm;
  return Math.round(km * 1e5) * places.length + place;
};

/** By the index, with the number of distances that it computed. */
function search(places: readonly Place[], from: Point, most: number) {
  let looks = 0;
  const keyOf = keyTo(from, places);
  const counted = (place: number): number => {
    looks += 1;
    return keyOf(place);
  };
  const index = indexPlaces(places);
  const keys = findNearestKeys(index, from, most, counted, (km) => keyFrom(km, places));
  return { looks, found: keys.map((key) => key % places.length) };
}

const byAllDistances = (places: readonly Place[], from: Point, most: number): number[] =>
  [...places.keys()]
    .map(keyTo(from, places))
    .sort((a, b) => a - b)
    .slice(0, most)
    .map((key) => key % places.length);

test("a geohash interleaves the bits of longitude and latitude", () => {
  // The published example: 42.605 N, 5.603 W is ezs42, which is 01101 11111 11000 00100 00010.
  assert.equal(geohash(42.605, -5.603) >>> 7, 0b01101_11111_11000_00100_00010);
  assert.deepEqual(
    [geohash(-90, -180), geohash(90, 180), geohash(0, 0)],
    [0, 0xffffffff, 0xc0000000],
  );
});

test("a search handles no places, a count of zero, too few places and identical places", () => {
  assert.deepEqual(search([], at(0, 0), 3).found, []);
  assert.deepEqual(search([at(1, 1)], at(0, 0), 0).found, []);
  assert.deepEqual(search([at(9, 9), at(1, 1)], at(0, 0), 9).found, [1, 0]);
  const same = Array.from({ length: 50 }, () => at(50, 8));
  assert.deepEqual(search(same, at(-50, -172), 3).found, [0, 1, 2]);
});

test("across the date line and the poles the nearest are found", () => {
  const pacific = [at(0, 170), at(0, -179.9), at(0, 100), at(0, 0), at(0, -100), at(0, -170)];
  assert.deepEqual(search(pacific, at(0, 179.9), 3).found, [1, 0, 5]);
  const polar = [0, 90, 180, -90].map((longitude) => at(89, longitude));
  assert.deepEqual(search([...polar, at(60, 45)], at(89.5, 181 - 360), 2).found, [2, 3]);
  assert.deepEqual(search(polar, at(90, 17), 4).found, [0, 1, 2, 3]);
});

test("the nearest places match an exhaustive search, for any places", () => {
  const prng = createPrng(20_261_220);
  const part = (): number => nextRandom(prng) / 2 ** 32;
  const pick = <T>(list: readonly T[]): T => list[nextRandom(prng) % list.length]!;
  const point = (): Point =>
    pick([
      () => ({ latitude: 180 * part() - 90, longitude: 360 * part() - 180 }),
      // Cities close together, a grid with equal distances, the poles, the date line.
      () => ({ latitude: 50 + part(), longitude: 8 + part() }),
      () => ({ latitude: 10 * pick([0, 1, 2, 3]), longitude: 10 * pick([0, 1, 2, 3]) }),
      () => ({ latitude: pick([-90, -89.99, 89.99, 90]), longitude: 360 * part() - 180 }),
      () => ({ latitude: 180 * part() - 90, longitude: pick([-180, -179.99, 179.99, 180]) }),
    ])();
  for (let world = 0; world < rounds(40, 200); world += 1) {
    const isPlain = world % 2 === 0;
    const places = Array.from({ length: 1 + (nextRandom(prng) % 300) }, () => {
      const { latitude, longitude } = point();
      const bias = isPlain ? {} : { factor: pick([1, 1, 0.01, 0.5, 100]) };
      return at(latitude, longitude, { ...bias, extraKm: isPlain ? 0 : pick([0, 0, 500]) });
    });
    for (let client = 0; client < 20; client += 1) {
      const from = client === 0 ? places[0]! : point();
      const most = pick([1, 2, 5, 40, 400]);
      const wanted = byAllDistances(places, from, most);
      assert.deepEqual(search(places, from, most).found, wanted, `world ${world}, ${client}`);
    }
  }
});

test("a search skips most places", () => {
  const prng = createPrng(7);
  const part = (): number => nextRandom(prng) / 2 ** 32;
  const places = Array.from({ length: 2000 }, () => at(180 * part() - 90, 360 * part() - 180));
  let looks = 0;
  for (let i = 0; i < 100; i += 1) {
    looks += search(places, at(180 * part() - 90, 360 * part() - 180), 5).looks;
  }
  assert.ok(looks / 100 < 60, `${looks / 100} of 2000`);
});
