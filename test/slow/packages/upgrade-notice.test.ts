// SPDX-License-Identifier: Apache-2.0
/** However a server of an earlier release is upgraded, it names what it treats differently. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { stringify } from "yaml";
import { version } from "../../../src/base/system/version.ts";
import { findPreviousRelease } from "../../../src/features/upgrade/previous-release.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { changeFiles, createCluster, isWhole } from "../../support/cluster.ts";
import {
  countryMmdb,
  createSite,
  httpRequest,
  runAzimuth,
  type Site,
  startProcess,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import {
  earlierProgram,
  lacksCommit,
  RELEASES,
  startEarlier,
} from "../../support/packages/earlier-version.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";
import { startAliasResolver } from "../../support/zones/alias-resolver.ts";

const skip = Object.values(RELEASES).map(lacksCommit).find(Boolean) ?? false;

const RENDEZVOUS = /since 0\.4\.0, `rendezvous` .* Names: www\.a\.test\./;
const PROBE_HOST = /`host` of its probe.* Endpoints: cdn\/one\. Names: cdn\.a\.test\./;

/** All releases accept these sections. No change concerns `plain`. */
async function prepareSite(t: TestContext) {
  const resolver = await startAliasResolver(t, {});
  const site = createSite(t, {});
  const many = Array.from({ length: 40 }, (_, i) => [`e${i}`, { pop: "fra", v4: `192.0.2.${i}` }]);
  const steer = { www: "web", plain: "plain", cdn: { policy: "cdn", types: ["CNAME"] } };
  const sections = {
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { country: site.path("world.mmdb"), default: "EU" } },
    probes: { site: { kind: "http", port: await freePort(), host: "www.a.test" } },
    pools: {
      web: { endpoints: Object.fromEntries(many) },
      plain: { endpoints: Object.fromEntries(many.slice(0, 2)) },
      cdn: { probes: ["site"], endpoints: { one: { pop: "fra", target: "edge.cdn.test" } } },
    },
    policies: Object.fromEntries(
      ["web", "plain", "cdn"].map((pool) => [pool, { map: "world", pool }]),
    ),
    zones: { "a.test": { file: "a.zone", steer } },
  };
  const node = { resolvers: [resolver.address] };

  site.configure({ ...sections, node });
  site.write("a.zone", zoneText(1));
  site.write("world.mmdb", countryMmdb({ "85.0.0.0/8": "DE" }));
  return { site, sections, node };
}

const untilSteering = (port: number) =>
  until("it steers", async () => (await ask({ host: "127.0.0.1", port }, "www.a.test")).length > 0);

async function run(site: Site, line: string): Promise<string> {
  const { code, out, err } = await runVerb(site, ...line.split(" "));
  assert.equal(code, 0, `${line}: ${out}${err}`);
  return out + err;
}

async function startRelease(site: Site, release: keyof typeof RELEASES): Promise<void> {
  const { port } = await startEarlier(earlierProgram(RELEASES[release]), site);
  await until("it is ready", () => run(site, "status"));
  await untilSteering(port);
}

const readUpgrade = (socket: string) =>
  until("the differences are known", async () => {
    const { status, body } = await httpRequest("http://localhost/api/v1/upgrade", "GET", socket);
    return status === 200 && !body.isComparing && body;
  });

const readNotice = (site: Site, config = site.configFile) =>
  until("the troubles have the notice", async () => {
    const text = await run(site, `troubles -c ${config}`);
    return text.includes("since the upgrade") && text;
  });

test("azimuth upgrade prints the affected names, and the troubles list them for a week", {
  skip,
}, async (t) => {
  const { site } = await prepareSite(t);
  await startRelease(site, "0.3.0");
  // The successor is no child of this process.
  site.atEnd(() => runVerb(site, "stop"));
  for (const line of [
    "pool add rented endpoints.one.pop=fra endpoints.one.host=lb.cdn.test",
    "policy add rented map=world pool=rented",
    "steer add rented.a.test policy=rented",
    "policy add cache map=world pool=plain picker=name",
    "steer add cache.a.test policy=cache",
    "record set a.test shop ALIAS cache.a.test.",
  ])
    await run(site, line);

  // As the Debian package calls it.
  const upgrade = runAzimuth(site, ["upgrade", "--config", site.configFile, "--wait", "300"]);
  assert.equal(await upgrade.ended, 0, upgrade.stderr());
  const printed = upgrade.stderr();
  assert.match(printed, RENDEZVOUS);
  assert.match(printed, PROBE_HOST);
  assert.match(printed, /own TTL.* Endpoints: rented\/one\. Names: rented\.a\.test\./);
  assert.match(printed, /`picker: name`.* Names: shop\.a\.test\./);
  assert.equal(printed.match(/since 0\./g)!.length, 4, printed);

  await run(site, "steer add later.a.test policy=web");
  await run(site, "stop");
  assert.equal(findPreviousRelease(site.path("state")), version);
  const restarted = await startTestDaemon(site);
  assert.match(await readNotice(site), RENDEZVOUS, "without the name that was added later");

  await restarted.stop();
  const saved = JSON.parse(readFileSync(site.path("state/upgrade.json"), "utf8"));
  site.write("state/upgrade.json", JSON.stringify({ ...saved, atMs: saved.atMs - 8 * 86_400_000 }));
  await startTestDaemon(site);
  assert.equal((await readUpgrade(site.socket)).differences.length, 4);
  assert.doesNotMatch(await run(site, "troubles"), /since the upgrade/);
});

test("a restart logs the changes of the releases since the one that ran last", {
  skip,
}, async (t) => {
  const { site, sections, node } = await prepareSite(t);

  for (const [release, changes] of [
    ["0.2.0", ["0.3.0", "0.4.0", "0.4.0"]],
    ["0.4.0", []],
    ["0.3.0", ["0.4.0", "0.4.0"]],
  ] as const) {
    // 0.2.0 looks up no targets, and lacks the option.
    site.configure(release === "0.2.0" ? sections : { ...sections, node });
    await startRelease(site, release);
    await run(site, "stop");

    site.configure({ ...sections, node: { ...node, log: { level: "info" } } });
    const server = await startProcess(site);
    await readUpgrade(site.socket);
    await run(site, "stop");
    await server.ended;
    assert.deepEqual(
      [...(server.stderr().match(/(?<=upgrade: since )[\d.]+/g) ?? [])],
      changes,
      release,
    );
    assert.equal(PROBE_HOST.test(server.stderr()), changes.length > 0, release);
  }
});

test("an upgraded 0.4.0 service gets notices about its command probes, latencies, records and unit", {
  skip: skip || (process.getuid!() !== 0 && "needs root"),
}, async (t) => {
  const site = createSite(t, {});
  const endpoints = { one: { pop: "fra", v4: "192.0.2.1" } };
  site.configure({
    node: {
      listen: [`127.0.0.1:${await freePort()}`],
      commands: "/usr/bin",
      log: { level: "info" },
    },
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: "EU", latency: site.path("latency.csv") } },
    probes: { own: { kind: "command", command: ["true"] } },
    pools: { probed: { probes: ["own"], endpoints }, plain: { endpoints } },
    policies: { probed: { pool: "probed" }, fast: { pool: "plain", scorer: "rtt" } },
    zones: { "a.test": { file: "a.zone", steer: { www: "probed", fast: "fast" } } },
  });
  site.write("latency.csv", "10.1.1.1,fra,5,20\n".repeat(20));
  // The second record only has the octets of that type in its data.
  site.write("a.zone", zoneText(1, "me TYPE65453 \\# 2 0001", "other TYPE65400 \\# 4 ffad0001"));

  const rights = ["--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service"];
  const asService = ["env", `NOTIFY_SOCKET=${site.path("systemd")}`, "setpriv", ...rights];
  const released = earlierProgram(RELEASES["0.4.0"]);
  site.atEnd(() => runVerb(site, "stop"));
  const startReleased = async () => {
    const [program, ...words] = [
      ...asService,
      process.execPath,
      released,
      "serve",
      site.configFile,
    ];
    const child = spawn(program!, words, { stdio: "ignore" });
    site.atEnd(async () => child.kill("SIGKILL"));
    await until("it is ready", () => run(site, "status"));
  };
  const assertNotices = (text: string) => {
    assert.match(text, /except CAP_NET_RAW\. Endpoints: probed\/one\. Names: www\.a\.test\./);
    assert.match(text, /follows its header.* Names: fast\.a\.test\./);
    assert.match(text, /REFLECT.* Names: me\.a\.test\./);
    assert.match(text, /stopped after SIGTERM/);
    assert.doesNotMatch(text, /XDP|requireForce|1\/32|CAP_NET_RAW again/);
  };

  await startReleased();
  const upgrade = runAzimuth(site, ["upgrade", "--config", site.configFile, "--wait", "300"]);
  assert.equal(await upgrade.ended, 0, upgrade.stderr());
  assertNotices(upgrade.stderr());
  await run(site, "stop");

  await startReleased();
  await run(site, "stop");
  const restarted = await startProcess(site, 1, asService);
  await readUpgrade(site.socket);
  await run(site, "stop");
  await restarted.ended;
  assertNotices(restarted.stderr());
});

test("a voter and a follower report upgrade notices for the configuration from their cluster", {
  skip,
}, async (t) => {
  const { site, sections, node } = await prepareSite(t);
  const more = () => [`resolvers: ${JSON.stringify(node.resolvers)}`];
  const cluster = await createCluster({ folder: site.path("cluster"), names: ["ns1"], more }, [
    "edge",
  ]);
  site.atEnd(() => cluster.endAll());
  makeSubscriber(cluster, "edge", { follow: ["ns1"] });
  const servers = ["edge", "ns1"];

  for (const name of servers) cluster.start(name, earlierProgram(RELEASES["0.3.0"]));
  await cluster.until("ns1", isWhole);
  await changeFiles(cluster, "ns1", 0, {
    "azimuth.yaml": stringify(sections),
    "a.zone": zoneText(1),
  });
  for (const name of servers) await untilSteering(cluster.port(name));

  for (const name of servers) {
    await cluster.end(name, "SIGTERM");
    cluster.start(name);
    const { differences } = await readUpgrade(join(stateFolder(cluster, name), "control.sock"));
    assert.equal(differences.length, 2, name);

    const notice = await readNotice(site, cluster.config(name));
    assert.match(notice, RENDEZVOUS);
    assert.match(notice, PROBE_HOST);
  }
});
