// SPDX-License-Identifier: Apache-2.0
/** The built-in map, geofeeds and measured round trips, on a running server. */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { isLong, skipUnlessLong } from "../../support/long.ts";
import { writeMmdb } from "../../support/steering/mmdb-writer.ts";
import { runVerb } from "../../support/verbs.ts";

const POPS = {
  iad: { latitude: 39, longitude: -77.5, country: "US" },
  sjc: { latitude: 37.4, longitude: -121.9, country: "US" },
  lhr: { latitude: 51.5, longitude: -0.5, country: "GB" },
  bom: { latitude: 19.1, longitude: 72.9, country: "IN" },
};
const IDS = Object.keys(POPS);
/** Universities. */
const [STANFORD, MIT] = ["171.64.0.0/24", "18.9.0.0/24"];

const sections = (more = {}, ids = IDS) => ({
  pops: Object.fromEntries(ids.map((id) => [id, POPS[id]])),
  pools: {
    web: {
      endpoints: Object.fromEntries(ids.map((id, i) => [id, { pop: id, v4: `192.0.2.${i}` }])),
    },
  },
  policies: { web: { pool: "web" } },
  zones: { "example.org": { file: "zone", steer: { www: "web" } } },
  ...more,
});

const named = (rows: readonly string[][], buildEpochSecs = 1_700_000_000) =>
  writeMmdb({
    buildEpochSecs,
    networks: rows.map(([prefix, state1, longitude]) => ({
      prefix,
      data: { country_code: "US", state1, latitude: 38.5, longitude: Number(longitude) },
    })),
  });

test("the built-in map locates clients, and can be overridden and updated", async (t) => {
  const site = createSite(t, sections());
  site.write("zone", zoneText(1));
  const server = await startTestDaemon(site);
  const popOf = async (client: string) =>
    IDS[(await ask(server.v4, "www.example.org.", "A", client))[0]?.split(".")[3]];
  const run = async (...words: string[]) => {
    const { out, err } = await runVerb(site, ...words);
    return out + err;
  };

  await t.test("it is used without a maps section, and resolves states", async () => {
    await until("it steers", async () => (await popOf(STANFORD)) === "sjc");
    assert.equal(await popOf(MIT), "iad");
    const expect = [["iad", "sjc"], ["iad"]].map((from) => ({
      name: "www.example.org",
      client: "NA/US",
      from,
    }));
    site.write("azimuth.tests.yaml", JSON.stringify({ expect }));
    assert.deepEqual((await run("test")).match(/^(ok|FAILED)/gm), ["ok", "FAILED"]);
    assert.match(await run("explain", "www.example.org", "--region", "California"), /NA\/US\/CA/);
  });

  await t.test("a geofeed overrides it, and a truncated geofeed is refused", async () => {
    const lines = [`${MIT},US,US-CA,Palo Alto,`, `${STANFORD},SA,SA-01,Riyadh,`, "44.0.0.0/24,DE"];
    site.write("feed.csv", [...lines, "44.0.1.0/24,Germany", ""].join("\n"));
    site.configure(sections({ maps: { world: { database: "builtin", geofeeds: ["feed.csv"] } } }));
    assert.match(await run("reload"), /MAP_GEOFEED .*line 4/);
    assert.deepEqual([await popOf(MIT), await popOf(STANFORD)], ["sjc", "lhr"]);
    site.replace("feed.csv", lines[0]);
    assert.match(await run("reload"), /MAP_LIST_REFUSED it seems to be truncated/);
    assert.equal(await popOf(STANFORD), "lhr");
  });

  await t.test("what-if judges a planned POP by measured round trips", async () => {
    site.write("old.yaml", JSON.stringify(sections({}, ["iad", "lhr"])));
    site.write("new.yaml", JSON.stringify(sections({}, ["iad", "lhr", "sjc"])));
    const trips = [`${STANFORD},iad,70`, `${STANFORD},sjc,4`, `${MIT},iad,80`, `${MIT},lhr,70`];
    site.write("trips.csv", ["client,pop,ms", ...trips, "85.214.0.1,iad,90"].join("\r\n"));
    const text = await run("what-if", "new.yaml", "-c", "old.yaml", "--round-trips", "trips.csv");
    assert.match(text, /2 networks: 75.0 → 42.0 ms. Longer than to the best POP by: 5.0 → 5.0 ms/);
    assert.match(text, /without a measurement for the POP that they get: 1/);
  });

  await t.test(
    "state codes match a database with state names, and check reports a row without clients",
    async () => {
      site.write(
        "names.mmdb",
        named([
          [STANFORD, "California", "-121"],
          [MIT, "Ohio", "-80"],
        ]),
      );
      const all = sections({
        maps: { world: { city: "names.mmdb", granularity: "subdivision", default: "EU" } },
      });
      all.pools.far = { endpoints: { bom: { pop: "bom", v4: "192.0.2.3" } } };
      all.policies.web = { match: { "NA/US/CA": "far", "NA/US/TX": "far", default: "web" } };
      site.configure(all);
      const warnings = await run("reload");
      assert.equal(await popOf(STANFORD), "bom");
      const found = warnings.match(/STEER_ROW_UNUSED .*/g);
      assert.deepEqual(
        found.map((line) => /NA\/US\/\w+/.exec(line)[0]),
        ["NA/US/TX"],
      );
    },
  );

  await t.test(
    "subdivision codes of other countries match too, or check suggests a fix",
    async () => {
      const states = [
        ["DE", "Bavaria"],
        ["KR", "Gyeonggi-do"],
        ["FR", "Picardy"],
        ["UA", "Kyiv"],
        ["UA", "Kyiv City"],
        ["DE", "Hamburg"],
        ["DE", "Free and Hanseatic City of Hamburg"],
        ["MX", "Mexico City"],
      ];
      const networks = states.map(([country_code, state1], i) => ({
        prefix: `44.0.${i}.0/24`,
        data: { country_code, state1, latitude: 50, longitude: 5 },
      }));
      site.write("other.mmdb", writeMmdb({ networks }));
      const all = sections({ maps: { world: { database: "other.mmdb" } } });
      all.pools.far = { endpoints: { bom: { pop: "bom", v4: "192.0.2.3" } } };
      const rows = [
        "EU/DE/BY",
        "EU/DE/HH",
        "NA/MX/CMX",
        "AS/KR/41",
        "EU/FR/HDF",
        "EU/UA/30",
        "EU/PL/14",
      ];
      all.policies.web = {
        match: { ...Object.fromEntries(rows.map((row) => [row, "far"])), default: "web" },
      };
      site.configure(all);
      const warnings = await run("reload");
      const pops = await Promise.all(networks.map(({ prefix }) => popOf(prefix)));
      assert.deepEqual(pops, ["bom", "bom", "lhr", "lhr", "lhr", "bom", "bom", "bom"]);
      assert.match(warnings, /is in EU\/FR\/HDF; .* write its name: Picardy/);
      assert.match(warnings, /is in EU\/UA\/30; .* write its name: Kyiv, Kyiv City/);
      assert.match(warnings, /is in EU\/PL\/14; .* no states in PL: write EU\/PL/);
    },
  );

  await t.test(
    "a geofeed is downloaded, unless it is invalid or moves too many clients",
    { skip: skipUnlessLong },
    async (t) => {
      let text = `${MIT},US,US-CA`;
      const vendor = createServer((_, response) => response.end(text));
      await new Promise((done) => vendor.listen(0, "127.0.0.1", done));
      t.after(() => vendor.close());
      site.write("cloud.csv", "44.0.0.0/24,DE");
      const cloud = {
        file: "cloud.csv",
        url: `http://127.0.0.1:${vendor.address().port}/`,
        maxMovedPercent: 1,
      };
      const maps = { world: { database: "builtin", geofeeds: ["cloud.csv"] } };
      site.configure(sections({ node: { databases: { cloud } }, maps }));
      await run("reload");
      await until("it is used", async () => (await popOf(MIT)) === "sjc");
      const update = () =>
        until(
          "it is free",
          async () =>
            /not a usable geofeed|would move/.exec(await run("database", "update", "cloud"))?.[0] ??
            false,
        );
      text = "<html>Not found</html>";
      assert.equal(await update(), "not a usable geofeed");
      text = [3, 4, 6, 7, 11, 12].map((first) => `${first}.0.0.0/8,IN`).join("\n");
      assert.equal(await update(), "would move");
      assert.equal(await popOf(MIT), "sjc");
    },
  );

  await t.test("one option fetches a later version", async (t) => {
    const later = named(
      [
        [STANFORD, "Virginia", "-78"],
        ["2001:db8::/32", "Ohio", "-80"],
      ],
      Math.floor(Date.now() / 1000),
    );
    const vendor = createServer(({ url }, response) =>
      response.end(/^\/\d{4}-\d\d$/.test(url) ? gzipSync(later) : ""),
    );
    await new Promise((done) => vendor.listen(0, "127.0.0.1", done));
    t.after(() => vendor.close());
    const url = `http://127.0.0.1:${vendor.address().port}/{month}`;
    site.configure(sections({ node: { databases: { builtin: { url } } } }));
    await run("reload");
    await until("it is compared", async () => /would move/.test(await run("status")));
    assert.equal(await popOf(STANFORD), "sjc");
    assert.match(await run("database", "update", "builtin", "--force"), /in use/);
    await until("it is used", async () => (await popOf(STANFORD)) === "iad");
  });
});

for (const [watch, staysInFiles] of [
  [true, true],
  ...(isLong
    ? [
        [false, true],
        [true, false],
      ]
    : []),
]) {
  test(`a map made by API gets a restored database (watch ${watch}, in the files ${staysInFiles})`, async (t) => {
    const database = named([[STANFORD, "California", "-121"]]);
    const configure = (world: object) => ({
      ...sections({ node: { watch }, maps: { world } }),
      policies: { web: { pool: "web", map: "world" } },
    });
    const site = createSite(t, configure({ city: "states.mmdb", default: "EU" }));
    site.write("zone", zoneText(1));
    site.write("states.mmdb", database);
    const server = await startTestDaemon(site);
    const isNearby = async () =>
      (await ask(server.v4, "www.example.org.", "A", STANFORD))[0] === "192.0.2.1";

    site.replace("states.mmdb", "no database");
    const map = ["late", "city=states.mmdb", "granularity=subdivision", "default=EU"];
    const added = await runVerb(site, "resource", "add", "maps", ...map);
    assert.equal(added.code, 1);
    assert.match(added.err, /states\.mmdb: it has no metadata/);

    const moved = await runVerb(site, "policy", "set", "web", "map=late");
    assert.match(moved.out, /Warning: the policy web uses the map late.*states\.mmdb: it has no/);
    assert.equal(await isNearby(), false);

    if (!staysInFiles) {
      site.configure(configure({ database: "builtin" }));
      await runVerb(site, "reload");
    }
    site.replace("states.mmdb", database);
    if (watch) await until("the database is used", isNearby);
    assert.equal((await runVerb(site, "reload")).code, 0);
    assert.equal(await isNearby(), true);
  });
}
