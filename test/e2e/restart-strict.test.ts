// SPDX-License-Identifier: Apache-2.0
/** With a saved table a start is no stricter than a reload: it serves, and reports what is wrong. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, existsSync, readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { LAST_GOOD_NAME } from "../../src/reconciler/reload/last-good.ts";
import {
  createSite,
  runAzimuth,
  type Site,
  startProcess,
  startTestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { longTest } from "../support/long.ts";
import { freePort } from "../support/ports.ts";
import { LAUNCHER } from "../support/program.ts";
import { runVerb } from "../support/verbs.ts";

const ZONES = { "example.org": { file: "example.org.zone", allowTransfer: ["127.0.0.1"] } };

/** A site with a saved table, and without a last good configuration. */
async function savedSite(t: TestContext): Promise<Site> {
  const node = { api: `127.0.0.1:${await freePort()}`, log: { level: "info" } };
  const site = createSite(t, { node, zones: ZONES });
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.10"));
  const made = await runVerb(site, "compile", site.configFile);
  assert.equal(made.code, 0, made.out + made.err);
  return site;
}

/** Serves under a command that takes the state folder from it, and takes an edit all the same. */
async function servesUnder(site: Site, under: readonly string[]): Promise<void> {
  const server = await startProcess(site, 3, under);
  assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.10"]);
  assert.match(server.stderr(), /cannot write into the state folder .* the saved table is served/);
  const status = async () => {
    const run = await runVerb(site, "status", "-c", site.configFile);
    assert.equal(run.code, 0, run.err);
    return run.out;
  };
  await until("status says it", async () => /could not be saved/.test(await status()));
  const metrics = await (await fetch(`${server.url}/metrics`)).text();
  assert.match(metrics, /^azimuth_table_unsaved 1$/m);
  site.replace("example.org.zone", zoneText(2, "a A 192.0.2.11"));
  chmodSync(site.path("example.org.zone"), 0o644);
  await until("the edit is served", async () => {
    return (await ask(server.v4, "a.example.org."))[0] === "192.0.2.11";
  });
  server.child.kill("SIGTERM");
  assert.equal(await server.ended, 0);
}

test("a state folder on a full disk does not prevent the start", async (t) => {
  await servesUnder(await savedSite(t), ["sh", "-c", 'ulimit -f 0; exec "$@"', "sh"]);
});

/** Root may write everywhere. */
const NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];
const under = process.getuid?.() === 0 ? NOBODY : [];
const [command, ...words] = [...under, process.execPath, LAUNCHER, "--version"];
const skip = spawnSync(command!, words).status === 0 ? false : "nobody else can read this folder";

longTest("an unwritable state folder does not prevent the start", { skip }, async (t) => {
  const site = await savedSite(t);
  execFileSync("chmod", ["-R", "a+rX", site.folder]);
  chmodSync(site.path("state"), 0o555);
  await servesUnder(site, under);
  chmodSync(site.path("state"), 0o755);
});

test("without a last good configuration the saved table is served at the addresses in the file", async (t) => {
  const site = await savedSite(t);
  assert.ok(!existsSync(site.path(`state/${LAST_GOOD_NAME}`)));
  const sound = readFileSync(site.configFile, "utf8");
  site.replace("azimuth.yaml", `${sound}zonse: [\n`);
  const server = await startTestDaemon(site);
  assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.10"]);
  const ready = await server.api("/readyz");
  assert.equal(ready.status, 200);
  assert.match(
    ready.body.warnings.join(),
    /there is no last good one: only the saved table is served/,
  );
  const { body } = await server.api("/api/v1/status");
  assert.equal(body.zones, 1);
  assert.match(body.faults.join(), /azimuth\.yaml:/);
  assert.equal((await server.metrics()).get("azimuth_configuration_refused"), 1);
  // A zone that changed has to wait for the configuration that names it.
  site.replace("example.org.zone", zoneText(2, "a A 192.0.2.11"));
  assert.equal((await server.api("/api/v1/reload", "POST")).status, 422);
  assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.10"]);
  site.replace("azimuth.yaml", sound);
  await until("it is mended", async () => {
    return (await ask(server.v4, "a.example.org."))[0] === "192.0.2.11";
  });
  assert.deepEqual((await server.api("/readyz")).body.warnings, []);
});

test("if no address can be read, the start fails and gives the reason", async (t) => {
  const site = await savedSite(t);
  assert.ok(!existsSync(site.path(`state/${LAST_GOOD_NAME}`)));
  site.replace("azimuth.yaml", "node: { state: ./state, listen: [localhost] }\nzones: {}\n");
  const run = runAzimuth(site, ["serve", site.configFile]);
  assert.equal(await run.ended, 1);
  assert.match(run.stderr(), /saved table in .* cannot be served either, because node\.listen/);
});

longTest("an unavailable address and a lost certificate are skipped and reported", async (t) => {
  const site = await savedSite(t);
  const tls = { certificate: "cert.pem", key: "key.pem", listen: ["127.0.0.1:0"] };
  site.configure({ node: { listen: ["127.0.0.1:0", "192.0.2.1:5300"], tls }, zones: ZONES });
  const server = await startTestDaemon(site);
  assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.10"]);
  const warnings = (await server.api("/readyz")).body.warnings.join();
  assert.match(warnings, /192\.0\.2\.1:5300 .*this machine does not have the address/);
  assert.match(warnings, /TLS and HTTPS are not served: .*cert\.pem/);
});
