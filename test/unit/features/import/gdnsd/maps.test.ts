// SPDX-License-Identifier: Apache-2.0
/** Maps of geoip: datacenters, distances, databases, and clients that nobody knows. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { convertGdnsd } from "../../../../support/migration/gdnsd.ts";
import { cityFile, countryFile, maxmindPlace } from "../../../../support/steering/mmdb-files.ts";
import { writeMmdb } from "../../../../support/steering/mmdb-writer.ts";

/** A map m of the datacenters a and b, used by one resource. */
function map(t: TestContext, text: string, files: Record<string, string | Uint8Array> = {}) {
  const dcmap = "dcmap => { a => 192.0.2.1, b => 192.0.2.2 }";
  const config = `plugins => { geoip => { maps => {\nm => { datacenters => [ a, b ], ${text} } }
  resources => { r => { map => m, ${dcmap} } } } }`;
  const { made, notes } = convertGdnsd(t, config, "r 300 DYNA geoip!r\n", files);
  return { row: made?.maps.m, policy: made?.policies.r, pops: made?.pops, notes };
}

test("the kind of the database and the granularity of the map are detected", (t) => {
  const files = { "geoip/x.mmdb": cityFile(), "geoip/y.mmdb": countryFile() };
  const city = map(t, "geoip2_db => x.mmdb, map => { EU => { DE => { BE => b } } }", files);
  assert.match(city.row.city, /\/geoip\/x\.mmdb$/);
  assert.equal(city.row.granularity, "subdivision");
  assert.deepEqual(city.policy.match, { default: ["r-a", "r-b"], "EU/DE/BE": "r-b" });
  assert.match(map(t, "geoip2_db => y.mmdb", files).row.country, /y\.mmdb$/);
  const none = map(t, "geoip2_db => GeoIP2-City.mmdb, map => { EU => b }");
  assert.match(none.row.city, /GeoIP2-City\.mmdb$/);
  assert.match(
    none.notes.join(),
    /^config:2: map m: geoip\/GeoIP2-City\.mmdb cannot be read: no such file/,
  );
});

test("clients of unknown location get the map's default", (t) => {
  const inside = (text: string) => map(t, `map => { ${text} }`);
  assert.equal(inside("AF => b").row.default, "EU");
  assert.equal(inside("EU => b").row.default, "NA");
  const all = ["AF", "AN", "AS", "EU", "NA", "OC", "SA"].map((one) => `${one} => b`).join(" ");
  const { row, policy } = inside(all);
  assert.equal(row.default, "AN/HM");
  assert.deepEqual(policy.match["AN/HM"], ["r-a", "r-b"]);
});

test("a map by distance uses coordinates, and the first datacenter for unlocated clients", (t) => {
  const text = "auto_dc_coords => { a => [ 1.3, 103.9 ], b => [ 50, 8 ] }, map => { AF => b }";
  const { row, policy, pops, notes } = map(t, text);
  assert.equal(row.default, "AS/SG");
  assert.deepEqual(pops.a, { latitude: 1.3, longitude: 103.9 });
  assert.deepEqual(policy.match, { default: "r", AF: "r-b" });
  assert.deepEqual([policy.order, policy.toleranceRatio], [undefined, 0]);
  assert.deepEqual(notes, []);
  const limited = map(t, "auto_dc_limit => 1, auto_dc_coords => { a => [ 1, 2 ], b => [ 50, 8 ] }");
  assert.match(
    limited.notes.join(),
    /auto_dc_limit is not mapped: after the nearest 1 datacenters/,
  );
});

test("nets may be in a file; ignore_ecs locates clients by their resolver", (t) => {
  const { row, policy } = map(t, "nets => x, ignore_ecs => true", { "geoip/x": "10.0.0.0/8 => b" });
  assert.deepEqual(row.networks, { b: { prefixes: ["10.0.0.0/8"] } });
  assert.equal(policy.match["net/b"], "r-b");
  assert.equal(policy.client, "resolver");
});

test("a wrong or unknown entry is reported with its line", (t) => {
  assert.deepEqual(map(t, "geoip_db => GeoIP.dat").notes, [
    "config:2: map m: geoip_db is not mapped: databases of GeoIP1 cannot be read",
  ]);
  for (const [text, message] of [
    ["map => { EU => c }", "map m: c is not among its datacenters"],
    ["nets => none", "geoip/none: no such file or folder"],
    ["auto_dc_coords => { c => [ 1, 2 ] }", "map m: c is not among its datacenters"],
    ["auto_dc_coords => { a => [ 91, 2 ] }", "a must be [ latitude, longitude ] in degrees"],
    ["auto_dc_coords => { a => 1 }", "a must be [ latitude, longitude ] in degrees"],
  ] as const) {
    const { row, notes } = map(t, text);
    assert.equal(row, undefined, text);
    assert.ok(notes.join().endsWith(message), `${text}: ${notes.join()}`);
  }
});

test("by distance: a network that is far from the point of its place is reported", (t) => {
  const convert = (latitude: number, longitude: number, more = "") => {
    const networks = [
      { prefix: "11.0.0.0/16", data: maxmindPlace("OC/AU", latitude, longitude) },
      { prefix: "11.1.0.0/16", data: maxmindPlace("OC/AU/WA/Perth", -32, 116) },
    ];
    const coordinates = "auto_dc_coords => { a => [ -32, 116 ], b => [ -34, 151 ] }";
    const files = { "geoip/x.mmdb": writeMmdb({ networks }) };
    return map(t, `geoip2_db => x.mmdb, ${coordinates}, map => { ${more} }`, files).notes;
  };
  assert.match(convert(-25, 125).join(), /some clients in OC\/AU get another order of datacenters/);
  assert.deepEqual(convert(-30, 145), []);
  assert.deepEqual(convert(-25, 125, "OC => b"), []);
});
