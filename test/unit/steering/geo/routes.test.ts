// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { readPlaces } from "../../../../scripts/gen/landmarks.ts";
import { countries } from "../../../../src/base/common/countries.ts";
import { readFolded } from "../../../../src/reconciler/compile/folded-file.ts";
import { distanceKm } from "../../../../src/steering/geo/distance.ts";
import { routeKm, toRoutedPlace } from "../../../../src/steering/geo/routes.ts";
import { measurePathKm, REACH_KM_MAX } from "../../../../src/steering/rules/reach.ts";
import { pop } from "../rules/world.ts";

const at = (code: string) => toRoutedPlace(countries.get(code), code);

test("routes between areas follow the cables", () => {
  for (const [client, near, far] of [
    ["SA", "GB", "IN"],
    ["CO", "US", "BR"],
    ["ZA", "NL", "BR"],
    ["KZ", "SE", "IN"],
    ["VN", "HK", "CN"],
  ])
    assert.ok(routeKm(at(client), at(near)) < routeKm(at(client), at(far)), client);
});

test("every route is symmetric, bounded, and no shorter than the great circle", () => {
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
    assert.equal(toRoutedPlace({ latitude, longitude }).area, at("US").area);
});

test("a POP in any large city is reached directly from its region, with or without country", () => {
  const regions = readFolded("")!.regions.map((region) => ({ ...region, isRouted: true as const }));
  const byCountry = Map.groupBy(regions, ({ name }) => name.split("/")[1]);
  const cities = readPlaces().filter(({ thousands }) => thousands >= 100);
  assert.ok(cities.length > 4000);

  const detours = cities.flatMap(({ name, country, latitude, longitude }) => {
    const [home] = (byCountry.get(country) ?? [])
      .map((region) => ({
        region,
        km: distanceKm(region.latitude!, region.longitude!, latitude, longitude),
      }))
      .sort((a, b) => a.km - b.km);
    if (home === undefined) return `${name} has no region`;

    return [country, ""]
      .filter(
        (given) =>
          measurePathKm(home.region, { ...pop("own", latitude, longitude), country: given }) >
          home.km,
      )
      .map((given) => `${name} with country "${given}"`);
  });
  assert.deepEqual(detours, []);
});

test("the states with cables of their own are areas by themselves", () => {
  const apart = readFolded("")!.regions.filter((region) => {
    const [, country, state] = region.name.split("/");
    return state !== undefined && toRoutedPlace(region, country).area !== at(country!).area;
  });
  assert.deepEqual(
    apart.map(({ name }) => name.slice(3)),
    ["RU/AMU", "RU/KAM", "RU/KHA", "RU/PRI", "RU/SAK", "RU/YEV", "AU/WA"],
  );
});
