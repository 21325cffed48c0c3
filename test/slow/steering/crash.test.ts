// SPDX-License-Identifier: Apache-2.0
/** A server that is killed just after a failover. S4 in saver.test.ts covers its plans. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readHealth } from "../../../src/features/probes/health-file.ts";
import { createSite, httpRequest, startProcess, until, zoneText } from "../../support/daemon.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";

const [MAIN, SPARE] = ["192.0.2.1", "198.51.100.1"];

test("an endpoint that is reported as down is saved as down", async (t) => {
  const web = await startWeb(t);
  const site = createSite(t, {
    node: { log: { level: "info" } },
    pops: { fra: { latitude: 50, longitude: 8 } },
    probes: { web: { kind: "tcp", port: web.port, intervalMs: 300, timeoutMs: 5000, retries: 0 } },
    pools: {
      main: {
        probes: ["web"],
        endpoints: { a: { pop: "fra", v4: MAIN, probeAddress: "127.0.0.1" } },
      },
      spare: { endpoints: { b: { pop: "fra", v4: SPARE } } },
    },
    maps: { world: { default: "EU" } },
    policies: { www: { pools: ["main", "spare"] } },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "www" } } },
  });
  site.write("example.org.zone", zoneText(1));
  const first = await startProcess(site);
  const hasStatus = async (url: string, status: string): Promise<boolean> =>
    (await httpRequest(`${url}/api/v1/endpoints?pool=main`)).body[0]?.status === status;
  await until("the endpoint is up", () => hasStatus(first.url, "up"));

  await web.become("gone");
  await until("the endpoint is down", () => hasStatus(first.url, "down"));
  first.child.kill("SIGKILL");
  await first.ended;

  const { targets } = readHealth(site.path("state"), 0, Date.now());
  assert.deepEqual(
    targets.map(({ down }) => down),
    [true],
  );
});
