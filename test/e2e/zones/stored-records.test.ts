// SPDX-License-Identifier: Apache-2.0
/**
 * Accepted updates in the store: kills, edits by hand beside it, and the way into the file.
 */
import assert from "node:assert/strict";
import { chmodSync, chownSync, readFileSync, rmSync, statSync, symlinkSync } from "node:fs";
import { test } from "node:test";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { openStoreReader } from "../../../src/state/store/reader.ts";
import { readRRsetRows, zoneScope } from "../../../src/state/store/zone-rows.ts";
import { type Site, startProcess, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { rounds } from "../../support/long.ts";
import { runVerb } from "../../support/verbs.ts";
import { dynamicSite, dynamicZone } from "../../support/zones/dynamic-zone.ts";

const SAVED = "state/table.azimuth";

async function zoneVerb(site: Site, ...args: readonly string[]) {
  const { code, out, err } = await runVerb(site, "zone", ...args, "--socket", site.socket);
  return { code, said: out + err };
}

/** Kills of a server. */
const ROUNDS = rounds(1, 3);
/** Owners: so many that no compiler is done before the kill. */
const OWNERS = rounds(20_000, 50_000);

test("after a kill between store and publication, acknowledged updates are served, none in part", async (t) => {
  const site = dynamicSite(t, ["many"], { log: { level: "info" } });
  site.write("many.zone", zoneText(1, `$GENERATE 0-${OWNERS - 1} x$ A 192.0.2.9`));
  const answered = new Set<number>();
  for (let round = 0; round < ROUNDS; round += 1) {
    const server = await startProcess(site);
    const zone = dynamicZone(server.v4, "many");
    await zone.serves(`x${OWNERS - 1}`, ["192.0.2.9"]);
    // What is served from the saved table may be there before the thread that knows the keys.
    await until("updates are taken", async () => (await zone.update()) === Rcode.NOERROR);
    const all = Array.from({ length: 6 }, async (_, i) => {
      const number = round * 6 + i;
      const names = ["l", "r"].map((side) => `${side}${number}`);
      const rcode = await zone.update(...names.map((name) => `${name} 9 A 192.0.2.1`));
      if (rcode === null) return;
      assert.equal(rcode, Rcode.NOERROR);
      answered.add(number);
      server.child.kill("SIGKILL");
    });
    await Promise.all(all);
    await server.ended;
    assert.ok(answered.size > round, "an update was answered");
  }
  // The table of a publication that came in time is not asked.
  rmSync(site.path(SAVED), { force: true });
  const zone = dynamicZone((await startTestDaemon(site)).v4, "many");
  for (let number = 0; number < ROUNDS * 6; number += 1) {
    const [left, right] = await Promise.all(["l", "r"].map((side) => zone.ask(`${side}${number}`)));
    assert.deepEqual(left, right, `update ${number} is whole`);
    if (answered.has(number)) assert.deepEqual(left, ["192.0.2.1"], `update ${number} is served`);
  }
});

test("updates are served and survive a restart", async (t) => {
  const names = ["busy", "undone", "refused", "edited", "flushed", "parked", "included"];
  const site = dynamicSite(t, [...names, "linked", "including"]);
  symlinkSync("parked.zone", site.path("linked.zone"));
  site.write("including.zone", "$INCLUDE included.zone\n");
  site.write("busy.zone", zoneText(1, "$GENERATE 0-999 h$ A 192.0.2.9", "sub NS ns.sub"));
  site.write("undone.zone", zoneText(1, "a A 192.0.2.1"));
  for (const name of names.slice(2)) site.write(`${name}.zone`, zoneText(7, "a A 192.0.2.1"));
  const { v4, stop, metrics } = await startTestDaemon(site);

  await t.test(
    "after NOERROR the next query gets the new zone, also when many updates come at once",
    async () => {
      const zone = dynamicZone(v4, "busy");
      const changes = Array.from({ length: 12 }, async (_, i) => {
        const owner = i % 2 === 0 ? `_acme-challenge.x${i}` : `*.y${i}`;
        assert.equal(await zone.update(`${owner} 60 A 192.0.2.${i}`), Rcode.NOERROR);
        const asked = owner.replace("*", "any");
        assert.deepEqual(await zone.ask(asked), [`192.0.2.${i}`], `update ${i} is served`);
      });
      await Promise.all(changes);
      // The same again changes nothing, and what it asks for is there.
      assert.equal(await zone.update("*.y1 60 A 192.0.2.1"), Rcode.NOERROR);
      assert.equal(await zone.serial(), 13);
      // A cut above other names needs the whole zone, and is served all the same.
      assert.equal(await zone.update("y1 60 NS ns.example.net."), Rcode.NOERROR);
      assert.deepEqual(await zone.ask("any.y1"), []);
      assert.equal(await zone.serial(), 14);
    },
  );

  await t.test("every accepted update can be undone by the next one", async () => {
    const zone = dynamicZone(v4, "undone");
    const key = Buffer.alloc(64, 5).toString("base64");
    const digest = "00".repeat(32);
    const added = [`DNSKEY 256 3 13 ${key}`, `CDNSKEY 256 3 13 ${key}`, `CDS 1 13 2 ${digest}`];
    assert.equal(await zone.update(...added.map((one) => `@ 60 ${one}`)), Rcode.NOERROR);
    for (const one of added) {
      const [type] = one.split(" ");
      assert.equal((await zone.ask("@", type)).length, 1, type);
      assert.equal(await zone.update(`@ 0 NONE ${one}`), Rcode.NOERROR, type);
      assert.deepEqual(await zone.ask("@", type), [], type);
    }
    assert.equal(await zone.update("@ 60 DNAME example.net."), Rcode.REFUSED);
    assert.deepEqual(await zone.ask("a"), ["192.0.2.1"]);
    // Names that only the store has are hidden as well.
    assert.equal(await zone.update("x.b 60 A 192.0.2.2"), Rcode.NOERROR);
    assert.equal(await zone.update("b 60 DNAME example.net."), Rcode.REFUSED);
    assert.equal(await zone.update("x.b 0 ANY A", "b 60 DNAME example.net."), Rcode.NOERROR);
    assert.equal(await zone.update("b 0 ANY DNAME"), Rcode.NOERROR);
  });

  await t.test(
    "an update is served although the zone file is refused, and the file's fault remains",
    async () => {
      const zone = dynamicZone(v4, "refused");
      assert.equal(await zone.update("b 300 A 192.0.2.2"), Rcode.NOERROR);
      site.write("refused.zone", zoneText(8, "a A 192.0.2"));
      assert.equal(await zone.update("c 300 A 192.0.2.3"), Rcode.NOERROR);
      assert.deepEqual(await zone.ask("c"), ["192.0.2.3"]);
      assert.equal(await zone.update("d 300 A 192.0.2.4"), Rcode.NOERROR);
      assert.deepEqual(await zone.ask("d"), ["192.0.2.4"]);
      const zones = await runVerb(site, "zones", "--socket", site.socket);
      assert.match(zones.out, /refused\.example.*stale/);
    },
  );

  const edited = dynamicZone(v4, "edited");
  await t.test("a manual edit is merged with updates, and the serial rises", async () => {
    const { update, ask, serves, serial } = edited;
    assert.equal(await update("b 300 A 192.0.2.2"), Rcode.NOERROR);
    await serves("b", ["192.0.2.2"]);
    assert.equal(await serial(), 8);

    // Not yet taken up: an update goes on top of what is served, and the edit is not lost.
    site.write("edited.zone", zoneText(10, "a A 192.0.2.1", "c A 192.0.2.3"));
    assert.equal(await update("d 300 A 192.0.2.4"), Rcode.NOERROR);
    await serves("d", ["192.0.2.4"]);
    await serves("c", ["192.0.2.3"]);
    assert.deepEqual(await ask("b"), ["192.0.2.2"]);
    assert.equal(await serial(), 11);
    assert.equal(await update("e 300 A 192.0.2.5"), Rcode.NOERROR);
    await serves("e", ["192.0.2.5"]);
    assert.equal(await serial(), 12);

    site.write("edited.zone", zoneText(10, "f A 192.0.2.6"));
    assert.equal((await zoneVerb(site, "reload", "edited.example")).code, 0);
    assert.deepEqual([await ask("a"), await ask("f"), await serial()], [[], ["192.0.2.6"], 13]);
    assert.equal(await update("g 300 A 192.0.2.7"), Rcode.NOERROR);
  });

  await t.test("zone flush writes the updates to the file, and their rows are gone", async () => {
    const { update, serial } = dynamicZone(v4, "flushed");
    const count = async (event: string) =>
      (await metrics()).get(`azimuth_update_journal_total{event="${event}"}`) ?? 0;
    assert.equal((await zoneVerb(site, "flush", "flushed.example")).code, 0);
    const before = await count("appended");
    assert.equal(await update("b 300 A 192.0.2.2"), Rcode.NOERROR);
    assert.equal(await update("c 300 A 192.0.2.3"), Rcode.NOERROR);
    const rights = () => {
      const { uid, gid, mode } = statSync(site.path("flushed.zone"));
      return { uid, gid, mode };
    };
    if (process.getuid?.() === 0) chownSync(site.path("flushed.zone"), 53, 54);
    chmodSync(site.path("flushed.zone"), 0o664);
    const rightsBefore = rights();
    const flushed = await zoneVerb(site, "flush", "flushed.example");
    assert.deepEqual(rights(), rightsBefore);
    assert.deepEqual(flushed, { code: 0, said: "The file contains all updates.\n" });
    const store = openStoreReader(site.path("state"));
    assert.deepEqual([...readRRsetRows(store, zoneScope("flushed.example."))], []);
    store.close();
    assert.equal(await serial(), 9);
    const text = readFileSync(site.path("flushed.zone"), "utf8");
    assert.match(text, /SOA ns1\.flushed\.example\. \S+ 9 /);
    assert.equal(text.match(/^[bc]\.flushed\.example\. 300 IN A 192\.0\.2\.[23]$/gm)?.length, 2);
    assert.equal(await count("flushed"), 1);
    assert.equal((await count("appended")) - before, 2);

    // An edit that is not in force is not written over.
    assert.equal(await update("d 300 A 192.0.2.4"), Rcode.NOERROR);
    site.write("flushed.zone", `${text}e.flushed.example. 300 IN A 192.0.2\n`);
    const refused = await zoneVerb(site, "flush", "flushed.example");
    assert.equal(refused.code, 1);
    assert.match(refused.said, /has edits that are not in service/);
    assert.match(readFileSync(site.path("flushed.zone"), "utf8"), /IN A 192\.0\.2$/m);
  });

  await t.test("zone flush leaves a file alone that another zone reads", async () => {
    assert.equal(await dynamicZone(v4, "parked").update("b 300 A 192.0.2.2"), Rcode.NOERROR);
    const before = readFileSync(site.path("parked.zone"), "utf8");
    for (const name of ["parked", "linked"]) {
      const refused = await zoneVerb(site, "flush", `${name}.example`);
      assert.equal(refused.code, 1);
      assert.match(refused.said, /is also used by the zone/);
    }
    assert.equal(readFileSync(site.path("parked.zone"), "utf8"), before);
    const included = await zoneVerb(site, "flush", "included.example");
    assert.match(included.said, /is also used by the zone including\.example/);
  });

  await stop();
  await t.test(
    "a file that was edited while the server was down is served with its rows",
    async () => {
      site.write("edited.zone", zoneText(11, "f A 192.0.2.6"));
      rmSync(site.path(SAVED), { force: true });
      const again = dynamicZone((await startTestDaemon(site)).v4, "edited");
      const wanted = { a: [], b: [2], c: [], d: [4], e: [5], f: [6], g: [7] };
      for (const [name, last] of Object.entries(wanted)) {
        const addresses = last.map((one) => `192.0.2.${one}`);
        await again.serves(name, addresses);
      }
      assert.equal(await again.serial(), 15);
    },
  );
});
