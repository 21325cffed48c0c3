// SPDX-License-Identifier: Apache-2.0
/** The anycast route of a real server, announced by a real BIRD, as the router of a provider learns it. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { LAST_GOOD_NAME } from "../../src/reconciler/reload/last-good.ts";
import { createSite, httpRequest, until, zoneText } from "../support/daemon.ts";
import { createNet } from "../support/netns.ts";
import {
  ANYCAST,
  bgpReason,
  PREFIX,
  runVerb,
  startBird,
  startRouter,
} from "../support/peers/bgp.ts";

test("the route is withdrawn on a drain, a BIRD reload or a killed server, and then returns", {
  skip: bgpReason(),
}, async (t) => {
  const net = createNet(t);
  net.ip(net.server, "route", "add", "local", PREFIX, "dev", "lo");
  const site = createSite(t, {
    node: {
      ...{ listen: [`${ANYCAST}:53`], api: "off", limits: { tableMiB: 16 } },
      anycast: {
        ...{ through: "bird", protocols: ["site"], prefixes: [PREFIX], socket: "./bird.ctl" },
        ...{ upSecs: 0, downSecs: 1 },
      },
    },
    zones: { "example.org.": { file: "org.zone" } },
  });
  site.write("org.zone", zoneText(1));
  startBird(t, net, site, ["site"]);
  const router = startRouter(t, net, site);
  const server = runVerb(t, net, "serve", site.configFile);
  const announcer = runVerb(t, net, "announce", site.configFile);
  const ask = (path: string, method = "GET") =>
    httpRequest(`http://localhost${path}`, method, site.socket);
  const state = async () => (await ask("/api/v1/status")).body.anycast.state;

  await router.has(1);
  await until("the server knows it", async () => (await state()) === "announced");
  assert.equal((await ask("/api/v1/forced/drain?subject=server", "POST")).status, 200);
  await router.has(0);
  await until("the server knows it", async () => (await state()) === "withdrawn");
  assert.match((await ask("/metrics")).text, /^azimuth_anycast_announced 0$/m);
  await ask("/api/v1/forced/undrain?subject=server", "POST");
  await router.has(1);
  // A reload of BIRD disables the protocol.
  await until("the server knows it", async () => (await state()) === "announced");
  execFileSync("birdc", ["-s", site.path("bird.ctl"), "configure"]);
  await until("the gap is recorded", async () =>
    (await ask("/api/v1/transitions")).text.includes("has dropped a route"),
  );
  await router.has(1);
  // The next announcer finds a typo in the very section that it needs.
  await until("the configuration is kept", () => existsSync(site.path(`state/${LAST_GOOD_NAME}`)));
  const text = readFileSync(site.configFile, "utf8");
  assert.match(text, /downSecs/);
  writeFileSync(site.configFile, text.replace("downSecs", "downSesc"));
  announcer.kill("SIGKILL");
  runVerb(t, net, "announce", site.configFile);
  server.kill("SIGKILL");
  await router.has(0);
});
