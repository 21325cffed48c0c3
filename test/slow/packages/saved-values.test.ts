// SPDX-License-Identifier: Apache-2.0
/** The last good configuration and the saved steering across versions of Node.js. */

import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { readSavedSteeringRules } from "../../../src/reconciler/service-host/saved-steering.ts";
import { createSite, type Site, startProcess, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const FILES = ["state/configuration.last", "state/steering.last"];

function configure(site: Site, port: number): void {
  site.configure({
    node: { listen: [`127.0.0.1:${port}`], log: { level: "info" } },
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: "EU" } },
    pools: { web: { endpoints: { one: { pop: "fra", v4: "192.0.2.1" } } } },
    policies: { web: { map: "world", pool: "web" } },
    zones: { "a.test": { file: "a.zone", steer: { www: "web" } } },
  });
}

function breakConfiguration(site: Site): void {
  site.write("azimuth.yaml", `${readFileSync(site.configFile, "utf8")}\nzonse: {}\n`);
}

/** Only a server with the last good configuration knows the zone's file, and so serves its edit. */
async function untilEditIsServed(site: Site, at: Parameters<typeof ask>[0], serial: number) {
  site.replace("a.zone", zoneText(serial, `edit A 203.0.113.${serial}`));
  const isServed = async () => (await ask(at, "edit.a.test"))[0] === `203.0.113.${serial}`;
  await until("the edit of the zone is served", isServed);
  return (await ask(at, "www.a.test"))[0];
}

async function stop(site: Site): Promise<void> {
  await until("the files are saved", () => FILES.every((name) => existsSync(site.path(name))));
  await until("it stops", async () => (await runVerb(site, "stop")).code === 0);
}

async function prepareSite(t: TestContext) {
  const site = createSite(t, {});
  configure(site, await freePort());
  site.write("a.zone", zoneText(1));
  await untilEditIsServed(site, (await startProcess(site)).v4, 2);
  await stop(site);
  breakConfiguration(site);
  return site;
}

/** The second octet is the version of V8's format, and V8 refuses a later one than its own. */
function imitateNewerNode(site: Site, end?: number): void {
  for (const file of FILES.map((name) => site.path(name)))
    writeFileSync(file, readFileSync(file).fill(99, 1, 2).subarray(0, end));
}

test("files of a newer Node.js are read, and unreadable ones are reported", async (t) => {
  const site = await prepareSite(t);
  imitateNewerNode(site);
  assert.equal(readSavedSteeringRules(site.path("state")).length, 1);
  assert.equal(await untilEditIsServed(site, (await startProcess(site)).v4, 3), "192.0.2.1");
  await stop(site);

  // Without its end, a file is what 0.5.0 writes.
  imitateNewerNode(site, -1);
  const server = await startProcess(site);
  for (const name of FILES) {
    const problem = new RegExp(`${name} cannot be read: .* newer Node\\.js`);
    await until(`${name} is reported`, () => problem.test(server.stderr()));
  }
});
