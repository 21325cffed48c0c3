// SPDX-License-Identifier: Apache-2.0
/** Views as policies. test/slow/migration/import-geo-views.test.ts compares their answers with a real BIND. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { createSite } from "../../../../support/daemon.ts";
import { rdataOf } from "../../../../support/daemon-client.ts";
import { longTest } from "../../../../support/long.ts";
import {
  createAsker,
  writeDatabase,
  writeView,
  ZONE_HEAD,
} from "../../../../support/migration/bind-views.ts";
import { runVerb } from "../../../../support/verbs.ts";

const [GERMANY, FRANCE, TEXAS, UNKNOWN] = ["11.0.0.1", "11.2.0.1", "12.0.0.1", "16.0.0.1"];
const EUROPE = "geoip continent EU;";

function createBind(t: TestContext) {
  const site = createSite(t, {});
  writeDatabase(site);
  const run = async (statements: string, ...words: string[]) => {
    const options = `options { geoip-directory "."; allow-transfer { none; }; notify no; };\n`;
    site.write("named.conf", options + statements);
    const { code, out, err } = await runVerb(site, "import", "bind", "named.conf", ...words);
    assert.doesNotMatch(err, /refuses it/);
    site.write("azimuth.yaml", out);
    let asker: ReturnType<typeof createAsker> | undefined;
    const ask = (source: string, label = "www", type = "A", subnet?: string) => {
      asker ??= createAsker(site.path("azimuth.yaml"));
      return String(rdataOf(asker(source, `${label}.example.org.`, type, subnet).answers));
    };
    return { code, out, err, made: parse(out), ask };
  };
  const view = (name: string, clients: string, records: string, more = "") =>
    writeView(site, name, clients, records, more);
  return { site, run, view, world: view("world", "any;", "www A 192.0.2.1\nplain TXT same") };
}

test("by-resolver: a name that differs is steered by the source address alone", async (t) => {
  const { site, run, view, world } = createBind(t);
  const views =
    view("eu", `!geoip country FR; ${EUROPE}`, "www A 192.0.2.2\nplain TXT same") + world;
  site.write("eu.zone", readFileSync(site.path("eu.zone"), "utf8").replace("mail 1 ", "mail 7 "));

  const { code, err, made, ask } = await run(views, "--strict");
  assert.equal(code, 0, err);
  assert.match(err, /Zones: 1 exact, 0 not exact, 0 lost/);
  assert.deepEqual(made.zones["example.org"].steer, { www: { types: "A", policy: "www" } });
  assert.deepEqual(
    [GERMANY, FRANCE, TEXAS, UNKNOWN].map((source) => ask(source).at(-1)),
    ["2", "1", "1", "1"],
  );
  assert.equal(ask(TEXAS, "www", "A", "11.0.0.0/24"), "192.0.2.1");
  const tested = await runVerb(site, "test", "azimuth.yaml");
  assert.equal(tested.code, 0, tested.out + tested.err);

  const alone = await run(views, "--view", "world", "--strict");
  assert.deepEqual(
    [alone.code, alone.made.policies, alone.ask(GERMANY)],
    [0, undefined, "192.0.2.1"],
  );
  assert.deepEqual((await run(views, "--view", "eu")).made.node.listen, ["127.0.0.1:5401"]);
});

test("private-stays-shut: nothing of a guarded view is in the result", async (t) => {
  const { site, run, view, world } = createBind(t);
  const secret = "www A 192.0.2.66\nsecret A 192.0.2.66";
  const inside = (clients: string, more = "") => view("inside", clients, secret, more) + world;
  const outside = (clients: string) =>
    view("outside", clients, "www A 192.0.2.1") + view("inside", "any;", secret);

  for (const views of [
    () => inside("10/8;"),
    () => inside(`fd00::/8; ${EUROPE}`),
    () => inside(`localnets; ${EUROPE}`),
    () => inside("key k;"),
    () => inside(`!{ !key k; any; }; ${EUROPE}`),
    () => inside(`!{ !11.0.0.0/24; any; }; ${EUROPE}`),
    () => inside("11.0.0.0/24; 198.51.100.0/24; 19/12;"),
    () => inside("19/8;"),
    () => inside("2a00:100::/29;"),
    () => inside("geoip asnum 64500;"),
    () => inside(EUROPE, "match-destinations { 192.0.2.53; };"),
    () => inside(EUROPE, "match-recursive-only yes;"),
    () => inside(EUROPE, "allow-query { 11.0.0.0/24; };"),
    () => outside("!10/8; any;"),
    () => outside("!10/8; 0.0.0.0/0;"),
    () => outside("!localnets; 0.0.0.0/0;"),
    () => outside("!key k; !localnets; !11.0.0.0/24; any;"),
  ]) {
    const text = views();
    const { code, out, err, ask } = await run(text);
    assert.equal(code, 1, text);
    assert.match(err, /zone example.org of the view inside is left out/, text);
    assert.doesNotMatch(out, /192\.0\.2\.66|secret|inside/, text);
    assert.deepEqual([ask(GERMANY), ask("10.0.0.1")], ["192.0.2.1", "192.0.2.1"], text);
    assert.equal(existsSync(site.path("azimuth-zones")), false, text);
  }

  const named = await run(outside("!10/8; any;"), "--view", "inside");
  assert.deepEqual(named.made.node.listen, ["127.0.0.1:5402"]);
  // Without a view for all others, the zone is only for these places.
  assert.deepEqual((await run(view("eu", EUROPE, secret))).made.zones, {});
});

test("a view that follows one for a public destination address is not exposed", async (t) => {
  const { run, view } = createBind(t);
  for (const clients of ["any;", "!key k; any;"]) {
    const { code, made } = await run(
      view("outside", "any;", "www A 192.0.2.1", "match-destinations { 11.0.0.53; };") +
        view("inside", clients, "secret A 192.0.2.66"),
    );
    assert.deepEqual([code, made.zones], [1, {}], clients);
  }
});

test("the journal of a geographic view is named", async (t) => {
  const { site, run, view, world } = createBind(t);
  site.write("eu.zone.jnl", "");
  const { err } = await run(view("eu", EUROPE, "www A 192.0.2.2") + world);
  assert.match(err, /view eu: its file may lack updates/);
  assert.doesNotMatch(err, /Zones: 1 exact/);
});

test("lists of public networks count as geography, also beside a private view and a key", async (t) => {
  const { run, view, world } = createBind(t);
  const scattered = Array.from({ length: 64 }, (_, i) => `21.${2 * i}/16;`).join(" ");
  const { err, made, ask } = await run(
    `acl small { ${scattered} };` +
      view("inside", "10/8; 14.0.0.0/24;", "www A 192.0.2.66") +
      view("large", "key k; !14.1/16; 14/7;", "www A 192.0.2.2") +
      view("small", "small; 14.1.1/24;", "www A 192.0.2.3") +
      world,
  );
  assert.deepEqual(
    ["14.0.0.1", "15.0.0.1", "14.1.0.1", "14.1.1.1", "21.2.0.1", "21.1.0.1", "10.0.0.1"].map(
      (source) => ask(source).at(-1),
    ),
    ["2", "2", "1", "3", "3", "1", "1"],
  );
  assert.equal(made.maps.views.database, undefined);
  assert.match(err, /view large: key k in match-clients is not mapped/);
  assert.match(err, /view inside is not mapped: .*private or local networks/);
});

test("differences that a policy cannot express are reported", async (t) => {
  const { site, run, view } = createBind(t);
  site.write("extra.zone", ZONE_HEAD);
  const { code, err, ask } = await run(
    view(
      "eu",
      `${EUROPE} geoip postal 10115;`,
      `only A 192.0.2.2\nmixed CNAME edge\nedge A 192.0.2.4\nrented CNAME cdn.example.net.
sub NS eu.example.net.\nx.wild TXT own\n*.wild A 192.0.2.7\n@ NS eu.example.net.`,
      `zone extra.example { type primary; file "extra.zone"; }; allow-transfer { 192.0.2.9; };
       zone copy.example { type secondary; primaries { 192.0.2.8; }; };`,
    ) +
      view(
        "world",
        "any;",
        "mixed A 192.0.2.3\nedge A 192.0.2.5\nrented A 192.0.2.6\nsub NS example.net.\n*.wild A 192.0.2.7",
        `zone copy.example { type secondary; primaries { 192.0.2.9; }; };
         zone more.example { type primary; file "extra.zone"; };`,
      ),
  );
  assert.equal(code, 1);
  for (const pattern of [
    /only.example.org: the clients of the view world got NXDOMAIN/,
    /mixed.example.org: a name cannot be a CNAME for some clients only/,
    /sub.example.org: it differs at or below a delegation/,
    / example.org: NS differs, but cannot be steered/,
    /x.wild.example.org: the wildcard of the view world no longer answers/,
    /zone extra.example of the view eu is left out/,
    /zone copy.example of the view eu is left out: its records may differ/,
    /zone more.example: the clients of the view eu now get it from the view world/,
    /view eu: its own allow-transfer is not mapped/,
    /view eu: geoip postal 10115 in match-clients is not mapped/,
    /Zones: 0 exact, 3 not exact, 2 lost/,
  ]) {
    assert.match(err, pattern);
  }
  const askBoth = (label: string) => [ask(GERMANY, label), ask(TEXAS, label)];
  assert.deepEqual(askBoth("only"), ["192.0.2.2", ""]);
  assert.deepEqual(askBoth("mixed"), ["192.0.2.4", "192.0.2.3"]);
  assert.deepEqual(askBoth("x.wild"), ["", "192.0.2.7"]);
});

test("shared zones stay as they are, and $INCLUDE is read as BIND reads it", async (t) => {
  const { site, run } = createBind(t);
  site.write("common", ZONE_HEAD);
  for (const [name, last] of [
    ["eu", 2],
    ["world", 1],
  ])
    site.write(`${name}/db`, `$INCLUDE common\nwww A 192.0.2.${last}\n`);
  const zones = (name: string) => `zone example.org { type primary; file "${name}/db"; };
    zone same.example { type primary; file "common"; };
    zone copy.example { type secondary; file "${name}.copy"; primaries { 192.0.2.9; }; };`;

  const { code, err, made, ask } = await run(
    `view eu { match-clients { ${EUROPE} }; ${zones("eu")} zone one.example { type primary; file "common"; }; };
     view world { ${zones("world")} zone one.example { in-view eu; }; };`,
    "--strict",
  );
  assert.equal(code, 0, err);
  assert.match(err, /Zones: 4 exact/);
  assert.equal(made.zones["same.example"].file, "common");
  assert.equal(ask(GERMANY), "192.0.2.2");
});

test("a pre-signed zone waits for its keys if its views differ in more than signatures", async (t) => {
  const { site, run, view } = createBind(t);
  const sign = (tag: number) =>
    `@ RRSIG SOA 13 2 60 20400101000000 20200101000000 ${tag} example.org. AAAA`;
  const convert = (last: number) =>
    run(
      view("eu", EUROPE, `${sign(1)}\nwww A 192.0.2.${last}`) +
        view("world", "any;", `${sign(2)}\nwww A 192.0.2.1`),
    );

  assert.equal((await convert(1)).made.zones["example.org"].dnssec, undefined);
  const { err, made } = await convert(2);
  assert.match(err, /azimuth dnssec import example.org KEYS.*1 waiting for keys/s);
  assert.doesNotMatch(readFileSync(site.path(made.zones["example.org"].file), "utf8"), /RRSIG/);
});

longTest(
  "without the database of BIND, the bundled one serves and the names are approximated",
  async (t) => {
    const { run, view, world } = createBind(t);
    const views = view("de", "geoip country DE;", "www A 192.0.2.2\nplain TXT same") + world;
    const { err, made, ask } = await run(`options { geoip-directory "none"; };${views}`);
    assert.deepEqual(made.maps.views, { database: "builtin" });
    assert.match(err, /has no GeoIP2 database that BIND would use.*0 exact, 1 not exact/s);
    assert.deepEqual([ask("85.214.0.1"), ask("8.8.4.4")], ["192.0.2.2", "192.0.2.1"]);
  },
);

test("a list that allows every client restricts nothing, however it is written", async (t) => {
  const { site, run } = createBind(t);
  site.write("db", ZONE_HEAD);
  const countPublicZones = async (list: string) => {
    const { made } = await run(
      `zone example.org { type primary; file "db"; allow-query { ${list} }; };`,
    );
    return Object.values(made.zones).filter(({ allowQuery }) => allowQuery === undefined).length;
  };
  for (const list of ["0.0.0.0/0; ::0/0;", "0/1; 128/1; 0::/0;", "any; !10/8;"])
    assert.equal(await countPublicZones(list), 1, list);
  for (const list of ["0/1; 0/1; ::/0;", "0.0.0.0/0;", "!10/8; any;"])
    assert.equal(await countPublicZones(list), 0, list);
});
