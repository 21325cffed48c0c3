// SPDX-License-Identifier: Apache-2.0
/** The journals and challenges of formats 1 and 2 get into the store. */
import assert from "node:assert/strict";
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { skipTls } from "../../support/certificates.ts";
import { stateFolder } from "../../support/cluster/follow.ts";
import { openUpdateCluster, SERVERS } from "../../support/cluster/update-cluster.ts";
import { isWhole } from "../../support/cluster.ts";
import { startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import { dynamicSite, dynamicZone } from "../../support/zones/dynamic-zone.ts";
import { journalOf } from "../../support/zones/journals.ts";

const NAMES = ["plain", "edited", "unraised", "again"];
const FILE = zoneText(10, "www A 192.0.2.1", "gone A 192.0.2.2");
const VALUE = "v".repeat(43);
const UPDATES = [
  ["+new 60 A 192.0.2.3", `+_acme-challenge 5 TXT ${VALUE}`],
  ["-gone 300 A 192.0.2.2"],
];

test("a single server takes its journals into the store", async (t) => {
  const site = dynamicSite(t, NAMES);
  const journalPath = (name: string): string => `state/updates/${name}.example.jnl`;
  const putJournal = (name: string, ...updates: readonly (readonly string[])[]): void =>
    site.write(journalPath(name), journalOf(`${name}.example.`, FILE, ...updates));
  for (const name of [...NAMES, "removed"]) {
    site.write(`${name}.zone`, FILE);
    putJournal(name, ...UPDATES);
  }
  site.write("unraised.zone", zoneText(10, "new CNAME www.example.net."));
  const challenge = {
    name: "_acme-challenge.again.example.",
    zone: "again.example.",
    value: VALUE,
  };
  const challenges = [{ ...challenge, until: "2020-01-01T00:00:00.000Z", beside: [] }];
  site.write("state/challenges.json", JSON.stringify({ version: 1, challenges }));

  await t.test("what would lose updates prevents the start", async () => {
    site.write("edited.zone", zoneText(20, "hand A 192.0.2"));
    await assert.rejects(startTestDaemon(site), /zone files without errors.*edited\.zone/);
    site.write("edited.zone", zoneText(20, "gone A 192.0.2.2", "hand A 192.0.2.4"));

    const damaged = journalOf("x.example.", FILE, ["+x 60 A 192.0.2.9"], ["+y 60 A 192.0.2.9"]);
    damaged[100]! ^= 1;
    site.write(journalPath("x"), damaged);
    await assert.rejects(startTestDaemon(site), /x\.example\.jnl: .*damaged.*Remove it/);
    rmSync(site.path(journalPath("x")));
    assert.equal(existsSync(site.path("state/store.db")), false);
  });

  let server = await startTestDaemon(site);
  const zone = (name: string) => dynamicZone(server.v4, name);
  const warnings = async (): Promise<string> => (await server.api("/readyz")).text;
  const unmerged = (name: string): string[] => globSync(site.path(`state/unmerged/${name}.*`));

  await t.test("journals are served completely, with their serials", async () => {
    for (const name of ["plain", "edited"]) {
      await zone(name).serves("new", ["192.0.2.3"]);
      assert.deepEqual(await zone(name).ask("gone"), []);
    }
    assert.deepEqual(await zone("edited").ask("hand"), ["192.0.2.4"]);
    const serials = ["plain", "edited", "unraised"].map((name) => zone(name).serial());
    assert.deepEqual(await Promise.all(serials), [12, 22, 13]);
  });

  await t.test("what cannot be served is reported until its file is removed", async () => {
    for (const name of ["unraised", "removed"]) {
      const [file = ""] = unmerged(name);
      assert.match(readFileSync(file, "utf8"), /^new\.\w+\.example\. 60 IN A 192\.0\.2\.3$/m);
      assert.ok((await warnings()).includes(file));
      rmSync(file);
      await until("the warning ends", async () => !(await warnings()).includes(file));
    }
  });

  await t.test("an old challenge still expires", async () => {
    const records = () => zone("again").ask("_acme-challenge", "TXT");
    await until("it has", async () => (await records()).length === 0);
    assert.deepEqual((await server.api("/api/v1/acme")).body, []);
  });

  assert.equal(await zone("plain").update("new 0 ANY A"), 0);
  assert.equal(
    await zone("again").update("www 0 ANY A", "www 60 A 192.0.2.5", "b 60 A 192.0.2.6"),
    0,
  );
  await server.stop();
  // As after a failed upgrade: the release has continued one journal, and begun another one.
  rmSync(site.path("state/format"));
  putJournal("plain", ...UPDATES, ["+later 60 A 192.0.2.7"]);
  putJournal("again", ["-www 300 A 192.0.2.1", "+www 60 A 192.0.2.8"]);
  server = await startTestDaemon(site);

  await t.test("no update is imported twice", async () => {
    await zone("plain").serves("later", ["192.0.2.7"]);
    assert.deepEqual(await zone("plain").ask("new"), []);
    assert.deepEqual([await zone("plain").serial(), await zone("edited").serial()], [14, 22]);
  });

  await t.test("a journal wins over older rows of the store", async () => {
    await zone("again").serves("www", ["192.0.2.8"]);
    assert.deepEqual(await zone("again").ask("b"), ["192.0.2.6"]);
    assert.ok((await zone("again").serial()) > 13);
    assert.match(readFileSync(unmerged("again")[0]!, "utf8"), /^www\.\S+ 60 IN A 192\.0\.2\.5$/m);
  });
});

longTest("a cluster gets the journals of all its voters", { skip: skipTls }, async (t) => {
  const { cluster, site, zone, verb } = await openUpdateCluster(t, ["a"]);
  for (const name of SERVERS) cluster.start(name);
  await cluster.until("ns1", (fleet) => isWhole(fleet) && fleet.subscribers?.length === 1);
  site.write("a.zone", FILE);
  await verb("ns1", "apply azimuth.yaml --yes");

  const www = (last: number) => ["-www 300 A 192.0.2.1", `+www 60 A 192.0.2.${last}`];
  const journals = { ns1: www(11), ns2: www(12), edge: [] };
  for (const [name, lines] of Object.entries(journals)) {
    await cluster.end(name, "SIGTERM");
    const state = stateFolder(cluster, name);
    rmSync(join(state, "format"));
    mkdirSync(join(state, "updates"));
    const journal = journalOf("a.example.", FILE, [`+${name}-own 60 A 192.0.2.9`, ...lines]);
    writeFileSync(join(state, "updates/a.example.jnl"), journal);
    cluster.start(name);
    if (name !== "edge") await zone("ns3").serves(`${name}-own`, ["192.0.2.9"]);
  }

  const readUnmerged = (name: string) =>
    until(`${name} lists what has lost`, () => {
      const [file] = globSync(join(stateFolder(cluster, name), "unmerged/*.txt"));
      return file && readFileSync(file, "utf8");
    });
  assert.match(await readUnmerged("ns2"), /^www\.a\.example\. 60 IN A 192\.0\.2\.12$/m);
  assert.match(await readUnmerged("edge"), /^edge-own\.a\.example\. 60 IN A/m);
  for (const name of SERVERS) {
    await zone(name).serves("ns2-own", ["192.0.2.9"]);
    await zone(name).serves("www", ["192.0.2.11"]);
    assert.ok((await zone(name).serial()) > 11);
  }
});
