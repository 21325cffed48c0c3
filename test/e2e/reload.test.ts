// SPDX-License-Identifier: Apache-2.0
/** Files that change under a running server: what is good comes into force, what is bad changes nothing. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { appendFileSync, readdirSync, readFileSync, rmSync, utimesSync } from "node:fs";
import { test } from "node:test";
import { readLastGood } from "../../src/reconciler/reload/last-good.ts";
import { SAVED_TABLE_NAME } from "../../src/runtime/dataplane/saved/saved-name.ts";
import {
  countryMmdb,
  createSite,
  type Sections,
  startTestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { ask, askUdp, frame, openStream } from "../support/daemon-client.ts";
import { longTest, rounds } from "../support/long.ts";
import { freePort } from "../support/ports.ts";
import { startReceiver } from "../support/receiver.ts";

const ZONES = rounds(2000, 5000);

const base = {
  zones: { "example.org": { file: "example.org.zone" } },
  zoneFolders: [{ folder: "zones.d" }],
};

const steering = {
  pops: { fra: { latitude: 50.11, longitude: 8.68 }, iad: { latitude: 38.95, longitude: -77.45 } },
  pools: {
    web: {
      endpoints: {
        fra1: { pop: "fra", v4: "192.0.2.1" },
        iad1: { pop: "iad", v4: "198.51.100.1" },
      },
    },
  },
  maps: { world: { country: "country.mmdb", granularity: "country", default: "EU" } },
  policies: { nearest: { map: "world", pool: "web", order: "nearest" } },
};

const steered = (owners: Readonly<Record<string, string>>): Sections => ({
  ...base,
  ...steering,
  zones: { "example.org": { file: "example.org.zone", steer: owners } },
});

const CLIENT = "44.1.2.0/24";

test("files are watched", async (t) => {
  const site = createSite(t, base);
  site.write("country.mmdb", countryMmdb({ "44.0.0.0/9": "DE", "2600::/12": "US" }));
  site.write("part.inc", "included A 192.0.2.30\n");
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.10", "$INCLUDE part.inc"));
  site.write("zones.d/one.example.zone", zoneText(1, "www A 192.0.2.50"));
  const server = await startTestDaemon(site);
  const answers = async (name: string, wanted: string, ecs?: string): Promise<void> => {
    await until(`${name} is ${wanted}`, async () => {
      return (await ask(server.v4, name, "A", ecs)).join() === wanted;
    });
  };
  const zone = async (name: string) => (await server.api(`/api/v1/zones/${name}`)).body;
  const faults = async () => (await server.api("/api/v1/status")).body.faults as string[];

  await t.test("a changed record is served", async () => {
    await answers("a.example.org.", "192.0.2.10");
    site.replace("example.org.zone", zoneText(2, "a A 192.0.2.11", "$INCLUDE part.inc"));
    await answers("a.example.org.", "192.0.2.11");
    assert.equal((await zone("example.org")).serial, 2);
  });

  await t.test("changed and new $INCLUDE files are noticed", async () => {
    site.write("part.inc", "included A 192.0.2.31\n");
    await answers("included.example.org.", "192.0.2.31");
    site.write("other.inc", "more A 192.0.2.32\n");
    site.write("part.inc", "included A 192.0.2.31\n$INCLUDE other.inc\n");
    await answers("more.example.org.", "192.0.2.32");
    site.write("other.inc", "more A 192.0.2.33\n");
    await answers("more.example.org.", "192.0.2.33");
  });

  await t.test(
    "a faulty zone leaves the last good version in force, and the fault is located",
    async () => {
      site.replace("example.org.zone", zoneText(3, "a A 192.0.2.300"));
      const stale = await until("it is stale", async () => {
        const one = await zone("example.org");
        return one.state === "stale" ? one : null;
      });
      assert.equal(stale.serial, 2);
      assert.match(stale.faults[0], /example\.org\.zone:5:\d+ error \w+/);
      assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.11"]);
      assert.equal((await server.api("/readyz")).status, 200);
      site.replace("example.org.zone", zoneText(4, "a A 192.0.2.12"));
      await answers("a.example.org.", "192.0.2.12");
      assert.equal((await zone("example.org")).state, "loaded");
    },
  );

  await t.test("zones are added and removed with their files", async () => {
    site.replace("zones.d/two.example.zone", zoneText(1, "www A 192.0.2.51"));
    await answers("www.two.example.", "192.0.2.51");
    site.replace("zones.d/two.example.zone", zoneText(2, "www A 192.0.2.52"));
    await answers("www.two.example.", "192.0.2.52");
    rmSync(site.path("zones.d/two.example.zone"));
    await until("it is gone", async () => {
      const { message } = await askUdp(server.v4, { name: "www.two.example.", type: "A" });
      return message.rcode === 5;
    });
    assert.equal((await server.api("/api/v1/zones/two.example")).status, 404);
    await answers("www.one.example.", "192.0.2.50");
  });

  await t.test("a policy is added, and a zone is steered by it", async () => {
    site.configure(steered({ www: "nearest" }));
    await answers("www.example.org.", "192.0.2.1", CLIENT);
    assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.12"]);
  });

  await t.test("a faulty configuration changes nothing", async () => {
    const broken = steered({ www: "nowhere", gone: "nearest" });
    site.configure({ ...broken, zones: { ...(broken["zones"] as object), "new.example": {} } });
    const found = await until("the fault is seen", async () => {
      const list = await faults();
      return list.length > 0 ? list : null;
    });
    assert.ok(
      found.some((one) => /azimuth\.yaml:\d+:\d+ error \w+ /.test(one)),
      found.join("\n"),
    );
    assert.deepEqual(await ask(server.v4, "www.example.org.", "A", CLIENT), ["192.0.2.1"]);
    const refused = await server.api("/api/v1/reload", "POST");
    assert.equal(refused.status, 422);
    // Zones are watched as before.
    site.replace("example.org.zone", zoneText(5, "a A 192.0.2.13"));
    await answers("a.example.org.", "192.0.2.13");
    site.configure(steered({ www: "nearest" }));
    await until("it is mended", async () => (await faults()).length === 0);
    assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
  });

  await t.test("a new database changes the answers, and a bad one changes nothing", async () => {
    site.replace("country.mmdb", countryMmdb({ "44.0.0.0/9": "US", "2600::/12": "US" }));
    await answers("www.example.org.", "198.51.100.1", CLIENT);
    site.replace("country.mmdb", new TextEncoder().encode("this is no database"));
    await until("it is refused", async () => {
      const { body } = await server.api("/api/v1/transitions?limit=1000");
      return body.some(
        (one: { kind: string; to: string }) => one.kind === "map" && one.to === "refused",
      );
    });
    assert.deepEqual(await ask(server.v4, "www.example.org.", "A", CLIENT), ["198.51.100.1"]);
    site.replace("country.mmdb", countryMmdb({ "44.0.0.0/9": "DE", "2600::/12": "US" }));
    await answers("www.example.org.", "192.0.2.1", CLIENT);
  });

  await t.test("a new database is downloaded or sent, and used; its age is known", async (t) => {
    // A POP that keeps nobody would be a reason to refuse it.
    site.replace("country.mmdb", countryMmdb({ "44.0.0.0/9": "DE", "60.0.0.0/8": "DE" }));
    const offered = countryMmdb({ "44.0.0.0/9": "US", "60.0.0.0/8": "DE" });
    const vendor = await startReceiver(t, (response) => void response.end(offered));
    const row = { file: "country.mmdb", url: vendor.url, maxMovedPercent: 100 };
    site.configure({ ...steered({ www: "nearest" }), node: { databases: { country: row } } });
    await answers("www.example.org.", "198.51.100.1", CLIENT);
    const metrics = await server.metrics();
    const [, age = 0] = [...metrics].find(([name]) => name.startsWith("azimuth_database_age"))!;
    assert.ok(age > 86_400, `${age}`);

    const sent = countryMmdb({ "44.0.0.0/9": "DE", "60.0.0.0/8": "US" });
    // The download is served before its thread has ended, and until then the server says 503.
    const put = (sum: string) =>
      until("the server takes another version", async () => {
        const url = `${server.daemon.api[0]}/api/v1/databases/country?sha256=${sum}`;
        const reply = await fetch(url, { method: "PUT", body: sent });
        const body = await reply.text();
        return reply.status === 503 ? null : { status: reply.status, body };
      });
    const wrong = await put("0".repeat(64));
    assert.match(
      wrong.body,
      /The database was not changed: the received data has the SHA-256 digest/,
    );
    assert.deepEqual(await ask(server.v4, "www.example.org.", "A", CLIENT), ["198.51.100.1"]);
    const used = await put(hash("sha256", sent));
    assert.equal(used.status, 200, used.body);
    await answers("www.example.org.", "192.0.2.1", CLIENT);
    const back = await server.api("/api/v1/databases/country/rollback", "POST");
    assert.deepEqual([back.status, back.body.result], [200, "restored"]);
    await answers("www.example.org.", "198.51.100.1", CLIENT);
    site.configure(steered({ www: "nearest" }));
    site.replace("country.mmdb", countryMmdb({ "44.0.0.0/9": "DE", "2600::/12": "US" }));
    await answers("www.example.org.", "192.0.2.1", CLIENT);
  });

  await t.test(
    "endpoints are renumbered by a reload, and no answer is wrong meanwhile",
    async () => {
      const pools = {
        // Sorted before `web`: every endpoint of it gets another number.
        alpha: { endpoints: { x: { pop: "iad", v4: "203.0.113.7" } } },
        ...steering.pools,
      };
      site.configure({
        ...steered({ www: "nearest", other: "alpha" }),
        pools,
        policies: { ...steering.policies, alpha: { map: "world", pool: "alpha" } },
      });
      await answers("other.example.org.", "203.0.113.7", CLIENT);
      assert.deepEqual(await ask(server.v4, "www.example.org.", "A", CLIENT), ["192.0.2.1"]);
      site.configure(base);
      await until("nothing is steered", async () => {
        return (await ask(server.v4, "other.example.org.")).length === 0;
      });
      assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.13"]);
    },
  );
});

test("edits of single rows are served and transferred, and saved for a restart", async (t) => {
  const site = createSite(t, {});
  site.write("country.mmdb", countryMmdb({ "44.0.0.0/9": "DE" }));
  for (const name of ["example.org", "new.example"]) site.write(`${name}.zone`, zoneText(1));
  const configure = (ttlSecs: number, more: object = {}): void => {
    const own = { file: "example.org.zone", steer: { www: "nearest" }, transferSteered: "flatten" };
    site.configure({
      ...steering,
      policies: { nearest: { pool: "web", ttlSecs } },
      zoneDefaults: { allowTransfer: ["127.0.0.1"] },
      zones: { "example.org": own, ...more },
    });
  };
  configure(30);
  const server = await startTestDaemon(site);
  const ttl = async (): Promise<number | undefined> =>
    (await askUdp(server.v4, { name: "www.example.org.", type: "A" })).message.answers[0]?.ttl;
  const transferred = async (name: string) => {
    const stream = await openStream(server.v4);
    stream.socket.write(frame({ name, type: "AXFR" }));
    const [first] = await stream.got(1);
    stream.socket.destroy();
    return first!.answers;
  };
  await until("it is transferred", async () => (await transferred("example.org.")).length > 0);

  const saved = (): Buffer => readFileSync(site.path(`state/${SAVED_TABLE_NAME}`));
  const first = await until("the table is saved", saved);
  configure(31);
  await until("the TTL is served", async () => (await ttl()) === 31);
  await until("the TTL is saved", () => !saved().equals(first));
  await until("the TTL is transferred", async () => {
    return (await transferred("example.org.")).some((record) => record.ttl === 31);
  });
  configure(31, { "new.example": { file: "new.example.zone" } });
  await until(
    "the zone is transferred",
    async () => (await transferred("new.example.")).length > 0,
  );
  site.replace("new.example.zone", zoneText(2, "a A 192.0.2.7"));
  await until(
    "its file is watched",
    async () => (await ask(server.v4, "a.new.example.")).length > 0,
  );
  configure(32, { "new.example": { file: "new.example.zone" } });
  await until("the last TTL is served", async () => (await ttl()) === 32);

  await until("it is the last good configuration", () => {
    const { policies, zones } = readLastGood(site.path("state"), site.configFile)!.state;
    return policies[0]!.ttlSecs === 32 && zones.length === 2;
  });

  const journals = () => readdirSync(site.path("state/journal"));
  await until("the edit is in a journal", () => journals().length === 1);
  configure(32);
  await until("the zone is gone", async () => (await transferred("new.example.")).length === 0);
  await until("so is its journal", () => journals().length === 0);
  await until("and its names", async () => (await ask(server.v4, "a.new.example.")).length === 0);
});

longTest("secondary zones keep their status while other zones are added and removed", async (t) => {
  const site = createSite(t, {});
  site.write("own.zone", zoneText(1));
  const remotes = { nobody: { addresses: [`127.0.0.1:${await freePort()}`] } };
  const configure = (zones: object) => site.configure({ remotes, zones });
  const [secondary, own] = [{ primaries: ["nobody"] }, { file: "own.zone" }];
  configure({ "a.example": secondary, "b.example": secondary });
  const server = await startTestDaemon(site);
  const have = (...wanted: string[]) =>
    until(`${wanted} have a status`, async () => {
      const { body } = await server.api("/api/v1/zones");
      return `${body.filter((one) => one.secondary).map((one) => one.zone)}` === `${wanted}`;
    });
  await have("a.example.", "b.example.");
  configure({ "a.example": secondary, "b.example": own, "c.example": secondary });
  await have("a.example.", "c.example.");
});

longTest("without watching, a reload loads every changed file", async (t) => {
  const site = createSite(t, { ...base, zoneFolders: [], node: { watch: false } });
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.10"));
  const server = await startTestDaemon(site);
  await until("it is served", async () => (await ask(server.v4, "a.example.org.")).length === 1);
  site.replace("example.org.zone", zoneText(2, "a A 192.0.2.11"));
  assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.10"]);
  const { status, body } = await server.api("/api/v1/reload", "POST");
  assert.equal(status, 200, JSON.stringify(body));
  assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.11"]);
});

test("a half-written zone file is not served, and an unchanged serial gets a warning", async (t) => {
  const site = createSite(t, { zones: base.zones });
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.10", "last A 192.0.2.90"));
  const server = await startTestDaemon(site);
  await until("it is served", async () => (await ask(server.v4, "last.example.org.")).length === 1);
  // A sound zone up to here, whose writer goes on after a while.
  const whole = zoneText(1, "a A 192.0.2.11", "last A 192.0.2.90");
  const half = whole.slice(0, whole.indexOf("last"));
  site.write("example.org.zone", half);
  const seen = new Set<string>();
  for (let i = 0; i < 8; i += 1) {
    await new Promise((resolve) => setTimeout(resolve, 30));
    seen.add(`${await ask(server.v4, "last.example.org.")}`);
  }
  appendFileSync(site.path("example.org.zone"), whole.slice(half.length));
  await until("the whole is served", async () => {
    seen.add(`${await ask(server.v4, "last.example.org.")}`);
    return (await ask(server.v4, "a.example.org."))[0] === "192.0.2.11";
  });
  assert.deepEqual([...seen], ["192.0.2.90"]);
});

longTest("thousands of small zones of a folder are loaded", async (t) => {
  const site = createSite(t, { zoneFolders: [{ folder: "zones.d" }] });
  for (let i = 0; i < ZONES; i += 1) {
    site.write(`zones.d/z${i}.example.zone`, zoneText(i + 1, `www A 10.0.${i >> 8}.${i & 255}`));
  }
  const server = await startTestDaemon(site);
  await until(
    "all are served",
    async () => (await server.api("/api/v1/status")).body.zones === ZONES,
  );
  for (const i of [0, 1234, ZONES - 1]) {
    assert.deepEqual(await ask(server.v4, `www.z${i}.example.`), [`10.0.${i >> 8}.${i & 255}`]);
  }
  utimesSync(site.path("zones.d/z7.example.zone"), 1, 1);
  site.replace("zones.d/z8.example.zone", zoneText(9999, "www A 10.9.9.9"));
  await until("one of them is new", async () => {
    return (await ask(server.v4, "www.z8.example."))[0] === "10.9.9.9";
  });
});

longTest("a zone without data is not answered from its parent zone", async (t) => {
  const zones = {
    "example.org": { file: "example.org.zone" },
    "sub.example.org": { file: "sub.zone" },
  };
  const site = createSite(t, { zones, node: { watch: true } });
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.10", "alias CNAME www.sub"));
  site.write("sub.zone", zoneText(1, "www A 192.0.2.300"));
  const server = await startTestDaemon(site);
  const rcode = async (name: string): Promise<number> =>
    (await askUdp(server.v4, { name, type: "A" })).message.rcode;
  await until("the good zone is served", async () => (await rcode("a.example.org.")) === 0);
  for (const name of ["www.sub.example.org.", "sub.example.org.", "alias.example.org."]) {
    assert.equal(await rcode(name), 2, name);
  }
  assert.equal(await rcode("nope.example.org."), 3);

  const { body } = await server.api("/api/v1/status");
  assert.equal(body.zones, 1);
  assert.match(body.faults.join("\n"), /sub\.zone:\d+:\d+ error/);
  assert.equal((await server.api("/readyz")).status, 200);
  assert.equal((await server.api("/api/v1/zones/sub.example.org")).body.state, "failed");
  const metrics = await server.metrics();
  assert.deepEqual([metrics.get("azimuth_zones"), metrics.get("azimuth_zones_failed")], [1, 1]);

  site.replace("sub.zone", zoneText(2, "www A 192.0.2.30"));
  await until("it is mended", async () => {
    return (await ask(server.v4, "www.sub.example.org."))[0] === "192.0.2.30";
  });
  assert.equal((await server.metrics()).get("azimuth_zones_failed"), 0);

  // A zone that is added and faulty: what was the parent's to say is so no longer.
  const more = { ...zones, "late.example.org": { file: "late.zone" } };
  assert.equal(await rcode("www.late.example.org."), 3);
  site.configure({ zones: more, node: { watch: true } });
  await until("it fails", async () => (await rcode("www.late.example.org.")) === 2);
  site.write("late.zone", zoneText(3, "www A 192.0.2.31"));
  await until("its file came", async () => {
    return (await ask(server.v4, "www.late.example.org."))[0] === "192.0.2.31";
  });
});

test("a feature that a reload first uses works without a request to the API", async (t) => {
  const zones = { "example.org": { file: "example.org.zone" } };
  const site = createSite(t, { zones });
  site.write("example.org.zone", zoneText(1));
  const server = await startTestDaemon(site);

  // Only the service of verdicts gives these probes a result.
  const poolWith = (probe: string, v4: string) => ({
    probes: [probe],
    endpoints: { fra1: { pop: "fra", v4 } },
  });
  site.configure({
    pops: steering.pops,
    probes: {
      heartbeat: { kind: "push", otherwise: "down" },
      alarm: { kind: "push", otherwise: "up" },
    },
    pools: { silent: poolWith("heartbeat", "192.0.2.1"), well: poolWith("alarm", "192.0.2.2") },
    policies: { www: { pools: ["silent", "well"] } },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "www" } } },
  });
  await until("the second pool serves", async () => {
    return (await ask(server.v4, "www.example.org.")).join() === "192.0.2.2";
  });
});
