// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { openConfiguration } from "../../../../src/reconciler/reload/configuration.ts";
import { readLastGood } from "../../../../src/reconciler/reload/last-good.ts";
import { listChangesNeedingRestart } from "../../../../src/reconciler/reload/needs-restart.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { createFolder } from "../../../support/control.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../../support/daemon.ts";

test("a reload reports why it is refused, or what takes effect", async (t) => {
  const sections = {
    zones: { "example.org": { file: "example.org.zone" } },
    node: { watch: false },
  };
  const site = createSite(t, sections);
  site.write("example.org.zone", zoneText(1));
  const server = await startTestDaemon(site);
  await until("it is loaded", async () => (await server.api("/readyz")).status === 200);
  assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
  site.write("example.org.zone", "broken\n");
  const zone = await server.api("/api/v1/reload", "POST");
  assert.equal(zone.status, 422);
  assert.match(zone.body.reasons[0], /example\.org\.zone:1:/);
  assert.match(zone.body.detail, /^The configuration is in force, but/);
  // Whoever watches the server sees it, and its clients stay.
  const ready = await server.api("/readyz");
  assert.deepEqual([ready.status, ready.body.warnings.length], [200, 1]);
  assert.equal((await server.metrics()).get("azimuth_zones_stale"), 1);
  const stale = (await server.api("/api/v1/status")).body;
  assert.deepEqual(stale.staleZones, ["example.org."]);
  assert.match(stale.faults[0], /example\.org\.zone:1:/);
  site.write("azimuth.yaml", "zones: [\n");
  const config = await server.api("/api/v1/reload", "POST");
  assert.equal(config.status, 422);
  assert.match(config.body.reasons[0], /azimuth\.yaml/);
  assert.match(config.body.detail, /^The configuration was refused/);
  assert.equal((await server.metrics()).get("azimuth_configuration_refused"), 1);
  // Section node needs a restart: the reload fails, but the rest comes into force.
  site.configure({ ...sections, node: { watch: false, name: "other" } });
  site.write("example.org.zone", zoneText(2));
  const restart = await server.api("/api/v1/reload", "POST");
  assert.equal(restart.status, 422);
  assert.match(restart.body.reasons[0], /^node\.name: .* next start/);
  const { body } = await server.api("/api/v1/status");
  assert.equal(body.name, "test");
  assert.equal((await server.api("/api/v1/zones/example.org")).body.serial, 2);
});

test("removing most zones takes an explicit reload, not just a change on disk", async (t) => {
  const names = ["example.org", "example.net", "example.com"];
  const zones = Object.fromEntries(names.map((name) => [name, { file: "any.zone" }]));
  const site = createSite(t, { zones });
  site.write("any.zone", zoneText(1));
  const server = await startTestDaemon(site);
  await until("they are loaded", async () => (await server.api("/readyz")).status === 200);
  site.configure({ zones: { "example.org": { file: "any.zone" } } });
  const faults = async (): Promise<string[]> => (await server.api("/api/v1/status")).body.faults;
  await until("it is refused", async () => /CONFIG_ZONES_REMOVED/.test((await faults()).join()));
  assert.equal((await server.api("/api/v1/zones")).body.length, 3);
  // A restart of the control thread alone is nobody's word either.
  await server.daemon.threads.get("control")!.terminate();
  await until("it is back", async () => {
    const { body } = await server.api("/api/v1/status");
    const control = body.threads.find((one: { name: string }) => one.name === "control");
    return control.restarts === 1 && control.state === "running";
  });
  await until("it is refused", async () => /CONFIG_ZONES_REMOVED/.test((await faults()).join()));
  assert.match((await server.api("/api/v1/status")).body.digest, /^[0-9a-f]{32}$/);
  assert.equal((await server.api("/api/v1/zones")).body.length, 3);

  assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
  const { body: status } = await server.api("/api/v1/status");
  assert.deepEqual([status.zones, status.faults], [1, []]);
  const { body: turned } = await server.api("/api/v1/transitions");
  const about = turned.filter((one: { kind: string }) => one.kind === "server");
  assert.deepEqual(
    about.map((one: { subject: string; to: string }) => `${one.subject} ${one.to}`),
    ["configuration refused", "configuration loaded", "zones 2 removed"],
  );
});

test("the node section is compared with the running settings", () => {
  const api = { address: "127.0.0.1", port: 4711 };
  const running = { name: "a", api, watch: true } as never as Parameters<
    typeof listChangesNeedingRestart
  >[1];
  assert.deepEqual(listChangesNeedingRestart(running, running), []);
  assert.deepEqual(
    listChangesNeedingRestart({ ...running, api: { ...running.api!, port: 0 } }, running),
    [],
  );
  const other = { ...running, name: "b", stateFolder: "/other" };
  assert.deepEqual(listChangesNeedingRestart(other, running), ["node.name", "node.state"]);
  // What kernels are told of the node is in force with the reload.
  assert.deepEqual(listChangesNeedingRestart({ ...running, edns: {} as never }, running), []);
  assert.deepEqual(listChangesNeedingRestart({ ...running, api: null }, running), ["node.api"]);
  assert.deepEqual(listChangesNeedingRestart(running, { ...running, api: null }), ["node.api"]);
});

/** A configuration with the zone folder `old` and without a server; `keeps` save what was applied. */
function openAlone(t: TestContext, more = "") {
  const { folder, write } = createFolder(t);
  for (const name of ["a", "b", "c"]) write(`old/${name}.example`, "");
  const configFile = write("azimuth.yaml", `zoneFolders: [old]\n${more}`);
  const { node } = loadConfig(configFile, { defaultCountryFile: "" }).value!;
  const stateFolder = join(folder, "kept");
  const keeps: (() => unknown)[] = [];
  const transitions = createTransitionRing();
  const configuration = openConfiguration({
    data: { configFile, lastGood: null, node: { ...node, stateFolder } },
    composer: { extend: (state) => state },
    log: createLog({ thread: "test", level: "silent" }),
    transitions,
    servesSaved: false,
    onApply: (_, keep) => void keeps.push(keep),
  });
  configuration.begin();
  return { configuration, configFile, stateFolder, keeps, write, transitions };
}

test("a refusal and its end are one transition each, and do not quote the file", (t) => {
  const { configuration, configFile, transitions, write } = openAlone(t);
  for (const more of ["hunter2: 1\n", "hunter2: 1\n", "", ""]) {
    write("azimuth.yaml", `zoneFolders: [old]\n${more}`);
    configuration.reload(true);
  }
  const [refused, ...rest] = transitions.list();
  assert.equal(refused.to, "refused");
  assert.match(refused.reason.replace(configFile, ""), /^:2:\d+: CONFIG_[A-Z_]+$/);
  assert.deepEqual(
    rest.map(({ from, to }) => [from, to]),
    [["refused", "loaded"]],
  );
});

test("the folders of a refused configuration are listed again, since no events cover them", (t) => {
  const { configuration, write } = openAlone(t);
  write("new/a.example", "");
  write("azimuth.yaml", "zoneFolders: [new]\n");
  assert.equal(configuration.reload(false, new Set()), false);
  for (const name of ["b", "c"]) write(`new/${name}.example`, "");
  assert.equal(configuration.reload(false, new Set()), true);
  assert.equal(configuration.desired().zones.length, 3);
});

test("a failed save of the last good configuration is retried automatically", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { configFile, stateFolder, keeps } = openAlone(t);
  writeFileSync(stateFolder, "no folder");
  keeps[0]!();
  t.mock.timers.tick(10_000);
  rmSync(stateFolder);
  mkdirSync(stateFolder);
  assert.equal(readLastGood(stateFolder, configFile), null);
  t.mock.timers.tick(10_000);
  assert.equal(readLastGood(stateFolder, configFile)!.state.zones.length, 3);
});

test("a schedule begins once, also if the desired state was read after its time", (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: Date.parse("2030-01-01T00:00:00Z") });
  const { configuration, keeps } = openAlone(
    t,
    `pops: { fra: { latitude: 50, longitude: 8 } }
pools:
  web:
    endpoints:
      a: { pop: fra, v4: 192.0.2.1 }
      b: { pop: fra, v4: 192.0.2.2, active: { from: "2030-01-01T01:00:00Z" } }
`,
  );
  configuration.desired();
  configuration.checkPeriods();
  assert.equal(keeps.length, 1);
  t.mock.timers.tick(2 * 3_600_000);
  configuration.desired();
  configuration.checkPeriods();
  configuration.checkPeriods();
  assert.equal(keeps.length, 2);
});
