// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth announce` with real daemons other than the BIRD of test/e2e/anycast.test.ts, killed processes,
 * and several sites that would leave together.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawnSync } from "node:child_process";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { createSite, httpRequest, type Site, until, zoneText } from "../support/daemon.ts";
import { longTest } from "../support/long.ts";
import { createNet, type Net } from "../support/netns.ts";
import {
  ANYCAST,
  ANYCAST_V6,
  bgpReason,
  findBgpProgram,
  PREFIX,
  PREFIX_V6,
  runInside,
  runVerb,
  startBird,
  startRouter,
} from "../support/peers/bgp.ts";
import { LAUNCHER } from "../support/program.ts";

const DELAYS = { upSecs: 0, downSecs: 1 };

function createAnycastSite(t: TestContext, net: Net, anycast: object): Site {
  net.ip(net.server, "address", "add", `${ANYCAST}/32`, "dev", "lo");
  net.ip(net.server, "address", "add", `${ANYCAST_V6}/128`, "dev", "lo");
  const site = createSite(t, {
    node: {
      listen: [`${ANYCAST}:53`, `[${ANYCAST_V6}]:53`],
      api: "off",
      limits: { tableMiB: 16 },
      anycast: { prefixes: [PREFIX], ...DELAYS, ...anycast },
    },
    zones: { "example.org.": { file: "org.zone" } },
  });
  site.write("org.zone", zoneText(1));
  return site;
}

/** Resolves when the server reports this state, for such a reason. */
function reports(site: Site, state: string, reason = /^/): Promise<unknown> {
  return until(`the state is ${state}`, async () => {
    const asked = httpRequest("http://localhost/api/v1/status", "GET", site.socket);
    const anycast = (await asked.catch(() => null))?.body.anycast;
    return anycast?.state === state && reason.test(anycast.reason);
  });
}

const kill = async (child: ChildProcess): Promise<void> => {
  const ended = new Promise((done) => child.once("exit", done));
  child.kill("SIGKILL");
  await ended;
};

test("GoBGP announces beside the route of another site, and after its own restart", {
  skip: bgpReason("gobgpd", "gobgp"),
}, async (t) => {
  const net = createNet(t);
  const site = createAnycastSite(t, net, { through: "gobgp" });
  site.write(
    "gobgp.toml",
    `[global.config]
      as = 64512
      router-id = "${net.server.v4}"
    [[neighbors]]
      [neighbors.config]
        neighbor-address = "${net.client.v4}"
        peer-as = 64500
      [neighbors.timers.config]
        connect-retry = 1
        idle-hold-time-after-reset = 1
`,
  );
  const startGobgp = () =>
    runInside(t, net, net.server, [
      "gobgpd",
      "-f",
      site.path("gobgp.toml"),
      "--api-hosts",
      ":50051",
    ]);
  const gobgp = startGobgp();
  const router = startRouter(t, net, site, { hasOtherSite: true });
  await until("GoBGP has learned the other route", () => {
    const [ip, args] = net.inside(net.server, findBgpProgram("gobgp")!, "global", "rib");
    return spawnSync(ip, args, { encoding: "utf8" }).stdout.includes(PREFIX);
  });
  const server = runVerb(t, net, "serve", site.configFile);
  const announcer = runVerb(t, net, "announce", site.configFile);
  await router.has(1);
  await kill(gobgp);
  await router.has(0);
  startGobgp();
  await router.has(1);
  // The route outlives the process that has set it, and the next one knows it.
  await kill(announcer);
  await kill(server);
  await pause(2000);
  assert.equal(router.count(), 1);
  runVerb(t, net, "announce", site.configFile);
  await router.has(0);
});

/** ExaBGP with one neighbour for each entry: the family of the session, and those of its routes. */
function startExabgp(
  t: TestContext,
  net: Net,
  site: Site,
  sessions: readonly (readonly ["v4" | "v6", string])[],
): void {
  const neighbors = sessions.map(
    ([over, families]) => `neighbor ${net.client[over]} {
      router-id ${net.server.v4}; local-address ${net.server[over]}; local-as 64512; peer-as 64500;
      family { ${families} }
      api { processes [ azimuth ]; }
    }`,
  );
  const announcer = `process azimuth {
    run ${process.execPath} ${LAUNCHER} announce ${site.configFile};
    encoder text;
  }`;
  site.write("exabgp.conf", [announcer, ...neighbors].join("\n"));
  const env = { exabgp_daemon_user: "root", exabgp_api_cli: "false" };
  runInside(t, net, net.server, ["exabgp", site.path("exabgp.conf")], env);
}

const BOTH = { prefixes: [PREFIX, PREFIX_V6] };
const WITH_EXABGP = { skip: bgpReason("exabgp") };

test("ExaBGP announces each family in a session of its own", WITH_EXABGP, async (t) => {
  const net = createNet(t);
  const site = createAnycastSite(t, net, { through: "exabgp", ...BOTH });
  startExabgp(t, net, site, [
    ["v4", "ipv4 unicast;"],
    ["v6", "ipv6 unicast;"],
  ]);
  const router = startRouter(t, net, site, { v6Over: "v6" });
  const server = runVerb(t, net, "serve", site.configFile);
  await router.has(2);
  await reports(site, "announced");
  await kill(server);
  await router.has(0);
  runVerb(t, net, "serve", site.configFile);
  await router.has(2);
});

for (const hasNextHop of [true, false]) {
  const name = hasNextHop ? "announces both with nextHopV6" : "reports the missing next hop";
  longTest(`ExaBGP with both families in one session ${name}`, WITH_EXABGP, async (t) => {
    const net = createNet(t);
    const nextHopV6 = hasNextHop ? net.server.v6 : undefined;
    const site = createAnycastSite(t, net, { through: "exabgp", nextHopV6, ...BOTH });
    startExabgp(t, net, site, [["v4", "ipv4 unicast; ipv6 unicast;"]]);
    const router = startRouter(t, net, site, { v6Over: "v4" });
    const server = runVerb(t, net, "serve", site.configFile);
    await (hasNextHop ? reports(site, "announced") : reports(site, "unknown", /nextHopV6/));
    await router.has(hasNextHop ? 2 : 1);
    await kill(server);
    await router.has(0);
  });
}

longTest("BIRD keeps no route to an address that is gone", { skip: bgpReason() }, async (t) => {
  const net = createNet(t);
  const protocols = ["anycast4", "anycast6"];
  const anycast = { through: "bird", protocols, socket: "./bird.ctl", ...BOTH };
  const site = createAnycastSite(t, net, anycast);
  const socket = startBird(t, net, site, protocols);
  const birdc = (...words: readonly string[]): string =>
    execFileSync("birdc", ["-s", socket, ...words], { encoding: "utf8" });
  // With this setting a bind does not show that the address is gone.
  execFileSync(...net.inside(net.server, "sysctl", "net.ipv6.ip_nonlocal_bind=1"));
  runVerb(t, net, "serve", site.configFile);
  runVerb(t, net, "announce", site.configFile);
  await reports(site, "announced");
  net.ip(net.server, "address", "delete", `${ANYCAST_V6}/128`, "dev", "lo");
  await reports(site, "withdrawn", /does not have the address 2001:db8:54::53/);
  assert.doesNotMatch(birdc("show", "route"), /anycast/);
  birdc("enable", "anycast4");
  await until("it is disabled again", () => !birdc("show", "route").includes("anycast"));
  net.ip(net.server, "route", "add", "local", PREFIX_V6, "dev", "lo");
  await reports(site, "announced");
});

test("sites with a misconfigured health check do not all withdraw their routes", {
  skip: bgpReason(),
}, async (t) => {
  const net = createNet(t);
  const names = ["a", "b", "c"];
  const sites = Object.fromEntries(names.map((name, i) => [name, `${net.server.v4}:${5302 + i}`]));
  const socket = "./bird.ctl";
  const site = createAnycastSite(t, net, { through: "bird", protocols: ["a"], socket });
  startBird(t, net, site, names);
  const router = startRouter(t, net, site);
  runVerb(t, net, "serve", site.configFile);
  // One server stands for all; each site has a protocol of its own.
  const write = (name: string, ask: string): string => {
    const anycast = { through: "bird", prefixes: [PREFIX], protocols: [name], socket, sites, ask };
    const node = { name, listen: [`${ANYCAST}:53`], state: "./state", anycast };
    site.write(
      `${name}.yaml`,
      JSON.stringify({ node: { ...node, anycast: { ...anycast, ...DELAYS } } }),
    );
    return site.path(`${name}.yaml`);
  };
  const announcers = names.map((name) => runVerb(t, net, "announce", write(name, "example.org.")));
  await router.has(3);
  for (const name of names) write(name, "gone.example.");
  for (const one of announcers) one.kill("SIGHUP");
  await router.has(1);
  // Every site has had two more turns.
  await pause(25_000);
  assert.equal(router.count(), 1);
});
