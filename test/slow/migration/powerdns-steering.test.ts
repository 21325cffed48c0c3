// SPDX-License-Identifier: Apache-2.0
/** A real PowerDNS with the backends bind and geoip and with LUA records, beside its import. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { globSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { createSite, type Site, startTestDaemon, until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { isLong, skipUnlessLong } from "../../support/long.ts";
import { citiesMmdb } from "../../support/migration/powerdns-files.ts";
import { findDaemon, stopDaemon } from "../../support/peers/peers.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const skip =
  globSync("/usr/lib/*/pdns/lib{bind,geoip}backend.so").length < 2 &&
  "needs the Debian packages pdns-backend-bind and pdns-backend-geoip";

const [EU, EU2, US, SPARE] = ["127.0.0.11", "127.0.0.12", "127.0.0.13", "127.0.0.14"] as const;

const luaZone = (port: number) => `@ IN SOA ns1 hostmaster 1 7200 1800 1209600 300
@ NS ns1
ns1 A 192.0.2.53
$ORIGIN dl.lua.test
$INCLUDE mirror.zone
$ORIGIN lua.test
$TTL 60
sets LUA A "ifurlup('http://localhost:${port}/', {{'${EU}', '${EU2}'}, {'${SPARE}'}})"
     TXT "after a script"
every LUA A "ifportup(${port}, {'${EU}', '${US}'}, {selector='all', backupSelector='all'})"
split LUA A "pickwrandom({{80, '192.0.2.1'}, {20, '192.0.2.2'}, {0, '192.0.2.3'}})"
two LUA A "pickrandomsample(2, {'192.0.2.1', '192.0.2.2', '192.0.2.3'})"
view LUA A "view({{{'11.0.0.0/8'}, {'192.0.2.1'}}, {{'11.1.0.0/16', '13.1.0.0/16'}, {'192.0.2.2'}}, {{'0.0.0.0/0', '::/0'}, {'192.0.2.3'}}})"
cdn LUA CNAME ";if country({'DE', 'FR'}) then return 'eu.cdn.example.' end return 'cdn.example.'"
where LUA TXT "'continent ' .. continentCode()"
*.six LUA AAAA ";if region('tx') then return '2001:db8::1' else return '2001:db8::2' end"
`;

const mirrorZone = (port: number) => `@ 30 IN LUA A (";"
  "local eu, us = {'${EU}'}, {'${US}'}" ; the sites
  "local order = {us, eu, {'${SPARE}'}}"
  "if continentCode() == 'eu' or regionCode() == 'ny' then order = {eu, us} end"
  "return ifurlup('http://localhost:${port}/up', order, {backupSelector='all', stringmatch='well'})[1]")
`;

const geoZones = (port: number) => `domains:
  - domain: geo.test
    ttl: 30
    records:
      geo.test:
        - soa: ns1.lua.test hostmaster.geo.test 1 7200 1800 1209600 300
        - ns: ns1.lua.test
        - txt: v=spf1 -all
      de.eu.site.geo.test:
        - a: { content: 192.0.2.1, weight: 75 }
        - a: { content: 192.0.2.2, weight: 25 }
      eu.site.geo.test: &europe
        - a: 192.0.2.3
        - aaaa: { content: "2001:db8::3", ttl: 90 }
      any.site.geo.test:
        - lua: A "ifurlup('http://localhost:${port}/', {{'${US}'}, {'${SPARE}'}})"
      south.site.geo.test: [a: 192.0.2.4]
      office.site.geo.test: *europe
    services:
      geo.test: ["%cn.site.geo.test", any.site.geo.test]
      www.geo.test:
        default: ["%co.%cn.site.geo.test", "%mp.site.geo.test", "%cn.site.geo.test", any.site.geo.test]
        13.1.0.0/16: office.site.geo.test
      out.geo.test: "%cn.cdn.example"
mapping_lookup_formats: ["%cc-%re", "%cc"]
custom_mapping: { us-tx: south, mx: south }
`;

async function startBackends(t: TestContext, port: number): Promise<ReadonlyMap<string, Server>> {
  const servers = new Map<string, Server>();
  for (const address of [EU, EU2, US, SPARE]) {
    const server = createServer((_, response) => response.end("all is well")).listen(port, address);
    await once(server, "listening");
    servers.set(address, server);
    t.after(() => server.close().closeAllConnections());
  }
  return servers;
}

async function startPowerDns(site: Site, webPort: number) {
  const [port, apiPort] = [await freePort(), await freePort()];
  site.write("cities.mmdb", citiesMmdb());
  site.write("zones/lua.zone", luaZone(webPort));
  site.write("zones/mirror.zone", mirrorZone(webPort));
  site.write("geo.yaml", geoZones(webPort));
  site.write(
    "named.conf",
    `options { directory "${site.path("zones")}"; }; zone "lua.test" { type native; file "lua.zone"; };`,
  );
  site.write(
    "pdns.d/geoip.conf",
    `launch+=geoip\ngeoip-zones-file=${site.path("geo.yaml")}\ngeoip-database-files=mmdb:${site.path("cities.mmdb")}\n`,
  );
  const settings = [
    `launch=bind bind-config=${site.path("named.conf")} include-dir=${site.path("pdns.d")}`,
    `local-address=127.0.0.1 local-port=${port} socket-dir=${site.folder} security-poll-suffix=`,
    "enable-lua-records edns-subnet-processing=yes lua-health-checks-interval=1 disable-syslog=yes",
    `cache-ttl=0 api=yes api-key=key webserver-address=127.0.0.1 webserver-port=${apiPort}`,
  ];
  site.write("pdns.conf", `${settings.join(" ").replaceAll(" ", "\n")}\n`);
  // Without an environment its checks use no proxy.
  const options = { stdio: "ignore", env: {} } as const;
  const child = spawn(findDaemon("pdns_server")!, [`--config-dir=${site.folder}`], options);
  site.atEnd(() => stopDaemon(child));
  return { port, url: `http://127.0.0.1:${apiPort}` };
}

test("PowerDNS and its import are equivalent, whatever fails", { skip }, async (t) => {
  const site = createSite(t, {});
  const webPort = await freePort();
  const backends = await startBackends(t, webPort);
  const { port, url } = await startPowerDns(site, webPort);
  const done = await runVerb(site, "import", "powerdns", "pdns.conf", "--accept-differences");
  assert.equal(done.code, 0, done.err);
  assert.match(done.err, / 0 lost\. Names in them: 5 approximated, 0 lost/);
  assert.equal(done.err.match(/its probe follows redirects only/g)!.length, 5);
  const { node: _, ...sections } = parse(done.out);
  site.configure(sections);
  const { v4 } = await startTestDaemon(site);
  const servers = [{ ...v4, port }, v4];

  /** PowerDNS begins a check at the first query that needs it. */
  const settled = async (isUp: (address: string) => boolean): Promise<void> => {
    const first = (...tiers: string[][]) => tiers.find((tier) => tier.some(isUp))?.filter(isUp);
    const wanted = [
      ["dl.lua.test", "11.0.0.0/24", first([EU], [US]) ?? [EU]],
      ["dl.lua.test", "13.0.0.0/24", first([US], [EU], [SPARE]) ?? [US]],
      ["sets.lua.test", "11.0.0.0/24", first([EU, EU2], [SPARE]) ?? [EU, EU2, SPARE]],
      ["every.lua.test", "11.0.0.0/24", first([EU, US]) ?? [EU, US]],
      ["geo.test", "13.0.0.0/24", first([US], [SPARE]) ?? [US, SPARE]],
    ] as const;
    for (const server of servers) {
      for (const [name, subnet, addresses] of wanted) {
        await until(`port ${server.port} answers ${name} with ${addresses}`, async () => {
          const seen = new Set<string>();
          for (let i = 0; i < 50; i += 1) {
            for (const one of await ask(server, name, "A", subnet)) seen.add(one);
          }
          return String([...seen].sort()) === String(addresses);
        });
      }
    }
  };
  const compare = async (...options: string[]): Promise<void> => {
    await settled((address) => backends.get(address)!.listening);
    const addresses = servers.map((one) => `127.0.0.1:${one.port}`);
    const { code, out, err } = await runVerb(
      site,
      "compare",
      ...addresses,
      "--rate=20000",
      ...options,
    );
    assert.equal(code, 0, out + err);
  };

  await t.test("a script and a geoip service are equivalent", () => {
    site.write("queries", "dl.lua.test A\nwww.geo.test A\n");
    return compare("--queries", "queries");
  });
  await t.test("they are equivalent with all backends up", { skip: skipUnlessLong }, () =>
    compare(),
  );
  await t.test(
    "an import from the PowerDNS API gives the same steering, although it has no keys",
    async () => {
      site.write("key", "key\n");
      const byApi = await runVerb(site, "import", "powerdns", url, "--key-file=key", "--zones=api");
      assert.match(
        byApi.err,
        /no TSIG keys are imported.* 0 lost\. Names in them: 5 approximated, 0 lost/s,
      );
      const steered = (zones: Record<string, { steer: object }>) =>
        Object.values(zones).flatMap(({ steer }) => Object.keys(steer));
      assert.deepEqual(steered(parse(byApi.out).zones).sort(), steered(sections.zones).sort());
    },
  );
  await t.test("an import into a server reports its scripts and geoip zones as lost", async (t) => {
    const empty = createSite(t, { zones: {} });
    await startTestDaemon(empty);
    const into = ["--key-file", site.path("key"), "--into", empty.configFile];
    const { code, err } = await runVerb(empty, "import", "powerdns", url, ...into);
    const lost = err.split("\n\n").find((part) => part.startsWith("Lost")) ?? "";
    assert.equal(code, 1);
    assert.match(lost, /a record of split\.lua\.test\. LUA is left out/);
    assert.match(
      lost,
      /zone geo\.test: it is not copied: the API of PowerDNS returns none of its records/,
    );
  });
  for (const stopped of isLong
    ? [
        [EU, US],
        [EU2, SPARE],
      ]
    : []) {
    for (const address of stopped) backends.get(address)!.close().closeAllConnections();
    await t.test(`they stay equivalent with ${stopped.join(" and ")} stopped too`, () => compare());
  }
});
