// SPDX-License-Identifier: Apache-2.0
/** Geofeeds and databases are the same on all servers of a cluster. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber } from "../../support/cluster/follow.ts";
import { changeFiles, createCluster, isWhole } from "../../support/cluster.ts";
import { countryMmdb, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { isLong, longTest } from "../../support/long.ts";
import { LAUNCHER } from "../../support/program.ts";
import { writeMmdb } from "../../support/steering/mmdb-writer.ts";

const CLIENT = "44.0.0.0/24";
const POPS = { DE: [50.1, 8.7], US: [39, -77.5], JP: [35.7, 139.7], BR: [-23.5, -46.6] };
const COUNTRIES = Object.keys(POPS);
const VOTERS = ["one", "two", "three"];

/** It has several pieces. */
const feedOf = (country: string) => `${"# of a cloud\n".repeat(50_000)}${CLIENT},${country}\n`;
const databaseOf = (country: string) =>
  writeMmdb({ networks: [{ prefix: CLIENT, data: { country_code: country } }] });

function sections(map: object): string {
  const byPop = (value: (id: string, i: number) => object) =>
    Object.fromEntries(COUNTRIES.map((id, i) => [id.toLowerCase(), value(id, i)]));
  return JSON.stringify({
    pops: byPop((id) => ({ latitude: POPS[id][0], longitude: POPS[id][1] })),
    maps: { world: { ...map, default: "EU" } },
    pools: {
      web: { endpoints: byPop((id, i) => ({ pop: id.toLowerCase(), v4: `192.0.2.${i}` })) },
    },
    policies: { web: { pool: "web" } },
    zones: { "example.org": { file: "zone", steer: { www: "web" } } },
  });
}

/** It refuses all but the next `allowed` requests. */
async function startVendor(t: TestContext, content: string | Uint8Array) {
  const vendor = { content, allowed: 0, url: "" };
  const server = createServer((_, response) => {
    if (vendor.allowed === 0) return response.writeHead(503).end();
    vendor.allowed -= 1;
    return response.end(vendor.content);
  });
  await new Promise((done) => server.listen(0, "127.0.0.1", done));
  t.after(() => server.close());
  vendor.url = `http://127.0.0.1:${server.address().port}/`;
  return vendor;
}

/** Creates a cluster with a geo database, and helpers that update it and check the answers. */
async function setUp(
  t: TestContext,
  { names = VOTERS, others = [] as string[], etcd = undefined as string | undefined },
  entry: (name: string) => object,
) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-databases-"));
  const more = (name: string) => [
    `databases: ${JSON.stringify({ geo: { maxMovedPercent: 100, ...entry(name) } })}`,
  ];
  const cluster = await createCluster({ folder, names, etcd, more }, others);
  t.after(cluster.endAll);
  const run = (name: string, ...words: string[]) =>
    new Promise<string>((resolve) => {
      const line = [LAUNCHER, ...words, "--config", cluster.config(name)];
      execFile(process.execPath, line, (error, out, err) =>
        resolve(`${error?.code ?? 0} ${out}${err}`),
      );
    });
  const countryOn = async (name: string) => {
    const server = { host: "127.0.0.1", port: cluster.port(name) };
    const answer = await ask(server, "www.example.org.", "A", CLIENT).catch(() => []);
    return COUNTRIES[answer[0]?.split(".")[3]];
  };
  return {
    cluster,
    run,
    countryOn,
    path: (name: string, file: string) => join(cluster.folder(name), file),
    async apply(map: object) {
      await cluster.until(names[0], etcd ? ({ trouble }) => trouble === "" : isWhole);
      await changeFiles(cluster, names[0], 0, { "azimuth.yaml": sections(map), zone: zoneText(1) });
    },
    async serve(country: string, servers: readonly string[]) {
      for (const name of servers)
        await until(
          `${name} answers for ${country}`,
          async () => (await countryOn(name)) === country,
        );
    },
    async put(name: string, content: string | Uint8Array) {
      writeFileSync(join(folder, "new"), content);
      assert.match(
        await run(name, "database", "put", "geo", "--force", join(folder, "new")),
        /^0 /,
      );
    },
    warns: (name: string, pattern: RegExp) =>
      until(`${name} warns`, async () => pattern.test(await run(name, "status"))),
  };
}

test("a geofeed is the same on voters, relays and followers", async (t) => {
  const vendor = await startVendor(t, feedOf("US"));
  const world = await setUp(t, { others: ["relay", "edge"] }, () => ({
    file: "cloud.csv",
    url: vendor.url,
  }));
  const { cluster, run, serve, put, path } = world;
  const all = [...VOTERS, "relay", "edge"];
  makeSubscriber(cluster, "relay", { follow: VOTERS, isRelay: true });
  makeSubscriber(cluster, "edge", { follow: VOTERS, relays: ["relay"] });
  // Each POP has other clients, or the guard of updates would refuse a feed that moves this one.
  const countries = countryMmdb({
    "44.0.0.0/8": "DE",
    "45.0.0.0/8": "US",
    "46.0.0.0/8": "JP",
    "47.0.0.0/8": "BR",
  });
  for (const name of all) writeFileSync(path(name, "country.mmdb"), countries);

  await t.test("one download is enough for all", async () => {
    vendor.allowed = 1;
    for (const name of VOTERS) cluster.start(name);
    await world.apply({ country: "country.mmdb", geofeeds: ["cloud.csv"] });
    await serve("US", VOTERS);
    cluster.start("relay");
    await serve("US", ["relay"]);
  });

  await t.test("an update on one server reaches all, and a newcomer with an old file", async () => {
    Object.assign(vendor, { content: feedOf("JP"), allowed: 1 });
    assert.match(await run("two", "database", "update", "geo"), /^0 .*is in use/s);
    await serve("JP", [...VOTERS, "relay"]);
    writeFileSync(path("edge", "cloud.csv"), feedOf("BR"));
    cluster.start("edge");
    await serve("JP", all);
    await until("its failed download is forgotten", async () =>
      /updated: .*\(on two\)/.test(await run("edge", "database", "list")),
    );
  });

  if (!isLong) return t.diagnostic("the other steps run with LONG=1");
  await t.test(
    "a rollback applies once to all servers, and that version is not downloaded again",
    async () => {
      assert.match(await run("three", "database", "rollback", "geo"), /^0 /);
      await serve("US", all);
      await until("it is noted", async () => /restored/.test(await run("one", "database", "list")));
      assert.match(
        await run("one", "database", "rollback", "geo"),
        /^0 .*three has already rolled it back/,
      );
      vendor.allowed = 1;
      assert.match(await run("one", "database", "update", "geo"), /^0 .*no new version/);
    },
  );

  await t.test("a server that was away catches up, and a damaged file is replaced", async () => {
    await cluster.end("two");
    await put("one", feedOf("BR"));
    await serve("BR", ["three", "edge"]);
    cluster.start("two");
    await serve("BR", all);
    // The second is truncated, and each of its lines can be read.
    for (const damaged of ["<html>", `${CLIENT},JP`]) {
      writeFileSync(path("three", "cloud.csv"), damaged);
      await until(
        "it is mended",
        () => readFileSync(path("three", "cloud.csv"), "utf8") === feedOf("BR"),
      );
    }
    assert.equal(readFileSync(path("three", "cloud.csv.previous"), "utf8"), feedOf("US"));
  });

  await t.test("a server that cannot save a version keeps its own, and warns", async () => {
    mkdirSync(path("relay", "cloud.csv.previous.new"));
    await put("one", feedOf("JP"));
    await serve("JP", [...VOTERS, "edge"]);
    await world.warns("relay", /geo could not be synchronised with the cluster/);
    assert.equal(await world.countryOn("relay"), "BR");
    rmSync(path("relay", "cloud.csv.previous.new"), { recursive: true });
    await serve("JP", all);
  });

  await t.test(
    "without a majority a new version waits on the server that received it",
    async () => {
      await Promise.all(["two", "three"].map((name) => cluster.end(name)));
      await cluster.until("one", ({ leader }) => leader === "");
      await put("one", feedOf("US"));
      await world.warns("one", /geo was changed on this server alone/);
      await serve("US", ["one"]);
      assert.equal(await world.countryOn("edge"), "JP");
      for (const name of ["two", "three"]) cluster.start(name);
      await serve("US", all);
    },
  );
});

longTest(
  "databases are shared over etcd, also beside servers with other URLs or files",
  { skip: skipEtcd },
  async (t) => {
    const [etcd, vendor] = [await startEtcd(t), await startVendor(t, databaseOf("BR"))];
    const names = [...VOTERS, "four"];
    const { cluster, apply, serve, put, path, countryOn } = await setUp(
      t,
      { names, etcd: etcd.url },
      (name) => ({ file: "geo.mmdb", url: name === "four" ? vendor.url : undefined }),
    );
    vendor.allowed = 1;
    writeFileSync(path("one", "geo.mmdb"), databaseOf("US"));
    writeFileSync(path("three", "geo.mmdb"), databaseOf("DE"));
    for (const name of ["one", "two", "four"]) cluster.start(name);
    await apply({ country: "geo.mmdb" });
    await serve("US", ["one", "two"]);
    cluster.start("three");
    await serve("DE", ["three"]);
    await serve("BR", ["four"]);
    await put("two", databaseOf("JP"));
    await serve("JP", ["one", "two"]);
    await put("one", databaseOf("JP"));
    assert.deepEqual(readFileSync(path("one", "geo.mmdb.previous")), Buffer.from(databaseOf("US")));
    assert.deepEqual(await Promise.all(["three", "four"].map(countryOn)), ["DE", "BR"]);

    await put("three", databaseOf("JP"));
    await until("it has joined", () => existsSync(path("three", "geo.mmdb.cluster")));
    await put("three", databaseOf("US"));
    await serve("US", VOTERS);
  },
);
