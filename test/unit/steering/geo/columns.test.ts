// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { readGeofeed } from "../../../../src/steering/geo/geofeed.ts";

test("a city keeps its comma, however the columns are separated", () => {
  for (const line of [
    '192.0.2.0/24,US,US-DC,"Washington, D.C.",',
    "192.0.2.0/24;US;US-DC;Washington, D.C.;",
    "192.0.2.0/24\tUS\tUS-DC\tWashington, D.C.\t",
    '192.0.2.0/24\tUS,US-DC,"Washington, D.C."',
    '192.0.2.0/24\t,US\t,US DC\t,"Washington, D.C."',
  ]) {
    const places = readGeofeed(line).rows.map(({ place }) => [
      place.country,
      place.subdivision,
      place.city,
    ]);
    assert.deepEqual(places, [["US", "DC", "Washington, D.C."]], line);
  }
});

test("a tab in a field does not shift the columns of a line with commas", () => {
  assert.deepEqual(readGeofeed("192.0.2.0/24,CH\tmore,CH-ZH,Bern,").rows, []);
  const [{ place }] = readGeofeed("192.0.2.0/24,US,US-CA,San\tJose,").rows;
  assert.equal(place.city, "San Jose");
});
