// SPDX-License-Identifier: Apache-2.0
/** Imports of pdns.conf. test/slow/migration/powerdns-steering.test.ts compares one with a real PowerDNS. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { loadSqlite } from "../../../../../src/base/system/sqlite.ts";
import { createSite } from "../../../../support/daemon.ts";
import { citiesMmdb } from "../../../../support/migration/powerdns-files.ts";
import { writeMmdb } from "../../../../support/steering/mmdb-writer.ts";
import { runVerb } from "../../../../support/verbs.ts";

const HEAD = "$TTL 60\n@ SOA ns.example. ops.example. 1 7200 1800 604800 60\n@ NS ns.example.\n";
const CONF = `launch=bind, \\\r\n geoip # both\r\nbind-config=named.conf\r\nenable-lua-records\r
geoip-database-files=asn.mmdb, mmdb:cities.mmdb;mode=mmap\r\nedns-subnet-processing=yes\r\n`;

function siteOf(t: TestContext, files: Readonly<Record<string, string>>) {
  const site = createSite(t, {});
  site.write("cities.mmdb", citiesMmdb());
  const data = { autonomous_system_number: 64_500 };
  site.write("asn.mmdb", writeMmdb({ networks: [{ prefix: "11.0.0.0/8", data }] }));
  const usual = {
    "pdns.conf": CONF,
    "named.conf": 'zone "a.test" { type native; file "a"; };',
    a: HEAD,
  };
  for (const [name, text] of Object.entries({ ...usual, ...files })) site.write(name, text);
  const run = async (from = "powerdns", file = "pdns.conf") => {
    const { code, out, err } = await runVerb(site, "import", from, file);
    assert.doesNotMatch(err, /refuses it/);
    const made = parse(out);
    const textOf = (zone: string) => readFileSync(site.path(made.zones[zone].file), "utf8");
    /** The endpoints of each tier, by row. */
    const rowsOf = (id: string) => {
      const { match, pool, pools } = made.policies[id];
      const rows = Object.entries<string | string[]>(match ?? { default: pools ?? pool });
      const namesOf = (one: string): string =>
        one.startsWith("policy:")
          ? rowsOf(one.slice(7))["default"]!
          : Object.keys(made.pools[one].endpoints ?? {}).join(" ");
      return Object.fromEntries(
        rows.map(([at, row]) => [at, [row].flat().map(namesOf).join(" > ")]),
      );
    };
    return { code, err, made, textOf, rowsOf };
  };
  return { site, run };
}

const zoneOf = (scripts: Readonly<Record<string, string>>) => ({
  a:
    HEAD +
    Object.entries(scripts)
      .map(([name, code]) => `${name} LUA A "${code}"\n`)
      .join(""),
});

test("E1: tiers are derived from the behaviour of a script, and a standby is in the last tier", async (t) => {
  const scripts = {
    first: "ifportup(80, {'192.0.2.1', '192.0.2.2'}, {selector='all', backupSelector='all'})[1]",
    chain: `;include('sites') local up = ifportup(80, main, {backupSelector='empty'})" "if #up > 0 then return up end return '192.0.2.9'`,
    near: "pickclosest(ifportup(80, {'11.0.0.1', '13.0.0.1'}, {selector='all', backupSelector='all'}))",
    outside: "ifurlextup({{['192.0.2.1']='http://198.51.100.1:81/x'}}, {backupSelector='empty'})",
    isp: ";if asnum(64500) then return '192.0.2.1' elseif netmask({'10.0.0.1/8'}) then return '192.0.2.2' end return {}",
    odd: ";local up = ifportup(80, {'192.0.2.1', '192.0.2.2', '192.0.2.3'}, {selector='all'}) return #up == 2 and up[1] or up",
    fixed: "address(3 + 4)",
  };
  const a = `${zoneOf(scripts).a}sites LUA LUA "main = {'192.0.2.1', '192.0.2.2'}"\nfixed A 192.0.2.8\n`;
  const { code, err, made, rowsOf, textOf } = await siteOf(t, {
    a,
    "pdns.conf": `${CONF}lua-global-include-dir=lua`,
    "lua/a.lua": "function address(n) return '192.0.2.' .. n end",
  }).run();
  assert.equal(code, 1, err);
  assert.match(err, /outside\.a\.test: its probe follows redirects only to the same host/);
  assert.deepEqual(rowsOf("first"), { default: "192.0.2.1 > 192.0.2.2" });
  assert.deepEqual(rowsOf("chain"), { default: "192.0.2.1 192.0.2.2 > 192.0.2.9" });
  assert.deepEqual(rowsOf("isp"), {
    default: "",
    "asn/as64500": "192.0.2.1",
    "net/10.0.0.0-8": "192.0.2.2",
  });
  assert.deepEqual(made.pops.de, { latitude: 52.5, longitude: 13.4 });
  assert.equal(made.policies.outside.allDown, "none");
  assert.equal(made.pools.outside.endpoints["192.0.2.1"].probeAddress, "198.51.100.1");
  assert.match(
    textOf("a.test"),
    /^fixed.a.test. 60 IN A 192.0.2.7\nfixed.a.test. 60 IN A 192.0.2.8$/m,
  );
  assert.match(
    err,
    /odd.a.test: its answers differ from those of PowerDNS while 192.0.2.1 is down/,
  );
  assert.match(
    err,
    /sites.a.test: it has only LUA code that other records include, so it gets NXDOMAIN/,
  );
  assert.match(err, /Names in them: 4 approximated, 0 lost/);
});

test("a name that combines networks with places or AS numbers is not called exact", async (t) => {
  const when = (condition: string) =>
    `;if ${condition} then return '192.0.2.1' end return '192.0.2.2'`;
  const scripts = {
    place: when("netmask({'::/0'}) and country('NO')"),
    isp: when("netmask({'::/0'}) and asnum(64500)"),
    net: when("asnum(64500) or netmask({'12.0.0.0/8'})"),
    exact: when("netmask({'0.0.0.0/0', '::/0'}) and country('NO')"),
  };
  const { err } = await siteOf(t, zoneOf(scripts)).run();
  assert.match(err, /place.a.test: clients with IPv6 get the answers for those with IPv4/);
  assert.match(err, /isp.a.test: clients with IPv6 get the answers for those with IPv4/);
  assert.match(
    err,
    /net.a.test: all clients in 12.0.0.0.8 are treated as being in the AS of its first/,
  );
  assert.match(err, /Names in them: 3 approximated, 0 lost/);
});

test("S1 to S3, N1: a name whose script cannot be evaluated is reported as lost, with the reason", async (t) => {
  const cases = [
    ["io.open('x')", /it uses io/],
    ["os.time()", /it uses os/],
    ["bestwho:toString()", /it uses bestwho/],
    ["createForward()", /it uses createForward/],
    ["'192.0.2.' .. math.random(9)", /random/],
    [";for i = 1, 1e7 do end", /more than 200000 steps/],
    [";local s = 'x' for i = 1, 26 do s = s .. s end", /not enough memory/],
    ["('a'):rep(40):match(('a*'):rep(7) .. 'b')", /more than 200000 steps/],
    [";local t = {} t[1] = t return t", /nested too deeply/],
    [";string.upper = nil left = 1 return nil", /neither a string nor a list/],
    ["string.upper('x') .. left", /it uses left/],
    ["pickrandom(", /line:1:/],
    ["pickrandom(1)", /pickrandom has wrong arguments/],
    ["'no address'", /./],
    [
      "{pickrandom({'192.0.2.1', '192.0.2.2'}), pickrandom({'192.0.2.3', '192.0.2.4'})}",
      /more than once/,
    ],
    ["ifurlup('http://me:secret@example.org/', {'192.0.2.1'})", /has a password/],
  ] as const;
  const scripts = Object.fromEntries(cases.map(([code], i) => [`n${i}`, code]));
  const { code, err, textOf } = await siteOf(t, zoneOf({ ...scripts, good: "'192.0.2.1'" })).run();
  for (const [i, [, reason]] of cases.entries()) {
    assert.match(
      new RegExp(`a:${i + 4}: n${i}.a.test: A is left out: (.*)`).exec(err)?.[1] ?? "",
      reason,
    );
  }
  assert.deepEqual([code, err.includes("secret")], [1, false]);
  assert.match(textOf("a.test"), /^; n0 LUA A .*^good.a.test. 60 IN A 192.0.2.1$/ms);
});

test("a service that is a CNAME for some clients gets the records of its target", async (t) => {
  const yaml = `domains:
- domain: g.test
  ttl: 30
  records:
    g.test: [soa: ns.example ops.example 1 7200 1800 604800 60, ns: ns.example]
    no.s.g.test: [a: 192.0.2.1]
    "*.s.g.test": [a: 192.0.2.2]
    ip.g.test: [a: "%ip4"]
  services:
    www.g.test: "%cc.s.g.test"
    cdn.g.test: ["%cc.s.g.test", cdn.example]
`;
  const files = {
    "pdns.conf": `${CONF}geoip-zones-file=g.yaml\ngeoip-dnssec-keydir=keys\n`,
    "g.yaml": yaml,
  };
  const { code, err, rowsOf } = await siteOf(t, { ...files, "keys/g.test.257.1.1.key": "" }).run();
  assert.deepEqual(rowsOf("www"), { default: "192.0.2.2", "EU/NO": "192.0.2.1" });
  assert.deepEqual(rowsOf("cdn"), { default: "cdn.example", "EU/NO": "192.0.2.1" });
  assert.match(err, /ip.g.test: .* it uses %ip4.*dnssec import g.test \S+g.test.257.1.1.key/s);
  assert.deepEqual([code, /Names in them: (.*)/.exec(err)![1]], [1, "2 approximated, 1 lost."]);
});

test("zone files are read as PowerDNS reads them, also by import bind", async (t) => {
  const a = `${HEAD}$ORIGIN dl.a.test\n@ A 192.0.2.1 ; mirror\n$INCLUDE sub/b\nwww A 192.0.2.2\n`;
  const { site, run } = siteOf(t, { a, "sub/b": "$ORIGIN a.test\n" });
  for (const { code, textOf } of [await run(), await run("bind", "named.conf")]) {
    assert.equal(code, 0);
    assert.match(
      textOf("a.test"),
      /\$ORIGIN dl.a.test.\n@ A 192.0.2.1 ; mirror\n\$ORIGIN a.test.\nwww/,
    );
  }
  site.write("a", `${HEAD}x LUA A "'192.0.2.1'"\n  TXT kept\ny TXT two words\n`);
  const { code, err, textOf } = await run("bind", "named.conf");
  assert.deepEqual([code, /Lost.*\n.*x.a.test: LUA is left out/.test(err)], [1, true]);
  assert.match(textOf("a.test"), /^x.a.test. +TXT kept\ny.a.test. 60 IN TXT "two words"$/m);
  site.write("a", HEAD);
  assert.equal((await run()).made.zones["a.test"].file, "a");
});

test("secondaries, signed zones and keys come from named.conf and its database", async (t) => {
  const { site, run } = siteOf(t, {
    "pdns.conf": `${CONF}bind-dnssec-db=keys.db\nlaunch+=gmysql\ngmysql-password=secret\n`,
    "named.conf":
      'zone "a.test" { file "a"; }; zone "b.test" { type slave; masters { 192.0.2.1:54; }; };',
  });
  const database = new (loadSqlite().DatabaseSync)(site.path("keys.db"));
  database.exec(`CREATE TABLE cryptokeys (domain, active); INSERT INTO cryptokeys VALUES ('a.test', 1);
    CREATE TABLE domainmetadata (domain, kind, content); CREATE TABLE tsigkeys (name, algorithm, secret);
    INSERT INTO domainmetadata VALUES ('b.test', 'AXFR-MASTER-TSIG', 'k');
    INSERT INTO tsigkeys VALUES ('k', 'hmac-sha256', '${Buffer.alloc(32).toString("base64")}')`);
  database.close();
  const { code, err, made } = await run();
  assert.equal(made.zones["a.test"].dnssec, "from-powerdns");
  assert.deepEqual(Object.values(made.remotes), [{ addresses: ["192.0.2.1:54"], key: "k" }]);
  assert.match(err, /Lost.*\n.*backend gmysql are left out/);
  assert.deepEqual([code, err.includes("secret")], [1, false]);
});

test("a truncated file, or one of another kind, gives no configuration", async (t) => {
  const geo = "launch=geoip\ngeoip-zones-file=g.yaml\n";
  for (const [files, reason] of [
    [{ "pdns.conf": "" }, /launches no backend/],
    [{ "pdns.conf": "options { };" }, /pdns.conf:1: this is not a setting/],
    [{ "pdns.conf": "launch=gpgsql" }, /from the URL of its API/],
    [{ "pdns.conf": geo, "g.yaml": "domains:\n- domain: [a" }, /g.yaml:2: /],
    [{ "pdns.conf": geo, "g.yaml": "domains:\n- domain: a" }, /domains.0.ttl is missing/],
  ] as const) {
    const { code, err, made } = await siteOf(t, files).run();
    assert.deepEqual([code, made], [1, null]);
    assert.match(err, reason);
  }
});

test("targets of a service at the apex may repeat its SOA and NS records", async (t) => {
  const head = "{ soa: ns.example. ops.example. 1 7200 1800 604800 60 }, { ns: ns.example. }";
  const { code, err, made, textOf } = await siteOf(t, {
    "pdns.conf": `${CONF}geoip-zones-file=g.yaml\n`,
    "g.yaml": `domains:
- domain: geo.test
  ttl: 60
  records:
    geo.test: [${head}]
    eu.geo.test: [${head}, { a: 192.0.2.1 }]
    rest.geo.test: [{ a: 192.0.2.2 }]
  services:
    geo.test: ["%cn.geo.test", rest.geo.test]
`,
  }).run();
  assert.equal(code, 1, err);
  assert.match(err, /eu.geo.test. SOA .* is left out.*Zones: 1 exact, 1 not exact, 0 lost/s);
  const text = textOf("geo.test");
  assert.deepEqual(text.match(/^\S+ \d+ IN \w+/gm)!.sort(), [
    "eu.geo.test. 60 IN A",
    "geo.test. 60 IN NS",
    "geo.test. 60 IN SOA",
    "rest.geo.test. 60 IN A",
  ]);
  assert.deepEqual(Object.keys(made.zones["geo.test"].steer), ["@"]);
});
