// SPDX-License-Identifier: Apache-2.0
/** Knot with mod-geoip and gdnsd run beside their imports, and `azimuth compare` finds no difference. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, globSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { test } from "node:test";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { createSite, type Site, until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { bothServe, startImported } from "../../support/migration/imported.ts";
import { findDaemon, stopDaemon } from "../../support/peers/peers.ts";
import { freePort } from "../../support/ports.ts";
import { maxmindPlace } from "../../support/steering/mmdb-files.ts";
import { type MmdbValue, writeMmdb } from "../../support/steering/mmdb-writer.ts";
import { runVerb } from "../../support/verbs.ts";

const withIsp = (place: MmdbValue, isp: string) => ({ ...(place as object), isp }) as MmdbValue;
const PLACES: Readonly<Record<string, MmdbValue>> = {
  "11.0.0.0/16": maxmindPlace("EU/DE/BE/Berlin", 52.5, 13.4),
  "11.1.0.0/16": withIsp(maxmindPlace("EU/DE/BY/Munich", 48.1, 11.6), "Example Net"),
  "11.2.0.0/16": maxmindPlace("EU/FR/IDF/Paris", 48.9, 2.4),
  "11.3.0.0/16": maxmindPlace("NA/US/TX/Dallas", 32.8, -96.8),
  "11.4.0.0/16": withIsp(maxmindPlace("NA/US/CA/San Jose", 37.3, -121.9), "Example Net"),
  "11.5.0.0/16": maxmindPlace("AS/SG//Singapore", 1.3, 103.8),
  "11.6.0.0/16": maxmindPlace("AF/ZA", -30, 25),
  "11.7.0.0/16": maxmindPlace("EU/CY/02/Limassol", 34.7, 33),
  "2a00:100::/32": maxmindPlace("EU/DE/BE/Berlin", 52.5, 13.4),
};
const DATABASE = writeMmdb({
  databaseType: "GeoLite2-City",
  networks: Object.entries(PLACES).map(([prefix, data]) => ({ prefix, data })),
});
const ZONE = "$TTL 600\n@ SOA ns1 mail 7 7200 1800 1209600 600\n@ NS ns1\nns1 A 127.0.0.1\n";

function start(site: Site, daemon: string, ...args: readonly string[]): void {
  const child = spawn(findDaemon(daemon)!, args, { stdio: "ignore" });
  site.atEnd(() => stopDaemon(child));
}

async function assertEquivalent(site: Site, ours: BoundAddress, port: number): Promise<void> {
  const servers = [port, ours.port].map((one) => `127.0.0.1:${one}`);
  const options = ["--config", site.configFile, "--rate", "20000"];
  const { code, out, err } = await runVerb(site, "compare", ...servers, ...options);
  assert.equal(code, 0, out + err);
}

async function assertTested(site: Site, expected: RegExp): Promise<void> {
  assert.ok(existsSync(site.path("azimuth.tests.yaml")));
  const { code, out, err } = await runVerb(site, "test", site.configFile);
  assert.equal(code, 0, out + err);
  assert.match(out, expected);
}

const MODULES = {
  offices: [
    "mode: subnet",
    `www.example.org:
  - net: 11.0.8.0/21
    A: [ 192.0.2.11, 192.0.2.12 ]
    TXT: "the\\ office"
  - net: 11.0.9.0/24 # It has no AAAA either.
    A: 192.0.2.13
  - net: 2001:db8::/32
    AAAA: 2001:db8::11
all.example.org:
  - net: 0.0.0.0/0
    A: 192.0.2.14
  - net: ::/0
    A: 192.0.2.14
  - net: 10.1.0.0/16
    A: 192.0.2.15
`,
  ],
  cities: [
    "mode: geodb\n    ttl: 2m\n    geodb-key: [ country/iso_code, city/names/en ]",
    `www.example.org:
  - geo: "DE;*"
    A: 192.0.2.21
    AAAA: 2001:db8::21
  - geo: "DE;Munich"
    A: 192.0.2.22
  - geo: "US;San Jose"
    A: 192.0.2.23
cdn.example.org:
  - geo: "*"
    CNAME: any.example.net.
  - geo: FR
    CNAME: fr.example.net.
`,
  ],
  continents: [
    "mode: geodb\n    geodb-key: continent/code",
    `example.org:\n  - geo: EU\n    MX: "10 eu.example.net."\n`,
  ],
  providers: [
    "mode: geodb\n    geodb-key: isp",
    `isp.example.org:\n  - geo: "Example Net"\n    A: 192.0.2.31\n`,
  ],
  weights: [
    "mode: weighted",
    `one.example.org:
  - weight: 8
    A: 192.0.2.41
  - weight: 2
    A: 192.0.2.42
sets.example.org:
  - weight: 1
    A: [ 192.0.2.43, 192.0.2.44 ]
  - weight: 3
    A: 192.0.2.45
`,
  ],
};

const hasGeoip = findDaemon("knotd") !== null && globSync("/usr/lib/*/knot/*/geoip.so").length > 0;

test("Knot with mod-geoip and its import are equivalent", {
  skip: !hasGeoip && "no Knot with mod-geoip here",
}, async (t) => {
  const site = createSite(t, { zones: {} });
  const port = await freePort();
  site.write("knot/city.mmdb", DATABASE);
  const own = "www A 192.0.2.1\nwww AAAA 2001:db8::1\n@ MX 10 mail.example.net.\nisp A 192.0.2.3\n";
  site.write("knot/example.org.zone", `${ZONE}${own}cdn CNAME own.example.net.\n`);
  const modules = Object.entries(MODULES).map(([id, [settings, views]]) => {
    site.write(`knot/${id}.conf`, views!);
    return `  - id: ${id}
    config-file: ${site.path(`knot/${id}.conf`)}
    geodb-file: ${site.path("knot/city.mmdb")}
    ${settings}\n`;
  });
  site.write(
    "knot/knot.conf",
    `server:
    listen: 127.0.0.1@${port}
    rundir: ${site.path("knot")}
    edns-client-subnet: on
database:
    storage: ${site.path("knot")}
mod-geoip:
${modules.join("")}acl:
  - id: here
    address: 127.0.0.1
    action: transfer
zone:
  - domain: example.org
    storage: ${site.path("knot")}
    acl: here
    module: [ ${Object.keys(MODULES).map((id) => `mod-geoip/${id}`)} ]
`,
  );
  start(site, "knotd", "-c", site.path("knot/knot.conf"));
  const { v4, notes } = await startImported(site, "knot", site.path("knot/knot.conf"));
  assert.match(notes, /Zones: 1 exact/);
  await bothServe(v4, port, ["example.org"]);
  await assertEquivalent(site, v4, port);
  await assertTested(site, /www.example.org for EU\/DE\/BY\/Munich/);
});

const GDNSD_PLUGINS = `
simplefo => { service_types => web, pair => { primary => 127.0.0.2, secondary => 127.0.0.3 } }
weighted => { service_types => web, up_thresh => 0.01
  drawn => { a => [ 127.0.0.2, 5 ], b => [ 127.0.0.3, 4 ], c => [ 127.0.0.4, 1 ] } }
metafo => { resources => { chain => { datacenters => [ first, second ], dcmap => {
  first => %geoip!www, second => 192.0.2.9 } } } }
geoip => {
  maps => {
    world => { geoip2_db => city.mmdb, datacenters => [ fra, iad, sin ], nets => { 10.1.0.0/16 => sin }
      map => { default => [ iad, fra ], EU => { default => [ fra, iad ], FR => [ fra ] }, AS => [ sin, iad ] } }
    few => { geoip2_db => city.mmdb, datacenters => [ fra ], map => { AF => [] } }
    near => { geoip2_db => city.mmdb, datacenters => [ iad, fra, sin ]
      auto_dc_coords => { fra => [ 50.1, 8.7 ], iad => [ 38.9, -77 ], sin => [ 1.3, 103.9 ] } }
  }
  resources => {
    www => { map => world, service_types => web, dcmap => { fra => 127.0.0.2, iad => 127.0.0.3, sin => 127.0.0.4 } }
    api => { map => near, service_types => web, dcmap => { fra => 127.0.0.2, iad => 127.0.0.3, sin => 127.0.0.4 } }
    some => { map => few, dcmap => { fra => 192.0.2.7 } }
    cdn => { map => few, dcmap => { fra => cdn.example.net. } }
  }
}`;
/** With one TTL, since gdnsd's otherwise depends on the moment. */
const GDNSD_RECORDS = [
  "simplefo!pair",
  "weighted!drawn",
  "metafo!chain",
  "geoip!www",
  "geoip!api",
  "geoip!some",
]
  .map((source) => `${source.split("!")[1]} 30/30 DYNA ${source}\n`)
  .join("");

test("gdnsd", { skip: findDaemon("gdnsd") === null && "no gdnsd here" }, async (t) => {
  const site = createSite(t, { zones: {} });
  const [port, web] = [await freePort(), await freePort()];
  const backends: Server[] = [2, 3, 4].map((last) =>
    createServer((socket) => socket.destroy()).listen(web, `127.0.0.${last}`),
  );
  t.after(() => backends.map((one) => one.close()));
  await Promise.all(backends.map((one) => once(one, "listening")));
  site.write("gdnsd/geoip/city.mmdb", DATABASE);
  const zone = ZONE.replace(" 7 ", " 20260101000001 ");
  site.write("gdnsd/zones/example.org", `${zone}${GDNSD_RECORDS}cdn 30/30 DYNC geoip!cdn\n`);
  site.write(
    "gdnsd/config",
    `options => { listen => [ 127.0.0.1:${port} ], run_dir => ${site.path("run")}, state_dir => ${site.path("lib")} }
service_types => { web => { plugin => tcp_connect, port => ${web}, interval => 2, timeout => 1, up_thresh => 1, down_thresh => 1 } }
plugins => { ${GDNSD_PLUGINS} }`,
  );
  start(site, "gdnsd", "-c", site.path("gdnsd"), "start");
  const { v4 } = await startImported(site, "gdnsd", site.path("gdnsd/config"));
  const bothGive = async (name: string, address: string): Promise<void> => {
    for (const server of [v4, { ...v4, port }]) {
      await until(`port ${server.port} gives ${address}`, async () => {
        return String(await ask(server, `${name}.example.org.`, "A", "11.0.0.0/24")) === address;
      });
    }
  };
  await assertTested(site, /chain.example.org for EU\/DE while www-fra is down: from www-iad/);
  await bothGive("pair", "127.0.0.2");
  const serials = [v4, { ...v4, port }].map((server) => ask(server, "example.org.", "SOA"));
  for (const serial of await Promise.all(serials)) assert.match(String(serial), / 740264769 /);
  await assertEquivalent(site, v4, port);

  await t.test(
    "they stay equivalent with one backend stopped",
    { skip: skipUnlessLong },
    async () => {
      backends[0]!.close();
      await bothGive("pair", "127.0.0.3");
      await assertEquivalent(site, v4, port);
    },
  );
  await t.test(
    "they stay equivalent with two backends stopped",
    { skip: skipUnlessLong },
    async () => {
      backends[1]!.close();
      await bothGive("chain", "192.0.2.9");
      await assertEquivalent(site, v4, port);
    },
  );
});
