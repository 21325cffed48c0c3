// SPDX-License-Identifier: Apache-2.0
/** A database whose fields are not understood says which are missing; those of all makers are. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { foldMap } from "../../../../src/steering/geo/build.ts";
import { matchLocation } from "../../../../src/steering/geo/location.ts";
import type { MapRules } from "../../../../src/steering/geo/types.ts";
import { walkMmdb } from "../../../../src/steering/mmdb/mmdb.ts";
import { asnRule, mapRules } from "../../../support/steering/geo.ts";
import { writeMmdb } from "../../../support/steering/mmdb-writer.ts";

type Data = Parameters<typeof writeMmdb>[0]["networks"][number]["data"];

function fold(data: Data, fields: Partial<MapRules>) {
  const networks = ["192.0.2.0/24", "2001:db8::/32"].map((prefix) => ({ prefix, data }));
  const { value, faults } = walkMmdb(writeMmdb({ databaseType: "Made", networks }), "x.mmdb");
  assert.deepEqual(faults, []);
  const map = mapRules(fields);
  return foldMap({ map, geo: value, asn: fields.asns === undefined ? null : value, pops: [] });
}

const place = { country: "US", region: "California", region_code: "CA", city: "Fresno" };
const found = (data: Data, fields: Partial<MapRules>): readonly string[] =>
  fold(data, fields).faults.map(({ key, detail }) => `${key} ${detail}`);

test("a field that no record has is reported, with the paths tried and the fields present", () => {
  const lost = found({ ...place, position: "36.7/-119.8" }, { granularity: "city" });
  assert.deepEqual(lost, [
    "MAP_DATABASE_FIELDS map world: the database of type Made has no latitude (location.latitude, latitude, lat) " +
      "and no longitude (location.longitude, longitude, lng); " +
      "its fields are city, country, position, region, region_code",
  ]);
  const [nowhere, ...more] = found({ land: "US" }, {});
  assert.match(nowhere!, /^MAP_DATABASE_FIELDS .* no country .*; its fields are land$/);
  assert.deepEqual(more, []);
  const [unnumbered] = found({ country: "US", as: 1 }, { asns: [asnRule("a", [64496, 64497])] });
  assert.match(unnumbered!, /no asn \(autonomous_system_number, traits\.autonomous_system_number/);
  const [coarse] = found({ country: "US" }, { granularity: "subdivision" });
  assert.match(
    coarse!,
    /^MAP_DATABASE_COARSE .* has no data by subdivision \(subdivisions\.0\.iso_code/,
  );
});

test("a file of IPinfo's older schema places clients where they are, by code or by name", () => {
  const { value, faults } = fold(
    { ...place, lat: "36.7", lng: "-119.8" },
    { granularity: "subdivision" },
  );
  assert.deepEqual(faults, []);
  const region = value!.regions.find(({ name }) => name === "NA/US/CA")!;
  assert.deepEqual([region.latitude, region.longitude], [36.7, -119.8]);
  for (const location of ["NA/US/CA", "NA/US/California"]) {
    assert.equal(matchLocation(region, [{ location: "default" }, { location }]), 1, location);
  }
});
