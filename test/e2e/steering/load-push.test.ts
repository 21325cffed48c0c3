// SPDX-License-Identifier: Apache-2.0
/** An agent that no name server can reach sends its load, and the latency of its clients. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { startAgent } from "../../../src/steering/agent/agent.ts";
import type { LatencyDocument } from "../../../src/steering/planning/report-shapes.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";

/** A server on loopback, and clients of so many networks; its port. */
async function connectClients(t: TestContext, count: number): Promise<number> {
  const server = createServer((socket) => socket.pipe(socket));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const clients = Array.from({ length: count }, (_, n) =>
    connect({ port, host: "127.0.0.1", localAddress: `127.7.${n}.1` }),
  );
  t.after(() => {
    for (const client of clients) client.destroy();
    server.close();
  });
  await Promise.all(
    clients.map((client) => new Promise((resolve) => client.once("data", resolve).write("x"))),
  );
  return port;
}

test("a pushed load is that of the endpoint, and an unknown endpoint is refused", async (t) => {
  const site = createSite(t, {
    pops: { fra: { latitude: 50, longitude: 8 } },
    loads: { sent: { format: "push", load: "players", intervalMs: 500 } },
    pools: {
      web: { load: "sent", endpoints: { fra1: { pop: "fra", v4: "192.0.2.1", capacity: 90 } } },
    },
    maps: {
      world: {
        default: "EU",
        networks: { office: { prefixes: ["127.7.0.0/16"], location: "EU" } },
      },
    },
    zones: { "example.org": { file: "org" } },
  });
  site.write("org", zoneText(1, "a A 192.0.2.10"));
  const { api, daemon } = await startTestDaemon(site);
  const url = daemon.api.find((one) => one.startsWith("http://"))!;
  const port = await connectClients(t, 60);
  const text = `listen: 127.0.0.1:0
ports: ${port}
latencies: ss
intervalMs: 500
number.players: file ${site.path("players")}
push: ${url}
pushEndpoint: web/fra1
pushLoad: players
`;
  writeFileSync(site.path("players"), "64\n");
  const agent = await startAgent(site.path("agent.yaml"), text, () => {});
  t.after(() => agent.close());
  await until("the load has arrived", async () => {
    const { body } = await api("/api/v1/endpoints");
    return body[0].load?.value === 64;
  });
  // As Linux knows them of real connections.
  const latencies = async () => (await api("/api/v1/latencies")).body as LatencyDocument[];
  const [row] = await until("the latency of the clients has arrived", async () => {
    const all = await latencies();
    return all.some(({ ms }) => ms !== null) && all;
  });
  const { ms, networks, ...pair } = row!;
  assert.deepEqual(pair, { map: "world", region: "net/office", pop: "fra", source: "agents" });
  assert.ok(networks >= 20 && ms! < 1000, `${networks} ${ms}`);
  const unknown = await api("/api/v1/load?endpoint=web/fra9&load=1", "POST");
  assert.equal(unknown.status, 404);
  const { body: audit } = await api("/api/v1/audit");
  assert.deepEqual(audit, []);
});
