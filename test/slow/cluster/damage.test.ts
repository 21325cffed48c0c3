// SPDX-License-Identifier: Apache-2.0
/** What an operator sees of a server whose part in a cluster fails. */
import assert from "node:assert/strict";
import { mkdirSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { LAST_GOOD_NAME } from "../../../src/reconciler/reload/last-good.ts";
import { makeSelfSigned } from "../../../src/runtime/net/self-signed.ts";
import { createSite, runAzimuth, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

async function clusterOfOne(t: TestContext) {
  const port = await freePort();
  const files = { certificate: "cert.pem", key: "key.pem", ca: "cert.pem" };
  const cluster = { servers: { test: `127.0.0.1:${port}` }, ...files };
  const site = createSite(t, { node: { cluster }, zones: { "example.org": { file: "zone" } } });
  const { certificate, key } = makeSelfSigned(["test"]);
  site.write("cert.pem", certificate);
  site.write("key.pem", key);
  site.write("zone", zoneText(1, "www A 192.0.2.1"));
  return { site, port, cluster };
}

test("with a damaged log or a port in use the server stays ready, and commands give the reason", async (t) => {
  const { site, port } = await clusterOfOne(t);
  site.write("state/cluster/log/00000001.log", "not the beginning of a log");
  const other = createServer().listen(port, "127.0.0.1").unref();
  const { v4, api, stop } = await startTestDaemon(site);
  const fleetSays = (form: RegExp) =>
    until(`fleet says ${form}`, async () => form.test((await runVerb(site, "fleet")).err));
  await fleetSays(/is not participating in the cluster: .* is damaged at byte 0: stop the server/);
  await until("it is ready, with a warning", async () => {
    const { status, text } = await api("/readyz");
    return status === 200 && text.includes("raft is being restarted");
  });
  assert.deepEqual(await ask(v4, "www.example.org"), ["192.0.2.1"]);
  rmSync(site.path("state/cluster/log/00000001.log"));
  await fleetSays(/node\.cluster\): another program uses this address/);
  for (const words of [["fleet"], ["fleet", "remove", "other"]]) {
    const { code, out } = await runVerb(site, ...words);
    assert.deepEqual([code, out], [3, ""]);
  }
  other.close();
  await until("it takes part", async () => (await runVerb(site, "fleet")).code === 0);

  await t.test("lost files of the revision in force are restored", async () => {
    assert.equal((await runVerb(site, "apply", "azimuth.yaml", "--yes")).code, 0);
    await stop();
    rmSync(site.path("state/cluster/config"), { recursive: true });
    const again = await startTestDaemon(site);
    await until("it is in force", async () => (await runVerb(site, "fleet")).code === 0);
    assert.deepEqual(await ask(again.v4, "www.example.org"), ["192.0.2.1"]);
  });
});

test("a server with only a node section answers after its shared files are truncated or removed", async (t) => {
  const { site, cluster } = await clusterOfOne(t);
  site.configure({ node: { cluster } });
  site.write("git/zone", zoneText(1, "www A 192.0.2.2"));
  site.write("git/azimuth.yaml", "zoneFolders: [empty]\nzones:\n  example.org: { file: zone }\n");
  mkdirSync(site.path("git/empty"));
  const first = await startTestDaemon(site);
  await until("it takes part", async () => (await runVerb(site, "fleet")).code === 0);
  const applied = await runVerb(site, "apply", site.path("git/azimuth.yaml"), "--yes");
  assert.equal(applied.code, 0, applied.out + applied.err);
  await first.stop();

  site.write("state/cluster/config/azimuth.yaml", "zoneFolders: [empty]\n");
  for (const name of ["cluster/config/zone", LAST_GOOD_NAME]) rmSync(site.path(`state/${name}`));
  const second = await startTestDaemon(site);
  await until("it is in force", async () => (await runVerb(site, "reload")).code === 0);
  assert.deepEqual(await ask(second.v4, "www.example.org"), ["192.0.2.2"]);
  await second.stop();

  rmSync(site.path("state/cluster"), { recursive: true });
  const third = await startTestDaemon(site);
  await third.api("/api/v1/reload", "POST");
  assert.match((await third.api("/readyz")).text, /no revision yet/);
  assert.deepEqual(await ask(third.v4, "www.example.org"), ["192.0.2.2"]);
  site.write("git/zone", zoneText(2, "www A 192.0.2.3"));
  await until("it takes part", async () => (await runVerb(site, "fleet")).code === 0);
  assert.equal((await runVerb(site, "apply", site.path("git/azimuth.yaml"), "--yes")).code, 0);
  assert.deepEqual(await ask(third.v4, "www.example.org"), ["192.0.2.3"]);
});

test("a start that fails after the first thread is up ends the process", async (t) => {
  const { site } = await clusterOfOne(t);
  site.write("state/cluster/loaded", "1\n");
  site.write("state/cluster/config/azimuth.yaml", "zones: { example");
  site.write("state/table.azimuth", "cut short");
  site.write("state/configuration.last", "cut short");
  const { child, stderr } = runAzimuth(site, ["serve", site.configFile]);
  await until("it has ended", () => child.exitCode !== null);
  assert.equal(child.exitCode, 1);
  assert.match(stderr(), /CONFIG_YAML/);
});
