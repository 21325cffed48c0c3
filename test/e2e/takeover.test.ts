// SPDX-License-Identifier: Apache-2.0
/** A single server takes the journals and challenges of a released version into its store. */
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { dynamicSite, dynamicZone } from "../support/zones/dynamic-zone.ts";
import { journalOf } from "../support/zones/journals.ts";

const NAMES = ["plain", "edited", "unraised", "damaged", "again"];
const FILE = zoneText(10, "www A 192.0.2.1", "gone A 192.0.2.2");
const VALUE = "v".repeat(43);
const UPDATES = [
  ["+new 60 A 192.0.2.3", `+_acme-challenge 5 TXT ${VALUE}`],
  ["-gone 300 A 192.0.2.2"],
];

test("the journals of a released version are moved into the store", async (t) => {
  const site = dynamicSite(t, NAMES);
  const journalPath = (name: string): string => `state/updates/${name}.example.jnl`;
  const hasJournal = (name: string): boolean => existsSync(site.path(journalPath(name)));
  const putJournal = (name: string, ...updates: readonly (readonly string[])[]): void =>
    site.write(journalPath(name), journalOf(`${name}.example.`, FILE, ...updates));
  for (const name of NAMES) {
    site.write(`${name}.zone`, FILE);
    putJournal(name, ...UPDATES);
  }
  site.write("edited.zone", zoneText(20, "gone A 192.0.2.2", "hand A 192.0.2.4"));
  site.write("unraised.zone", zoneText(10, "new CNAME www.example.net."));
  const challenge = {
    name: "_acme-challenge.again.example.",
    zone: "again.example.",
    value: VALUE,
  };
  const challenges = [{ ...challenge, until: "2020-01-01T00:00:00.000Z", beside: [] }];
  site.write("state/challenges.json", JSON.stringify({ version: 1, challenges }));
  // So the server gets as far as one that is killed between the transaction and the rename.
  site.write("state/updates.taken", "");
  let server = await startTestDaemon(site);
  const zone = (name: string) => dynamicZone(server.v4, name);
  const warnings = async (): Promise<string> => (await server.api("/readyz")).text;
  const unmerged = (name: string): string[] => globSync(site.path(`state/unmerged/${name}.*`));

  await t.test("journals are served completely, with their serials", async () => {
    await until("the rename has failed", async () => /not in the store yet/.test(await warnings()));
    for (const name of ["plain", "edited"]) {
      assert.deepEqual(await zone(name).ask("new"), ["192.0.2.3"]);
      assert.deepEqual(await zone(name).ask("gone"), []);
    }
    assert.deepEqual(await zone("edited").ask("hand"), ["192.0.2.4"]);
    const serials = ["plain", "edited", "unraised"].map((name) => zone(name).serial());
    assert.deepEqual(await Promise.all(serials), [12, 22, 13]);
  });

  await t.test(
    "records that conflict with a later edit are reported until their file is removed",
    async () => {
      const [file = ""] = unmerged("unraised");
      assert.match(readFileSync(file, "utf8"), /^new\.unraised\.example\. 60 IN A 192\.0\.2\.3$/m);
      assert.ok((await warnings()).includes(file));
      rmSync(file);
      await until("the warning ends", async () => !(await warnings()).includes(file));
    },
  );

  assert.equal(await zone("plain").update("new 0 ANY A"), 0);
  assert.equal(
    await zone("again").update("www 0 ANY A", "www 60 A 192.0.2.5", "b 60 A 192.0.2.6"),
    0,
  );
  await server.stop();
  rmSync(site.path("state/updates.taken"));
  // An old version has run meanwhile: it has continued one journal, and begun another one.
  putJournal("plain", ...UPDATES, ["+later 60 A 192.0.2.7"]);
  putJournal("again", ["-www 300 A 192.0.2.1", "+www 60 A 192.0.2.8"]);
  const damaged = journalOf("damaged.example.", FILE, ["+x 60 A 192.0.2.9"], ["+y 60 A 192.0.2.9"]);
  damaged[100]! ^= 1;
  site.write(journalPath("damaged"), damaged);
  server = await startTestDaemon(site);

  await t.test("journals are imported only once, even if they reappear", async () => {
    await until("they are gone", () => NAMES.filter(hasJournal).join() === "damaged");
    assert.deepEqual(await zone("plain").ask("new"), []);
    assert.deepEqual(await zone("plain").ask("later"), ["192.0.2.7"]);
    assert.deepEqual([await zone("plain").serial(), await zone("edited").serial()], [14, 22]);
    assert.deepEqual(unmerged("unraised"), []);
  });

  await t.test("a journal written after a rollback wins as the later change", async () => {
    assert.deepEqual(await zone("again").ask("www"), ["192.0.2.8"]);
    assert.deepEqual(await zone("again").ask("b"), ["192.0.2.6"]);
    assert.ok((await zone("again").serial()) > 13);
    assert.match(readFileSync(unmerged("again")[0]!, "utf8"), /^www\.\S+ 60 IN A 192\.0\.2\.5$/m);
  });

  await t.test("an old challenge still expires", async () => {
    const records = () => zone("again").ask("_acme-challenge", "TXT");
    await until("it has", async () => (await records()).length === 0);
    assert.equal(existsSync(site.path("state/challenges.json")), false);
    assert.deepEqual((await server.api("/api/v1/acme")).body, []);
  });

  await t.test(
    "a damaged journal keeps its zone unchanged until the journal is removed",
    async () => {
      const state = async () => (await server.api("/api/v1/zones/damaged.example")).body;
      await until("it is reported", async () => /ZONE_UPDATES_BROKEN/.test((await state()).faults));
      assert.deepEqual(await zone("damaged").ask("new"), ["192.0.2.3"]);
      rmSync(site.path(journalPath("damaged")));
      await until("the zone is loaded", async () => (await state()).state === "loaded");
      assert.equal(await zone("damaged").update("z 60 A 192.0.2.9"), 0);
    },
  );
});
