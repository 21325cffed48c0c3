// SPDX-License-Identifier: Apache-2.0
/** Secrets, k of n, pings and observing probes in a running server. */

import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { findIcmpObstacle } from "../../../src/runtime/dataplane/icmp.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { runVerb } from "../../support/verbs.ts";
import { deadPort, serveHttp, serveStream, serveUdp } from "../../unit/steering/plugins/servers.ts";

const [FRA, IAD] = ["192.0.2.1", "198.51.100.1"];
// The endpoints run in this process, which a busy machine may hold up for seconds.
const PACE = { intervalMs: 200, timeoutMs: 30_000, retries: 0, rise: 1 };

test("probes of several kinds steer together, and an observing probe does not steer", async (t) => {
  const now = { token: "secret-one", state: "ok", banner: "220 ready", toCdn: new Set<unknown>() };
  const web = await serveHttp(t, ({ headers, url }, response) => {
    if (url === "/cdn") now.toCdn.add(`${headers.host} ${headers.authorization}`);
    else if (headers.authorization !== `Bearer ${now.token}`) response.statusCode = 401;
    response.end(JSON.stringify({ state: now.state }));
  });
  const mail = await serveStream(t, (socket) => socket.end(now.banner));
  const echo = await serveUdp(t, (request) => [request]);
  const local = { probeAddress: "127.0.0.1" };
  const probe = { path: "/cdn", host: "a.example" };
  const site = createSite(t, {
    node: { resolvers: [`127.0.0.1:${await deadPort()}`] },
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    probes: {
      web: {
        kind: "http",
        port: web,
        tokenFile: "token",
        json: { path: "state", equals: "ok" },
        ...PACE,
      },
      mail: { kind: "tcp", port: mail, expect: "220 ", ...PACE },
      echo: { kind: "udp", port: echo, send: "ping\r\n", expectHex: "0D 0A", ...PACE },
      trial: {
        kind: "dns",
        port: await deadPort(),
        query: { name: "a.example" },
        observe: true,
        ...PACE,
      },
    },
    pools: {
      own: {
        probes: ["web", "mail", "echo", "trial"],
        probesUpMin: 2,
        endpoints: {
          fra1: { pop: "fra", v4: FRA, ...local },
          iad1: { pop: "iad", v4: IAD, ...local, probes: ["echo", "trial"] },
        },
      },
      cdn: {
        probes: ["web"],
        endpoints: { x: { pop: "iad", target: "x.cdn.example.", ...local, probe } },
      },
    },
    maps: { world: { default: "EU" } },
    policies: { www: { pool: "own", slowStartSecs: 0 } },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "www" } } },
  });
  site.write("example.org.zone", zoneText(1));
  site.write("token", `${now.token}\n`);
  const server = await startTestDaemon(site);
  const text = async (path: string) => (await server.api(`/api/v1/${path}`)).text;
  const reach = (wanted: string, address: string) =>
    until(`fra1 is ${wanted}`, async () => {
      const rows: { status: string; addresses: { status: string }[] }[] = JSON.parse(
        await text("endpoints"),
      );
      const { status, addresses } = rows.at(-2)!;
      const found = `${status}: ${addresses.map((one) => one.status).join(" ")}`;
      return found === wanted && (await ask(server.v4, "www.example.org."))[0] === address;
    });

  await reach("up: up up up", FRA);
  const series = 'azimuth_observed_probe_up{endpoint="own/fra1",probe="trial",address="127.0.0.1"}';
  await until("the trial fails", async () => (await server.metrics()).get(series) === 0);
  assert.match(
    await text("transitions"),
    /connection refused; this has no effect on answers, because the probe has `observe`/,
  );
  const listed = await runVerb(site, "endpoints", "--all");
  assert.match(listed.out, /trial \(observes\) +down/);
  assert.match(listed.out, /web as a\.example +up/);

  now.banner = "421 busy";
  await reach("up: up down up", FRA);
  rmSync(site.path("token"));
  await until("the status warns", async () =>
    /some probes are not sent/.test(await text("status")),
  );
  assert.equal((await server.metrics()).get("azimuth_probe_obstacles"), 1);
  await reach("up: up down up", FRA);
  const checked = await runVerb(site, "check");
  assert.match(checked.out + checked.err, /probe web: no value for the header authorization/);

  Object.assign(now, { token: "secret-two", state: "cold" });
  site.replace("token", now.token);
  await reach("down: down down up", IAD);
  now.state = "ok";
  await reach("up: up down up", FRA);

  assert.deepEqual([...now.toCdn], ["a.example undefined"]);
  const shown = await Promise.all(["endpoints", "status", "transitions", "probes"].map(text));
  await server.stop();
  const files = readdirSync(site.path("state"), { recursive: true, withFileTypes: true });
  const saved = files
    .filter((one) => one.isFile())
    .map((one) => readFileSync(join(one.parentPath, one.name), "latin1"));
  assert.ok(saved.length > 0 && ![...shown, ...saved].some((one) => /secret-(one|two)/.test(one)));
});

const skip = findIcmpObstacle() ?? false;

longTest(
  "the round trip of a ping counts as latency, unless the probe only observes",
  {
    skip,
  },
  async (t) => {
    const site = createSite(t, {
      node: { location: "EU/DE", resolvers: [`127.0.0.1:${await deadPort()}`] },
      pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
      probes: { ping: { kind: "icmp", ...PACE }, watch: { kind: "icmp", observe: true, ...PACE } },
      pools: {
        own: {
          endpoints: {
            fra1: { pop: "fra", v4: "127.0.0.2", v6: "::1", probes: ["ping"] },
            iad1: { pop: "iad", v4: "127.0.0.3", probes: ["watch"] },
          },
        },
      },
      maps: { world: { default: "EU" } },
      policies: { www: { pool: "own", preset: "fastest" } },
      zones: { "example.org": { file: "example.org.zone", steer: { www: "www" } } },
    });
    site.write("example.org.zone", zoneText(1));
    const server = await startTestDaemon(site);
    await until("all pings are answered", async () => {
      return (await server.api("/api/v1/endpoints")).text.match(/echo reply/g)?.length === 3;
    });
    // The server takes the times of its probes once a minute.
    const rows = await until("a latency is known", async () => {
      const all: { pop: string; source: string }[] = (await server.api("/api/v1/latencies")).body;
      return all.length > 0 && all;
    });
    assert.deepEqual(
      rows.map(({ pop, source }) => `${pop} ${source}`),
      ["fra probes"],
    );
  },
);
