// SPDX-License-Identifier: Apache-2.0
/** A running server tells a webhook of a machine, a POP and a zone that fail, and that all is well again. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { startReceiver } from "../../support/receiver.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";

test("a webhook is notified of an outage, its end, and a broken zone file", async (t) => {
  const receiver = await startReceiver(t);
  const web = await startWeb(t);
  const endpoint = { pop: "fra", v4: "192.0.2.1", probeAddress: "127.0.0.1", probePort: web.port };
  const site = createSite(t, {
    node: { webhooks: { ops: { url: receiver.url } } },
    pops: { fra: { latitude: 50.11, longitude: 8.68 } },
    probes: { web: { kind: "http", intervalMs: 300, timeoutMs: 2000, retries: 0 } },
    pools: { web: { probes: ["web"], endpoints: { fra1: endpoint } } },
    maps: { world: { default: "EU" } },
    policies: { nearest: { map: "world", pool: "web" } },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "nearest" } } },
  });
  site.write("example.org.zone", zoneText(1));
  const server = await startTestDaemon(site);
  const told = (): readonly string[] =>
    receiver.requests
      .flatMap(({ body }) => JSON.parse(body.toString()).transitions)
      .map(({ kind, subject, to }) => `${kind} ${subject} ${to}`);
  const isTold = (line: string) => until(line, () => told().includes(line));
  await until("it is up", async () => {
    return (await server.api("/api/v1/endpoints")).body[0].status === "up";
  });
  await web.become("gone");
  await isTold("endpoint web/fra1 down");
  await isTold("pop fra down");
  await web.become("well");
  await isTold("pop fra up");
  site.write("example.org.zone", "@ SOA broken\n");
  await isTold("zone example.org. stale 1");
  assert.deepEqual(told().slice(0, 2), ["endpoint web/fra1 down", "pop fra down"]);
});
