// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { convertGdnsd } from "../../../../support/migration/gdnsd.ts";
import { maxmindPlace } from "../../../../support/steering/mmdb-files.ts";
import { writeMmdb } from "../../../../support/steering/mmdb-writer.ts";

test("private networks that the database places become networks, without those of nets", (t) => {
  const dallas = maxmindPlace("NA/US/TX/Dallas", 32.8, -96.8);
  const prefixes = ["10.1.0.0/16", "11.0.0.0/8", "127.0.0.0/24", "172.0.0.0/8", "fd01::/32"];
  const networks = prefixes.map((prefix) => ({ prefix, data: dallas }));
  const files = { "geoip/x.mmdb": writeMmdb({ databaseType: "GeoLite2-City", networks }) };
  const text = "geoip2_db => x.mmdb, map => { NA => { US => b } }, nets => { 10.1.0.0/17 => a }";
  const config = `plugins => { geoip => { maps => { m => { datacenters => [ a, b ], ${text} } }
  resources => { r => { map => m, dcmap => { a => 192.0.2.1, b => 192.0.2.2 } } } } }`;
  const { made, notes } = convertGdnsd(t, config, "r 300 DYNA geoip!r\n", files);
  assert.deepEqual(made.maps.m.networks["private-NA-US"], {
    prefixes: ["10.1.128.0/17", "127.0.0.0/24", "172.16.0.0/12", "fd01::/32"],
    location: "NA/US",
  });
  assert.match(notes.join(), /private networks of the database .* import again/);
});
