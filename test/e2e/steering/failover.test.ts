// SPDX-License-Identifier: Apache-2.0
/**
 * Failover as a CDN has it: 4 POPs with 6 machines each, and with LONG=1 8 with 12, real listeners that
 * are closed and opened again POP after POP, and clients that ask all the while. Who answers is counted
 * by endpoint.
 */
import assert from "node:assert/strict";
import { createServer, type Server } from "node:http";
import { test } from "node:test";
import { distanceKm } from "../../../src/steering/geo/distance.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { askUdp, rdataOf, startLoad } from "../../support/daemon-client.ts";
import { isLong, rounds } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";

const HOME = { latitude: 49, longitude: 10 };

/** From the nearest of the client to the farthest. */
const POPS = (
  [
    ["fra", 50.11, 8.68],
    ["waw", 52.17, 20.97],
    ["dub", 53.42, -6.27],
    ["mad", 40.47, -3.57],
    ["iad", 38.95, -77.45],
    ["bom", 19.09, 72.87],
    ["sin", 1.36, 103.99],
    ["syd", -33.95, 151.18],
  ] as const
)
  .toSorted((a, b) => kmFromHome(a) - kmFromHome(b))
  .filter((_, i) => isLong || i % 2 === 0);

function kmFromHome([, latitude, longitude]: readonly [string, number, number]): number {
  return distanceKm(HOME.latitude, HOME.longitude, latitude, longitude);
}

const MACHINES = rounds(6, 12);
const CLIENT = "198.51.100.0/24";

/** Machine `m` of POP `p`: an address of its own on loopback, and the one that answers carry. */
const probed = (p: number, m: number): string => `127.0.${p + 2}.${m + 1}`;
const answered = (p: number, m: number): string => `203.0.${p + 1}.${m + 1}`;

test("POPs fail and return in turn under load, and all machines of the next POP share the clients", async (t) => {
  const port = await freePort();
  const servers = new Map<string, Server>();
  const open = async (p: number): Promise<void> => {
    for (let m = 0; m < MACHINES; m += 1) {
      const server = createServer((_, response) => response.end("well"));
      await new Promise<void>((resolve) => {
        server.listen(port, probed(p, m), resolve);
      });
      servers.set(probed(p, m), server);
    }
  };
  const close = (p: number): void => {
    for (let m = 0; m < MACHINES; m += 1) {
      const server = servers.get(probed(p, m));
      server?.close();
      server?.closeAllConnections();
    }
  };
  t.after(() => {
    for (const p of POPS.keys()) close(p);
  });
  for (const p of POPS.keys()) await open(p);

  const endpoints = POPS.flatMap(([pop], p) =>
    Array.from({ length: MACHINES }, (_, m) => [
      `${pop}${m + 1}`,
      { pop, v4: answered(p, m), probeAddress: probed(p, m) },
    ]),
  );
  const site = createSite(t, {
    pops: Object.fromEntries(
      POPS.map(([id, latitude, longitude]) => [id, { latitude, longitude }]),
    ),
    probes: {
      web: {
        kind: "http",
        port,
        path: "/",
        intervalMs: 300,
        timeoutMs: 10_000,
        retries: 1,
        rise: 1,
      },
    },
    pools: {
      web: { probes: ["web"], endpoints: Object.fromEntries(endpoints) },
      // A small machine that must not get the clients of a whole region.
      backup: { endpoints: { copy: { pop: "fra", v4: "192.0.2.99" } } },
    },
    maps: {
      world: {
        networks: { home: { prefixes: [CLIENT], ...HOME } },
        default: "EU",
      },
    },
    policies: {
      www: {
        ...{ map: "world", pools: ["web", "backup"], picker: "random" },
        ...{ toleranceRatio: 0, slowStartSecs: 0 },
      },
    },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "www" } } },
  });
  site.write("example.org.zone", zoneText(1));
  const server = await startTestDaemon(site);
  const query = { name: "www.example.org.", type: "A", ecs: CLIENT };

  let counts = new Map<string, number>();
  const load = startLoad(server.v4, {
    ...{ clients: 4, query },
    check: ({ answers }) => {
      assert.equal(answers.length, 1, "somebody always answers");
      const [address] = rdataOf(answers);
      counts.set(address!, (counts.get(address!) ?? 0) + 1);
    },
  });
  t.after(() => load.stop().catch(() => {}));
  /** Waits until POP `p` alone answers, and then asks all of its machines for their share. */
  const servedBy = async (p: number): Promise<void> => {
    const own = new Set(Array.from({ length: MACHINES }, (_, m) => answered(p, m)));
    await until(`${POPS[p]![0]} answers`, async () => {
      const { message } = await askUdp(server.v4, query);
      return own.has(rdataOf(message.answers)[0]!);
    });
    // Its machines do not all turn in the same moment, nor do those of its neighbour.
    await until(`all machines of ${POPS[p]![0]} share, and nobody else answers`, async () => {
      counts = new Map();
      const before = load.answered();
      await until("more answers", () => load.answered() > before + 100 * MACHINES);
      const seen = [...counts];
      const total = seen.reduce((sum, [, count]) => sum + count, 0);
      const isFair = seen.every(
        ([address, count]) => own.has(address) && count > total / (2 * MACHINES),
      );
      return seen.length === MACHINES && isFair;
    });
  };

  for (const p of POPS.keys()) {
    await servedBy(p);
    close(p);
  }
  await until("the backup answers when nothing else lives", async () => {
    const { message } = await askUdp(server.v4, query);
    return rdataOf(message.answers)[0] === "192.0.2.99";
  });
  for (const p of [...POPS.keys()].reverse()) {
    await open(p);
    await servedBy(p);
  }
  await load.stop();
  assert.equal(load.lost(), 0);
  const metrics = await server.metrics();
  assert.ok(
    metrics.get(`azimuth_steered_answers_total{policy="www",pop="${POPS.at(-1)![0]}"}`)! > 100,
  );
});
