// SPDX-License-Identifier: Apache-2.0
/**
 * The whole loop of learning, in real time: clients resolve through Unbound and connect over links with delay,
 * agents measure these connections with ss, and the server moves the clients. Trials change their networks every
 * ten minutes, so it takes up to half an hour, with little processor time.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { connect } from "node:net";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { createSite, runAzimuth, startProcess, until, zoneText } from "../support/daemon.ts";
import { isAlone, netnsReason, runAlone } from "../support/netns.ts";
import { findDaemon } from "../support/peers/peers.ts";
import { range } from "../support/steering/many-policies.ts";
import { runVerb } from "../support/verbs.ts";

const TOKEN = "0123456789abcdef";
/** Frankfurt is nearer, and London faster. Delays are in each direction. */
const EDGES = {
  fra: { number: 1, delayMs: 45, latitude: 50.1, longitude: 8.7 },
  lhr: { number: 2, delayMs: 10, latitude: 51.5, longitude: -0.5 },
};
const CLIENTS = range(1024).map((i) => `10.${64 + (i >> 8)}.${i & 255}.1`);
const TTL_SECS = 20;
const PHASE_MS = 45 * 60_000;

const addressOf = (pop) => `192.0.2.${4 * EDGES[pop].number + 2}`;
const ip = (text) => execFileSync("ip", text.split(" "));

function startHelper(site, command, ...args) {
  const child = spawn(command, args, { stdio: ["pipe", "ignore", "inherit"] });
  site.atEnd(async () => child.kill("SIGKILL"));
}

/** A namespace with a web server and an agent, behind a link with delay. Gives the function that changes the delay. */
async function startEdge(site, pop) {
  const { number, delayMs } = EDGES[pop];
  const [namespace, near, far] = [`azimuth-${pop}-${process.pid}`, `${pop}-near`, `${pop}-far`];
  const [hub, control, gateway] = [
    site.path(pop),
    site.path(`${pop}.ctl`),
    `192.0.2.${4 * number + 1}`,
  ];
  ip(`netns add ${namespace}`);
  site.atEnd(async () => {
    spawnSync("sh", [
      "-c",
      `ip netns pids ${namespace} | xargs -r kill; ip netns delete ${namespace}`,
    ]);
  });

  for (const tap of [near, far]) ip(`tuntap add ${tap} mode tap`);
  startHelper(site, "vde_switch", "--hub", "--tap", near, "--sock", hub);
  await until("the hub listens", () => existsSync(`${hub}/ctl`));
  startHelper(
    site,
    "wirefilter",
    "-v",
    `${hub}:tap://${far}`,
    "-d",
    String(delayMs),
    "-M",
    control,
  );
  ip(`link set ${far} up`);
  await until("the link is open", () => String(ip(`link show ${far}`)).includes("LOWER_UP"));

  ip(`link set ${far} netns ${namespace}`);
  ip(`address add ${gateway}/30 dev ${near}`);
  ip(`link set ${near} up`);
  for (const command of [
    "link set lo up",
    `address add ${addressOf(pop)}/30 dev ${far}`,
    `link set ${far} up`,
    `route add default via ${gateway}`,
  ])
    ip(`-n ${namespace} ${command}`);

  const inside = ["ip", "netns", "exec", namespace];
  const web = "net.createServer((client) => client.on('error', () => {}).resume()).listen(80)";
  startHelper(site, ...inside, process.execPath, "-e", web);
  const setup = ["install-agent", TOKEN, "--config", site.path(`${pop}-agent/agent.yaml`)];
  const agent = runAzimuth(site, setup, site.folder, "ignore", inside);
  assert.equal(await agent.ended, 0, agent.stderr());
  return (ms) => void connect(control).end(`delay ${ms}\n`).resume();
}

function startUnbound(site, port) {
  site.write(
    "unbound.conf",
    `server:
  directory: "${site.folder}"
  chroot: ""
  username: ""
  pidfile: ""
  interface: 127.0.0.1
  use-syslog: no
  verbosity: 0
  access-control: 10.0.0.0/8 allow
  do-not-query-localhost: no
  local-zone: "test." nodefault
  module-config: "subnetcache iterator"
  send-client-subnet: 127.0.0.1
stub-zone:
  name: "cdn.test."
  stub-addr: 127.0.0.1@${port}
`,
  );
  startHelper(site, findDaemon("unbound"), "-d", "-c", site.path("unbound.conf"));
}

/** Each client resolves the name, and keeps a new connection until its next visit. Gives the part at each POP. */
function createClients(site) {
  const sockets = new Map();
  site.atEnd(async () => sockets.forEach((socket) => void socket.destroy()));
  const visit = async (client) => {
    const resolver = new Resolver();
    resolver.setServers(["127.0.0.1"]);
    resolver.setLocalAddress(client);
    const [host] = await resolver.resolve4("www.cdn.test");
    const socket = connect({ host, port: 80, localAddress: client });
    await once(socket, "connect");
    sockets.get(client)?.resetAndDestroy();
    sockets.set(
      client,
      socket.on("error", () => {}),
    );
    return host;
  };
  return async () => {
    const visits = CLIENTS.map((client, i) =>
      pause((i * TTL_SECS * 1000) / CLIENTS.length).then(() => visit(client).catch(() => null)),
    );
    const hosts = await Promise.all(visits);
    const partAt = (pop) => hosts.filter((host) => host === addressOf(pop)).length / hosts.length;
    return { fra: partAt("fra"), lhr: partAt("lhr") };
  };
}

const missing = ["unbound", "vde_switch", "wirefilter"].find((name) => findDaemon(name) === null);
const skip = missing ? `needs ${missing}: scripts/install-peers.sh --clients` : netnsReason();

test("clients reach the faster, farther POP, and leave it when it is slow", { skip }, async (t) => {
  if (!isAlone) {
    const { code, text } = await runAlone(t, import.meta.filename, []);
    for (const [line] of text.matchAll(/minute \d+.*/g)) t.diagnostic(line);
    assert.equal(code, 0, text);
    return;
  }

  const pops = Object.entries(EDGES);
  const site = createSite(t, {
    node: { log: { level: "info" } },
    pops: Object.fromEntries(
      pops.map(([pop, { latitude, longitude }]) => [pop, { latitude, longitude }]),
    ),
    maps: {
      world: { default: "EU", networks: { de: { prefixes: ["10.64.0.0/14"], location: "EU/DE" } } },
    },
    loads: { agent: { load: "connections", tokenFile: "token" } },
    pools: {
      www: {
        load: "agent",
        endpoints: Object.fromEntries(pops.map(([pop]) => [pop, { pop, v4: addressOf(pop) }])),
      },
    },
    policies: { www: { pool: "www", learn: "on", ttlSecs: TTL_SECS, ttlDegradedSecs: TTL_SECS } },
    zones: { "cdn.test": { file: "zone", steer: { www: "www" } } },
  });
  site.write("token", TOKEN);
  site.write("zone", zoneText(1));
  ip("route add local 10.64.0.0/14 dev lo");
  await startEdge(site, "fra");
  const delayLondon = await startEdge(site, "lhr");
  startUnbound(site, (await startProcess(site)).v4.port);

  const visitAll = createClients(site);
  const startedAt = Date.now();
  const reach = async (pop) => {
    const isReached = async () => {
      const parts = await visitAll();
      return parts[pop] > 0.95;
    };
    await until(`nearly all clients are at ${pop}`, isReached, PHASE_MS);
    t.diagnostic(
      `minute ${Math.round((Date.now() - startedAt) / 60_000)}: the clients are at ${pop}`,
    );
  };

  await reach("fra");
  await reach("lhr");
  assert.match(
    (await runVerb(site, "learning")).out,
    /net\/de .* fra +lhr +\d\d ms +\d\d ms +moved/,
  );
  delayLondon(75);
  await reach("fra");
});
