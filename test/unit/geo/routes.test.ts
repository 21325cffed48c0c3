// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { countries } from "../../../src/base/countries.ts";
import { distanceKm } from "../../../src/geo/distance.ts";
import { route, routeKm } from "../../../src/geo/routes.ts";
import { REACH_KM_MAX } from "../../../src/steer/reach.ts";

const at = (code: string) => route(countries.get(code), code);

test("between areas the way follows the cables", () => {
  for (const [client, near, far] of [
    ["SA", "GB", "IN"],
    ["CO", "US", "BR"],
    ["ZA", "NL", "BR"],
    ["KZ", "SE", "IN"],
    ["VN", "HK", "CN"],
  ])
    assert.ok(routeKm(at(client), at(near)) < routeKm(at(client), at(far)), client);
});

test("every way is the same in both directions, bounded, and no shorter than the great circle", () => {
  const all = [...countries.keys()].map(at);
  for (const a of all) {
    for (const b of all) {
      const [km, direct] = [
        routeKm(a, b),
        distanceKm(a.latitude, a.longitude, b.latitude, b.longitude),
      ];
      assert.ok(km >= direct && 100 * km + 20_000 < REACH_KM_MAX, `${a.area} to ${b.area}: ${km}`);
      assert.ok(Math.abs(km - routeKm(b, a)) < 0.001);
    }
  }
});

test("a place without a country is in the area around it", () => {
  for (const [latitude, longitude] of [
    [25.8, -80.3],
    [32.7, -117.2],
    [39, -77.5],
  ])
    assert.equal(route({ latitude, longitude }).area, at("US").area);
});
