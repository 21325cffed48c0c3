// SPDX-License-Identifier: Apache-2.0
/** A whole server goes on with its shares and scores after each kind of restart. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { readLearned } from "../../../src/features/probes/learned-file.ts";
import {
  countryMmdb,
  createSite,
  httpRequest,
  runAzimuth,
  startProcess,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";

const [FRA, LHR] = ["192.0.2.1", "192.0.2.2"];
const NETWORKS = 100;

const sections = (ports: readonly number[]) => ({
  node: { log: { level: "info" }, strategies: "own" },
  pops: { fra: { latitude: 50.1, longitude: 8.7 }, lhr: { latitude: 51.5, longitude: -0.5 } },
  probes: { web: { kind: "tcp", port: ports[0], intervalMs: 6000, timeoutMs: 5000, retries: 0 } },
  loads: { agent: { format: "json", port: 1, load: "load", capacity: "capacity" } },
  pools: {
    web: {
      probes: ["web"],
      load: "agent",
      endpoints: {
        fra1: { pop: "fra", v4: FRA, probeAddress: "127.0.0.1", loadPort: ports[0] },
        lhr1: { pop: "lhr", v4: LHR, probeAddress: "127.0.0.1", loadPort: ports[1] },
      },
    },
  },
  maps: { world: { country: "country.mmdb", default: "EU/DE" } },
  policies: { www: { pool: "web", ttlSecs: 1 }, west: { pool: "web", strategy: "west" } },
  zones: { "example.org": { file: "example.org.zone", steer: { www: "www", west: "west" } } },
});

async function partOfLhr(server: BoundAddress): Promise<number> {
  let count = 0;
  for (let i = 0; i < NETWORKS; i += 1) {
    const [address] = await ask(server, "www.example.org", "A", `85.214.${i}.0/24`);
    if (address === LHR) count += 1;
  }
  return count / NETWORKS;
}

longTest(
  "shares and last good scores outlast a restart of the control thread, a restart and an upgrade",
  async (t) => {
    /** The part of the demand of 140 that lhr has. Each POP can take 100. */
    let moved = 0;
    const ports = await Promise.all(
      [() => 1 - moved, () => moved].map(async (part) => {
        const agent = createServer((_, response) =>
          response.end(JSON.stringify({ load: 140 * part(), capacity: 100 })),
        );
        t.after(() => agent.close().closeAllConnections());
        await once(agent.listen(0, "127.0.0.1"), "listening");
        return (agent.address() as AddressInfo).port;
      }),
    );
    const site = createSite(t, sections(ports));
    site.write("country.mmdb", countryMmdb({ "85.214.0.0/16": "DE" }));
    site.write("example.org.zone", zoneText(1));
    site.write("own/west.mjs", "export default { score: ({ pop }) => +(pop === 'lhr') };");
    const api = (path: string) => httpRequest(`http://azimuth${path}`, "GET", site.socket);
    const saved = () => readLearned(site.path("state")).value;
    const first = await startTestDaemon(site);
    await until("clients are shed", async () => (await partOfLhr(first.v4)) > 0.35);
    // From now on the reports alone show a full fra no more, and only what was learned keeps the shares.
    moved = 0.5;
    await until(
      "the strategy decides",
      async () => (await ask(first.v4, "west.example.org"))[0] === LHR,
    );
    site.replace("own/west.mjs", "export default {");
    await until("the failure is visible", async () => {
      const { warnings = [] } = (await api("/readyz")).body;
      return warnings.some((text: string) =>
        text.startsWith("a strategy cannot be used: west.mjs"),
      );
    });
    assert.equal((await first.metrics()).get('azimuth_strategy_failed{strategy="west"}'), 1);

    /** Checks the answers until the server has saved once more, by when it has planned. */
    const holds = async (server: BoundAddress, what: string): Promise<void> => {
      const since = Date.now();
      const seen = new Set<string>();
      await until(`it has saved ${what}`, async () => {
        const isSaved = saved()!.savedAt > since;
        seen.add(`${(await partOfLhr(server)) > 0.3} ${await ask(server, "west.example.org")}`);
        return isSaved;
      });
      assert.deepEqual([...seen], [`true ${LHR}`], what);
      const { rows } = saved()!.learned.balance!;
      const demand = rows.find(({ policy, shares }) => policy === "www" && shares.length === 2);
      assert.ok(demand!.asked > 110, `${what}: ${JSON.stringify(rows)}`);
    };
    await holds(first.v4, "before");
    await first.daemon.threads.get("control")!.terminate();
    await holds(first.v4, "after a restart of the control thread");
    await first.stop();

    const second = await startProcess(site);
    site.atEnd(async () => {
      const pid = Number(readFileSync(site.path("state/azimuth.pid"), "utf8").split(" ", 1)[0]);
      process.kill(pid, "SIGKILL");
    });
    await until("it answers", async () => (await ask(second.v4, "www.example.org")).length > 0);
    await holds(second.v4, "after a restart");
    const upgrade = runAzimuth(site, ["upgrade", "--socket", site.socket]);
    assert.equal(await upgrade.ended, 0, upgrade.stderr());
    await holds(second.v4, "after an upgrade");
  },
);
