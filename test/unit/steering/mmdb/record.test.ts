// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { extractGeoRecord } from "../../../../src/steering/mmdb/record.ts";

const nothing = {
  continent: "",
  country: "",
  subdivision: "",
  city: "",
  latitude: null,
  longitude: null,
  asn: 0,
};

test("the record formats of all vendors are read", () => {
  const maxmind = {
    continent: { code: "EU" },
    country: { iso_code: "DE" },
    subdivisions: [{ iso_code: "BE", names: { en: "Land Berlin" } }, { iso_code: "X" }],
    city: { names: { de: "Köln", en: "Cologne" } },
    location: { latitude: 50.9, longitude: 6.9 },
    autonomous_system_number: 64496,
  };
  const cologne = { city: "Cologne", latitude: 50.9, longitude: 6.9, asn: 64496 };
  assert.deepEqual(extractGeoRecord(maxmind), {
    continent: "EU",
    country: "DE",
    subdivision: "BE",
    ...cologne,
  });
  const flat = {
    country_code: "de",
    state1: "NRW",
    city: "Cologne",
    latitude: 50.9,
    longitude: 6.9,
  };
  assert.deepEqual(extractGeoRecord(flat), {
    ...nothing,
    country: "DE",
    subdivision: "NRW",
    ...cologne,
    asn: 0,
  });
  const ipinfo = { country: "DE", continent: "EU", region: "NRW", asn: "AS64496" };
  assert.deepEqual(extractGeoRecord(ipinfo), {
    ...nothing,
    continent: "EU",
    country: "DE",
    subdivision: "NRW",
    asn: 64496,
  });
  const named = { subdivisions: [{ names: { en: "Bavaria" } }] };
  assert.equal(extractGeoRecord(named).subdivision, "Bavaria");
});

test("invalid field values are omitted", () => {
  assert.deepEqual(extractGeoRecord({ latitude: 91, longitude: 0 }), nothing);
  assert.deepEqual(extractGeoRecord({ location: { latitude: 1 } }), nothing);
  assert.deepEqual(extractGeoRecord({ location: { latitude: Number.NaN, longitude: 1 } }), nothing);
  assert.deepEqual(extractGeoRecord({ country: 7, city: [], subdivisions: "BE" }), nothing);
  for (const asn of [-1, 1.5, 2 ** 32, "ASx", "", 7n])
    assert.equal(extractGeoRecord({ asn }).asn, 0);
});

test("the registered country is not used as the client's location", () => {
  assert.equal(extractGeoRecord({ registered_country: { iso_code: "US" } }).country, "");
});

test("any value gives a record", () => {
  fc.assert(
    fc.property(
      fc.anything(),
      fc.constantFrom("country", "location", "subdivisions", "asn"),
      (x, key) => {
        assert.equal(typeof extractGeoRecord(x).country, "string");
        assert.ok(Number.isInteger(extractGeoRecord({ [key]: x }).asn));
      },
    ),
  );
});

test("textual coordinates, region codes and AS numbers under traits are read", () => {
  const older = { country: "US", region: "California", city: "Mountain View" };
  const place = { ...nothing, country: "US", city: "Mountain View" };
  const point = { latitude: 37.4, longitude: -122.1 };
  assert.deepEqual(extractGeoRecord({ ...older, lat: "37.4", lng: "-122.1" }), {
    ...place,
    ...point,
    subdivision: "California",
  });
  const newer = { ...older, country: "United States", country_code: "US", region_code: "CA" };
  assert.deepEqual(extractGeoRecord({ ...newer, latitude: "37.4", longitude: "-122.1" }), {
    ...place,
    ...point,
    subdivision: "CA",
    subdivisionName: "California",
  });
  for (const lat of ["", " ", "N 37", "0x10", "91"]) {
    assert.equal(extractGeoRecord({ lat, lng: "1" }).latitude, null, lat);
  }
  assert.equal(extractGeoRecord({ traits: { autonomous_system_number: 64496 } }).asn, 64496);
});
