// SPDX-License-Identifier: Apache-2.0
/** Loads from programs that operators have: nginx, HAProxy, the node exporter, and the agent. */
import assert from "node:assert/strict";
import { rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import {
  createSite,
  runAzimuth,
  type Site,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import {
  skipWithout,
  startHaproxy,
  startNginx,
  startNodeExporter,
} from "../../support/steering/load-sources.ts";

interface Load {
  readonly value: number | null;
  readonly capacity: number | null;
  readonly reason: string;
}

/** A server that asks one endpoint for its load. */
async function startWith(t: TestContext, port: number, load: object, site?: Site) {
  const sections = {
    pops: { fra: { latitude: 50.11, longitude: 8.68 } },
    loads: { own: { intervalMs: 1000, port, ...load } },
    pools: {
      web: {
        load: "own",
        endpoints: { fra1: { pop: "fra", v4: "192.0.2.1", probeAddress: "127.0.0.1" } },
      },
    },
    maps: { world: { default: "EU" } },
    policies: { nearest: { map: "world", pool: "web" } },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "nearest" } } },
  };
  const own = site ?? createSite(t, sections);
  own.configure(sections);
  own.write("example.org.zone", zoneText(1));
  const server = await startTestDaemon(own);
  const endpoint = async () => (await server.api("/api/v1/endpoints")).body[0];
  const load_ = async (): Promise<Load> => (await endpoint()).load;
  const known = () =>
    until("the load is known", async () => {
      const found = await load_();
      return found.value === null ? null : found;
    });
  return { site: own, endpoint, load: load_, known };
}

test("a load is read from a JSON file on nginx until the file is stale", {
  skip: skipWithout("nginx"),
}, async (t) => {
  const nginx = await startNginx(t);
  const file = join(nginx.folder, "load.json");
  writeFileSync(file, '{"connections":{"active":37,"most":512}}');
  const path = { format: "json", path: "/load.json", load: "connections.active" };
  const server = await startWith(t, nginx.port, { ...path, capacity: "connections.most" });
  assert.deepEqual(await server.known(), { value: 37, capacity: 512, reason: "" });
  const yesterday = Date.now() / 1000 - 86_400;
  utimesSync(file, yesterday, yesterday);
  await until("it is refused", async () => (await server.load()).value === null);
  assert.match((await server.load()).reason, /^the report is 864\d\d seconds old$/);
});

longTest(
  "the sessions and the session limit of a frontend are read from HAProxy's exporter",
  {
    skip: skipWithout("haproxy"),
  },
  async (t) => {
    const haproxy = await startHaproxy(t);
    const { known } = await startWith(t, haproxy.port, {
      format: "prometheus",
      load: 'haproxy_frontend_current_sessions{proxy="edge"}',
      capacity: 'haproxy_frontend_limit_sessions{proxy="edge"}',
    });
    const { value, capacity } = await known();
    // The request itself is a session.
    assert.ok(value! >= 1);
    assert.equal(capacity, 50);
  },
);

longTest(
  "traffic is computed from the growth of a node exporter counter",
  {
    skip: skipWithout("prometheus-node-exporter"),
  },
  async (t) => {
    const exporter = await startNodeExporter(t);
    const { known } = await startWith(t, exporter.port, {
      ...{ format: "prometheus", rate: true },
      load: "node_network_transmit_bytes_total",
    });
    // The page itself does not go over these interfaces, so there may be no traffic at all.
    assert.ok((await known()).value! >= 0);
  },
);

test("the agent reports a custom number, and its drain takes the endpoint out of service", async (t) => {
  const site = createSite(t, {});
  site.write("token", "secret\n");
  site.write("agent.yaml", "listen: 127.0.0.1:0\ntokenFile: token\nnumber.players: file players\n");
  site.write("players", "64\n");
  const agent = runAzimuth(site, ["agent", site.path("agent.yaml")]);
  site.atEnd(async () => {
    agent.child.kill("SIGTERM");
    assert.equal(await agent.ended, 0);
  });
  const port = await until("it listens", () => /port (\d+)/.exec(agent.stderr())?.[1] ?? null);
  const server = await startWith(t, Number(port), { load: "players", tokenFile: "token" }, site);
  assert.equal((await server.known()).value, 64);
  assert.equal((await server.endpoint()).status, "up");

  site.write("drain", "");
  await until("it drains", async () => (await server.endpoint()).status === "draining");
  const { forced } = await server.endpoint();
  assert.deepEqual([forced.subject, forced.source], ["web/fra1", "agent"]);
  const shown = runAzimuth(site, ["endpoints", "--config", site.configFile]);
  assert.equal(await shown.ended, 0);
  assert.match(shown.stdout(), /^web\/fra1 +draining \(by its agent\)$/m);
  const undrain = runAzimuth(site, ["undrain", "web/fra1", "--config", site.configFile]);
  assert.equal(await undrain.ended, 1);
  assert.match(undrain.stderr(), /web\/fra1 is drained by its agent/);

  rmSync(site.path("drain"));
  await until("it is back", async () => (await server.endpoint()).status === "up");
});
