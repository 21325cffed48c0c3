// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { countryPaths } from "../../../../../scripts/gen/world.ts";
import {
  MAP_HEIGHT,
  MAP_WIDTH,
  project,
} from "../../../../../src/app/console/overview/projection.ts";

test("the equator is as wide as the map, and the poles are narrower", () => {
  const xs = [-180, 0, 180].map((longitude) => project(0, longitude).x.toFixed(0));
  assert.deepEqual(xs.map(Number).map(Math.abs), [0, MAP_WIDTH / 2, MAP_WIDTH]);
  assert.ok(project(80, 180).x < 0.85 * MAP_WIDTH);
  assert.equal(project(84, 0).y, 0);
  assert.ok(project(-56, 0).y < MAP_HEIGHT);
});

/** Rings of the path, as points. */
const paths = countryPaths();
const ringsOf = (path: string) =>
  path
    .split("M")
    .slice(1)
    .map((ring) => {
      const numbers = [...ring.matchAll(/-?\d+/g)].map(Number);
      let [x, y] = [0, 0];
      return Array.from({ length: numbers.length / 2 }, (_, i) => {
        [x, y] = [x + numbers[2 * i]!, y + numbers[2 * i + 1]!];
        return { x, y };
      });
    });

/** Crossings of a ray to the right. */
function isIn(path: string, latitude: number, longitude: number): boolean {
  const { x, y } = project(latitude, longitude);
  const crossings = ringsOf(path).flatMap((ring) =>
    ring.filter((a, i) => {
      const b = ring[(i + 1) % ring.length]!;
      return a.y > y !== b.y > y && x < a.x + ((y - a.y) / (b.y - a.y)) * (b.x - a.x);
    }),
  );
  return crossings.length % 2 === 1;
}

const countriesAt = ([latitude, longitude]: readonly number[]): string[] =>
  Object.keys(paths).filter((code) => isIn(paths[code]!, latitude!, longitude!));

test("places on land lie in their country, and others in the sea", () => {
  const land = { DE: [50, 8.7], US: [39.7, -105], AU: [-31, 117], RU: [65, 175], BR: [-10, -50] };
  for (const [code, place] of Object.entries(land)) assert.deepEqual(countriesAt(place), [code]);
  const sea = { Atlantic: [35, -40], "Pacific at 180": [0, 180], Caspian: [42, 50.5] };
  for (const [name, place] of Object.entries(sea)) assert.deepEqual(countriesAt(place), [], name);
  assert.ok(!Object.values(paths).join().includes("undefined"), "each outline has a known code");
});
