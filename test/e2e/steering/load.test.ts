// SPDX-License-Identifier: Apache-2.0
/** Loads in a running server: asked for, shown, lost and found again. */
import assert from "node:assert/strict";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { createSite, runAzimuth, startTestDaemon, until, zoneText } from "../../support/daemon.ts";

/** An HTTP server on loopback that ends with the test; its port. */
async function serve(t: TestContext, answer: RequestListener): Promise<number> {
  const server = createServer(answer);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return (server.address() as AddressInfo).port;
}

const sections = (port: number, load: object) => ({
  pops: { fra: { latitude: 50.11, longitude: 8.68 } },
  loads: { busy: { intervalMs: 500, timeoutMs: 500, port, ...load } },
  pools: {
    web: {
      load: "busy",
      endpoints: { fra1: { pop: "fra", v4: "192.0.2.1", probeAddress: "127.0.0.1" } },
    },
  },
  maps: { world: { default: "EU" } },
  policies: { nearest: { map: "world", pool: "web" } },
  zones: { "example.org": { file: "example.org.zone", steer: { www: "nearest" } } },
});

test("a load is shown with its capacity; when reports end it is unknown, with the reason", async (t) => {
  let page = '{"connections":{"active":120,"most":400}}';
  const port = await serve(t, ({ headers }, response) => {
    if (headers.authorization === "Bearer secret") response.end(page);
    else response.writeHead(401).end();
  });
  const own = { format: "json", load: "connections.active", capacity: "connections.most" };
  const site = createSite(t, sections(port, { ...own, tokenFile: "token" }));
  site.write("example.org.zone", zoneText(1));
  site.write("token", "secret\n");
  const server = await startTestDaemon(site);
  const loadNow = async () => (await server.api("/api/v1/endpoints")).body[0].load;

  await until("the load is known", async () => (await loadNow()).value !== null);
  assert.deepEqual(await loadNow(), { value: 120, capacity: 400, reason: "" });
  const { text: metrics } = await server.api("/metrics");
  const labels = 'endpoint="web/fra1",pool="web",pop="fra"';
  assert.ok(metrics.includes(`azimuth_endpoint_load{${labels}} 120\n`));
  assert.ok(metrics.includes(`azimuth_endpoint_load_capacity{${labels}} 400\n`));
  const shown = runAzimuth(site, ["endpoints", "--all", "--config", site.configFile]);
  assert.equal(await shown.ended, 0);
  assert.match(shown.stdout(), /^web\/fra1 +120 +400 +30 % +accepted$/m);

  page = '{"connections":{"active":"many"}}';
  await until("it is unknown", async () => (await loadNow()).value === null);
  const reason = 'connections.active is "many" and not a number';
  assert.equal((await loadNow()).reason, reason);
  page = '{"connections":{"active":7}}';
  await until("it is known again", async () => (await loadNow()).value === 7);
  const { body: all } = await server.api("/api/v1/transitions");
  const turns = all.filter(({ kind }: { kind: string }) => kind === "load");
  // A busy machine may lose reports before.
  assert.deepEqual(
    turns
      .slice(-2)
      .map((one: Record<string, string>) => `${one["subject"]} ${one["to"]} ${one["reason"]}`),
    [`web/fra1 unknown ${reason}`, "web/fra1 known its reports are accepted"],
  );
});
