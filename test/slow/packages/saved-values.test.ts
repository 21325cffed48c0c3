// SPDX-License-Identifier: Apache-2.0
/** The last good configuration and the saved steering after damage, and after an upgrade. */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { createSite, type Site, startProcess, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { skipUnlessLong } from "../../support/long.ts";
import {
  earlierProgram,
  lacksCommit,
  RELEASES,
  startEarlier,
} from "../../support/packages/earlier-version.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const FILES = ["state/configuration.last", "state/steering.last"];

function configure(site: Site, port: number, v4: string): void {
  site.configure({
    // 0.3.0 does not know `requireForce`.
    node: { listen: [`127.0.0.1:${port}`], log: { level: "info" }, requireForce: undefined },
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: "EU" } },
    pools: { web: { endpoints: { one: { pop: "fra", v4 } } } },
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

async function stop(site: Site, files = FILES): Promise<void> {
  await until("the files are saved", () => files.every((name) => existsSync(site.path(name))));
  await until("it stops", async () => (await runVerb(site, "stop")).code === 0);
}

async function prepareSite(t: TestContext) {
  const site = createSite(t, {});
  configure(site, await freePort(), "192.0.2.1");
  site.write("a.zone", zoneText(1));
  return site;
}

test("unreadable files are reported", async (t) => {
  const site = await prepareSite(t);
  await untilEditIsServed(site, (await startProcess(site)).v4, 2);
  await stop(site);
  breakConfiguration(site);

  for (const name of FILES) site.write(name, readFileSync(site.path(name), "utf8").slice(0, -1));
  const server = await startProcess(site);
  for (const name of FILES) {
    const problem = `${name} cannot be read: it is damaged`;
    await until(`${name} is reported`, () => server.stderr().includes(problem));
  }
});

for (const release of ["0.3.0", "0.5.0"] as const) {
  test(`a start with an error serves the configuration that ${release} has saved last`, {
    skip: (release === "0.3.0" && skipUnlessLong) || lacksCommit(RELEASES[release]),
  }, async (t) => {
    const site = await prepareSite(t);
    const address = await startEarlier(earlierProgram(RELEASES[release]), site);
    await untilEditIsServed(site, address, 2);
    // 0.3.0 saves its steering only in some cases.
    await stop(site, release === "0.3.0" ? FILES.slice(0, 1) : FILES);
    breakConfiguration(site);

    const server = await startProcess(site);
    assert.equal(await untilEditIsServed(site, server.v4, 3), "192.0.2.1");
    assert.doesNotMatch(server.stderr(), /cannot be read|is damaged/);
  });
}
