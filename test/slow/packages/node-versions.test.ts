// SPDX-License-Identifier: Apache-2.0
/**
 * The installed package on other versions of Node.js: serve, steer, change, sign, back up, and form a
 * cluster. scripts/install-peers.sh installs the oldest and the newest one that `engines` allows.
 */

import assert from "node:assert/strict";
import { execFile, execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, launcherEnv, type Site, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { askSigned, keysOf, validate } from "../../support/dnssec/validate.ts";
import { isLong } from "../../support/long.ts";
import { install, skipInstall } from "../../support/packages/install.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";

const NODES = globSync(`${process.env["AZIMUTH_TEST_NODES"] ?? "/opt/azimuth-nodes"}/*/bin/node`);
const skip = skipInstall || (NODES.length === 0 && "no other Node.js is installed");

/** A version of Node.js and the launcher. */
type Program = readonly [node: string, launcher: string];

const sectionsFor = (port: number) => ({
  pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
  probes: { web: { kind: "http", port, path: "/" } },
  pools: {
    web: {
      probes: ["web"],
      endpoints: {
        fra: { pop: "fra", v4: "192.0.2.1", probeAddress: "127.0.0.1" },
        iad: { pop: "iad", v4: "192.0.2.2", probeAddress: "127.0.0.1" },
      },
    },
  },
  maps: { world: { country: "default", granularity: "country", default: "EU" } },
  policies: { www: { map: "world", pool: "web" } },
  zones: { "example.org": { file: "zone", steer: { www: "www" }, dnssec: "on" } },
});

/** Networks that the bundled database knows as German and as American. */
const [GERMANY, USA] = ["53.0.0.0/24", "12.0.0.0/24"];

async function command([node, launcher]: Program, site: Site, ...args: string[]): Promise<void> {
  const options = { cwd: site.folder, env: launcherEnv() };
  const { stderr } = await promisify(execFile)(node, [launcher, ...args], options);
  assert.doesNotMatch(stderr, /\(node:\d+\)/, "no warning of Node.js");
}

async function serve([node, launcher]: Program, site: Site) {
  const child = spawn(node, [launcher, "serve", site.configFile], { env: launcherEnv() });
  const closed = once(child, "close");
  site.atEnd(async () => child.kill("SIGKILL"));
  let log = "";
  child.stderr.on("data", (part) => {
    log += part;
  });
  const line = await until("it listens", () => {
    assert.equal(child.exitCode, null, log);
    return /^.*"listening".*\n/m.exec(log)?.[0] ?? null;
  });
  async function stop(): Promise<void> {
    child.kill("SIGTERM");
    assert.deepEqual(await closed, [0, null], log);
    assert.match(log, /"kernel native, pump native"/);
    for (const one of log.trim().split("\n")) {
      assert.match(one, /^\{.*"level":"(info|warn)".*\}$/, "the log is JSON, without errors");
    }
  }
  return { server: JSON.parse(line).udp[0] as BoundAddress, stop };
}

/** Waits for the address, and gives the keys with which it validates. */
async function servesSigned(server: BoundAddress, name: string, address: string, subnet = GERMANY) {
  const [keys, reply] = await until(`${name} is ${address}, and signed`, async () => {
    const keys = await keysOf(server, "example.org");
    const reply = await askSigned(server, `${name}.example.org`, "A", subnet.split("/")[0]);
    return keys.length > 0 && reply?.answers[0]?.data === address && ([keys, reply] as const);
  });
  assert.equal(validate(reply, keys), null);
  return keys;
}

async function runAlone(t: TestContext, program: Program): Promise<void> {
  const web = await startWeb(t);
  const site = createSite(t, { node: { log: { level: "info" } }, ...sectionsFor(web.port) });
  site.write("zone", zoneText(1));
  await command(program, site, "check", "azimuth.yaml");
  const { server, stop } = await serve(program, site);
  await servesSigned(server, "www", "192.0.2.1", GERMANY);
  const keys = await servesSigned(server, "www", "192.0.2.2", USA);
  await command(program, site, "drain", "fra");
  assert.deepEqual(await ask(server, "www.example.org", "A", GERMANY), ["192.0.2.2"]);
  await command(program, site, "record", "set", "example.org", "new", "A", "192.0.2.3");
  assert.deepEqual(await ask(server, "new.example.org"), ["192.0.2.3"]);
  await command(program, site, "backup", "backup.tar.gz");
  await stop();

  const other = createSite(t, {});
  await command(program, other, "restore", site.path("backup.tar.gz"), "--force");
  const restored = await serve(program, other);
  assert.deepEqual(await servesSigned(restored.server, "new", "192.0.2.3"), keys);
  await servesSigned(restored.server, "www", "192.0.2.2", GERMANY);
  await restored.stop();
}

async function runCluster(t: TestContext, program: Program): Promise<void> {
  const web = await startWeb(t);
  const site = createSite(t, sectionsFor(web.port));
  site.write("zone", zoneText(1));
  site.write("secret", randomBytes(32).toString("base64"));
  const names = ["ns1", "ns2"];
  const cluster = await createCluster({
    folder: site.path("servers"),
    names,
    inside: (_, command) => [...program, ...command.slice(command.indexOf("serve"))],
    more: () => [`signing: { secretFile: ${site.path("secret")} }`],
  });
  site.atEnd(cluster.endAll);
  for (const name of names) cluster.start(name);
  for (const name of names) await cluster.until(name, isWhole);
  await command(program, site, "apply", "azimuth.yaml", "--yes", "-c", cluster.config("ns1"));
  const servers = names.map((name) => ({ host: "127.0.0.1", port: cluster.port(name) }));
  for (const server of servers) await servesSigned(server, "www", "192.0.2.2", USA);
  const record = ["example.org", "new", "A", "192.0.2.3"];
  await command(program, site, "record", "set", ...record, "-c", cluster.config("ns2"));
  for (const server of servers) await servesSigned(server, "new", "192.0.2.3");
}

test("HTTP probes have the same results on other versions of Node.js", { skip }, async () => {
  const file = join(import.meta.dirname, "../../unit/steering/plugins/http-line.test.ts");
  for (const node of NODES) await promisify(execFile)(node, [file], { env: {} });
});

test("the installed package works on other versions of Node.js", { skip }, async (t) => {
  const home = await install(t);
  const folder = join(home, "node_modules/azimuth-dns");
  const versions = NODES.map((node) => execFileSync(node, ["--version"]).toString().trim());
  const { engines } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  assert.ok(versions.includes(`v${engines.node.slice(2)}.0`), `${versions}: the oldest is missing`);
  for (const [i, node] of NODES.entries()) {
    const program = [node, join(folder, "bin/azimuth.mjs")] as const;
    await t.test(`${versions[i]}, one server`, (t) => runAlone(t, program));
    if (isLong) await t.test(`${versions[i]}, a cluster`, (t) => runCluster(t, program));
  }
});
