// SPDX-License-Identifier: Apache-2.0
/** Records in the store of whole servers: beside steering and secondaries, at starts, and in a cluster. */

import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { recordToText } from "../../../src/dns/protocol/text.ts";
import {
  putRRset,
  putSerial,
  writesOfNewZone,
  zoneScope,
} from "../../../src/state/store/zone-rows.ts";
import { skipTls } from "../../support/certificates.ts";
import { stateFolder } from "../../support/cluster/follow.ts";
import { createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, httpRequest, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask, askUdp, framed, openStream } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { runVerb } from "../../support/verbs.ts";
import { dynamicZone } from "../../support/zones/dynamic-zone.ts";
import {
  APEX,
  apexText,
  createSharedStore,
  setsOf,
  startServer,
} from "../../support/zones/record-servers.ts";
import { transferQuery } from "../../support/zones/transfer-thread.ts";

const steering = (v4: string) => ({
  pops: { fra: { latitude: 50, longitude: 8 } },
  pools: { web: { endpoints: { fra1: { pop: "fra", v4 } } } },
  maps: { world: { default: "EU" } },
  policies: { near: { map: "world", pools: ["web"] } },
});

const pathOf = (zone: string, name: string, type: string): string =>
  `/api/v1/zones/${zone}.example/records/${name}${zone}.example/${type}`;

test("a single server stores and serves changes of records", async (t) => {
  const sections = (steer: object) => ({
    node: { watch: false },
    ...steering("198.51.100.1"),
    zones: {
      "cdn.example": { file: "cdn.zone", steer },
      "plain.example": { file: "plain.zone", allowTransfer: ["127.0.0.1"] },
    },
  });
  const site = createSite(t, sections({ "@": "near" }));
  for (const name of ["cdn", "plain"]) site.write(`${name}.zone`, zoneText(1, "www A 192.0.2.1"));
  let server = await startTestDaemon(site);
  const put = (zone: string, name: string, type: string, data: string) =>
    server.api(pathOf(zone, name, type), "PUT", { ttl: 60, data: [data] });
  const reload = async () => assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);

  await t.test("only the steered types of a name are refused for changes", async () => {
    assert.equal((await put("cdn", "", "MX", "10 mail.example.net.")).status, 200);
    assert.equal((await put("cdn", "", "TXT", "v=spf1 -all")).status, 200);
    assert.match((await put("cdn", "", "A", "192.0.2.9")).body.detail, /answered by a policy \(A/);
    assert.equal((await ask(server.v4, "cdn.example.", "MX")).length, 1);
    assert.deepEqual(await ask(server.v4, "cdn.example."), ["198.51.100.1"]);
    const { text } = await server.api("/api/v1/transitions");
    assert.equal(text.match(/"updated"/g)?.length, 2, "neither has compiled the whole zone");
  });

  await t.test(
    "a stored record is hidden while a policy answers for it, and returns afterwards",
    async () => {
      await put("cdn", "app.", "A", "192.0.2.7");
      site.configure(sections({ "@": "near", app: "near" }));
      await reload();
      assert.deepEqual(await ask(server.v4, "app.cdn.example."), ["198.51.100.1"]);
      assert.equal((await put("cdn", "app.", "TXT", "beside")).status, 200);
      site.configure(sections({ "@": "near" }));
      await reload();
      assert.deepEqual(await ask(server.v4, "app.cdn.example."), ["192.0.2.7"]);
    },
  );

  await t.test("a change that removes an obstacle has the zone compiled again", async () => {
    const state = async () => (await server.api("/api/v1/zones/cdn.example")).body.state;
    await put("cdn", "sub.", "NS", "ns.example.net.");
    site.configure(sections({ "@": "near", "www.sub": "near" }));
    await server.api("/api/v1/reload", "POST");
    assert.equal(await state(), "stale");
    assert.equal((await server.api(pathOf("cdn", "sub.", "NS"), "DELETE")).status, 200);
    await dynamicZone(server.v4, "cdn").serves("www.sub", ["198.51.100.1"]);
  });

  await t.test("secondaries get changes and edits by IXFR", async () => {
    await put("plain", "www.", "A", "192.0.2.2");
    await put("plain", "new.", "A", "192.0.2.4");
    site.write("plain.zone", zoneText(1, "www A 192.0.2.3"));
    await reload();
    const stream = await openStream(server.v4);
    t.after(() => stream.socket.destroy());
    stream.socket.write(framed(transferQuery("plain.example.", 3)));
    const { answers } = (await stream.got(1))[0]!;
    const short = answers.map(
      (one) => /SOA \S+ \S+ (\d+)|(\S+)$/.exec(recordToText(one).replace(/\s+/g, " "))!,
    );
    assert.deepEqual(
      short.map((one) => one[1] ?? one[2]),
      ["4", "3", "192.0.2.2", "4", "192.0.2.3", "4"],
    );
  });

  await t.test("a file edit is committed to the store without a further change", async () => {
    const folded = 'azimuth_update_journal_total{event="folded"}';
    await until("it is committed", async () => (await server.metrics()).get(folded) === 1);
    await server.stop();
    site.write("plain.zone", zoneText(1, "www A 192.0.2.1"));
    server = await startTestDaemon(site);
    const zone = dynamicZone(server.v4, "plain");
    await zone.serves("www", ["192.0.2.1"]);
    assert.equal(await zone.serial(), 5);
    assert.equal((await put("plain", "x.", "TXT", "x")).body.serial, 6);
  });

  await t.test("changes still work after a start with a zone file that has errors", async () => {
    await server.stop();
    site.write("plain.zone", "broken");
    server = await startTestDaemon(site);
    assert.equal((await put("plain", "new.", "A", "192.0.2.5")).body.serial, 7);
    assert.deepEqual(await ask(server.v4, "new.plain.example."), ["192.0.2.5"]);
    site.write("plain.zone", zoneText(1, "www A 192.0.2.1"));
  });

  await t.test(
    "changes also work after a crash whose saved table lacks the last changes",
    async () => {
      await server.stop();
      const table = readFileSync(site.path("state/table.azimuth"));
      server = await startTestDaemon(site);
      const { serial } = (await put("plain", "late.", "A", "192.0.2.6")).body;
      await server.stop();
      site.replace("state/table.azimuth", table);
      site.write("plain.zone", "broken");
      server = await startTestDaemon(site);
      await dynamicZone(server.v4, "plain").serves("late", ["192.0.2.6"]);
      assert.equal((await put("plain", "later.", "A", "192.0.2.7")).body.serial, serial + 1);
      site.write("plain.zone", zoneText(1, "www A 192.0.2.1"));
    },
  );

  await t.test(
    "with a damaged store the saved table is served, never the zone file alone",
    async () => {
      await server.stop();
      const good = readFileSync(site.path("state/store.db"));
      writeFileSync(site.path("state/store.db"), Buffer.alloc(good.length, 7));
      rmSync(site.path("state/store.db-wal"), { force: true });
      const check = await runVerb(site, "check", site.configFile);
      assert.match(check.out + check.err, /ZONE_STORE_UNREADABLE/);
      server = await startTestDaemon(site);
      const state = async () => (await server.api("/api/v1/zones/plain.example")).body.state;
      await until("the zone is stale", async () => (await state()) === "stale");
      assert.deepEqual(await ask(server.v4, "new.plain.example."), ["192.0.2.5"]);
      assert.equal((await put("plain", "y.", "TXT", "y")).status, 503);
      await server.stop();
      rmSync(site.path("state/table.azimuth"));
      server = await startTestDaemon(site);
      const { message } = await askUdp(server.v4, { name: "www.plain.example.", type: "A" });
      assert.equal(message.rcode, Rcode.SERVFAIL);
      site.replace("state/store.db", good);
      await until("it is loaded without a restart", async () => (await state()) === "loaded");
    },
  );
});

longTest(
  "a zone of a million rows is served, and a change of it writes a few shards",
  async (t) => {
    const shared = createSharedStore(t);
    const scope = zoneScope(APEX);
    shared.write(writesOfNewZone(APEX, setsOf(apexText(1))));
    const [set] = setsOf("h A 192.0.2.1");
    for (let part = 0; part < 100; part += 1) {
      const puts = Array.from({ length: 10_000 }, (_, i) => {
        return putRRset(scope, {
          ...set!,
          owner: nameFromText(`h${part}-${i}.${APEX}`)!,
          base: "",
        });
      });
      shared.write([...puts, putSerial(scope, part + 2)]);
    }
    const zone = { file: "", isFromStore: true } as const;
    const { loop, put, serial } = await startServer(t, shared, { zone, tableMiB: 512 });
    for (const deadline = Date.now() + 600_000; serial() === null && Date.now() < deadline; )
      await pause(100);
    assert.equal(loop.core.zones.get(APEX)!.owners, 1_000_001);
    const compiled = loop.filesRead.zones.get(APEX);
    assert.equal((await put("h7-7 A 192.0.2.2", "new TXT a")).serial, 102);
    assert.equal(loop.filesRead.zones.get(APEX), compiled, "the zone was not compiled again");
    assert.ok(loop.last.placedOctets < 512 * 1024, `${loop.last.placedOctets}`);
  },
);

test("a cluster stores and serves changes of records", { skip: skipTls }, async (t) => {
  const names = ["ns1", "ns2", "ns3"];
  const folder = mkdtempSync(join(tmpdir(), "azimuth-records-"));
  const cluster = await createCluster({ folder, names, profile: "wan" });
  t.after(() => cluster.endAll().then(() => rmSync(folder, { recursive: true, force: true })));
  const sections = (v4: string) => ({
    ...steering(v4),
    zones: { "a.example": { file: "zone", steer: { api: "near" } } },
  });
  const site = createSite(t, sections("198.51.100.1"));
  const verb = async (name: string, ...words: readonly string[]) => {
    const { code, out, err } = await runVerb(site, ...words, "-c", cluster.config(name));
    assert.equal(code, 0, out + err);
    return out;
  };
  const apply = (serial: number, ...lines: readonly string[]) => {
    site.write("zone", zoneText(serial, ...lines));
    return verb("ns1", "apply", "azimuth.yaml", "--yes");
  };
  const put = async (name: string, owner: string, address: string): Promise<number> => {
    const socket = join(stateFolder(cluster, name), "control.sock");
    const url = `http://localhost${pathOf("a", `${owner}.`, "A")}`;
    const reply = await httpRequest(url, "PUT", socket, { ttl: 60, data: [address] });
    assert.equal(reply.status, 200, reply.text);
    return reply.body.serial;
  };
  const zones = names.map((name) =>
    dynamicZone({ host: "127.0.0.1", port: cluster.port(name) }, "a"),
  );
  const allServe = async (owner: string, address: string, serial: number): Promise<void> => {
    for (const zone of zones) {
      assert.deepEqual([await zone.ask(owner), await zone.serial()], [[address], serial]);
    }
  };
  site.write("zone", zoneText(1));
  appendFileSync(cluster.config("ns2"), `zones: { own.example: { file: ${site.path("zone")} } }\n`);
  for (const name of names) cluster.start(name);
  await cluster.until("ns1", isWhole);

  await t.test("the first revision names the zones that other servers lose", async () => {
    await cluster.until("ns1", ({ members }) => members.some(({ report }) => report?.ownZones));
    const { err } = await runVerb(
      site,
      "apply",
      "azimuth.yaml",
      "--dry-run",
      "-c",
      cluster.config("ns1"),
    );
    assert.match(err, /warning: own.example.: the zone is no longer served by ns2/);
  });
  await apply(1, "www A 192.0.2.1");

  await t.test("a change on any server is served by all when the reply comes", async () => {
    await allServe("app", "192.0.2.2", await put("ns1", "app", "192.0.2.2"));
    await allServe("app", "192.0.2.3", await put("ns2", "app", "192.0.2.3"));
    const many = Array.from({ length: 30 }, (_, i) =>
      put(names[i % 3]!, `h${i % 20}`, `192.0.2.${i}`),
    );
    assert.equal(new Set(await Promise.all(many)).size, 30);
    await allServe("h19", "192.0.2.19", 33);
  });

  await t.test("a flush and an apply from an old checkout lose nothing", async () => {
    assert.match(await verb("ns2", "zone", "flush", "a.example"), /azimuth export/);
    await apply(2, "www A 192.0.2.66");
    await allServe("app", "192.0.2.3", 34);
    await allServe("www", "192.0.2.66", 34);
  });

  await t.test("a rollback after a change is served, with a higher serial", async () => {
    await put("ns3", "www", "192.0.2.77");
    await verb("ns1", "rollback", "1", "--yes");
    await allServe("www", "192.0.2.1", 36);
    await allServe("app", "192.0.2.4", await put("ns2", "app", "192.0.2.4"));
  });

  await t.test("changes go on during a rollout", async () => {
    site.configure(sections("198.51.100.2"));
    site.write("zone", zoneText(1, "www A 192.0.2.1"));
    const base = ["--base", (await verb("ns1", "revision")).trim()];
    await verb("ns1", "apply", "azimuth.yaml", "--yes", "--staged", "--stage-time", "1h", ...base);
    await allServe("app", "192.0.2.5", await put("ns3", "app", "192.0.2.5"));
    await verb("ns1", "rollout", "abort");
    await allServe("app", "192.0.2.6", await put("ns1", "app", "192.0.2.6"));
  });

  await t.test("any server undoes the change of another one", async () => {
    const serial = await put("ns1", "app", "192.0.2.7");
    await verb("ns3", "undo", "--yes");
    await allServe("app", "192.0.2.6", serial + 1);
  });
});
