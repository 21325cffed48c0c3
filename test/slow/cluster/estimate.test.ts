// SPDX-License-Identifier: Apache-2.0
/** Real servers and followers that see different regions share one estimate of demand. */

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { stringify } from "yaml";
import type { Status } from "../../../src/state/documents/documents.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { type Cluster, createCluster } from "../../support/cluster.ts";
import { countryMmdb, httpRequest, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";

const [FRA, LHR] = ["192.0.2.1", "192.0.2.2"];
const NETWORKS = 40;
const WAIT_MS = 180_000;
/** Both are nearest to fra, and Belgium leaves it first. By its addresses alone it would be tiny. */
const PREFIXES = { DE: "20.0", BE: "21.0" };
type Country = keyof typeof PREFIXES;

const CONFIG = {
  pops: { fra: { latitude: 50.1, longitude: 8.7 }, lhr: { latitude: 51.5, longitude: -2 } },
  loads: { agent: { format: "push", load: "requests" } },
  pools: {
    web: {
      load: "agent",
      endpoints: {
        fra1: { pop: "fra", v4: FRA, capacity: 100 },
        lhr1: { pop: "lhr", v4: LHR, capacity: 100 },
      },
    },
  },
  maps: { world: { country: "country.mmdb", default: "EU/DE" } },
  policies: { www: { pool: "web", ttlSecs: 2 } },
  zones: { "example.org": { file: "zone", steer: { www: "www" } } },
};

async function configure(cluster: Cluster): Promise<void> {
  const texts = {
    "azimuth.yaml": stringify(CONFIG),
    zone: zoneText(1),
    "country.mmdb": countryMmdb({ "20.0.0.0/8": "DE", "21.0.0.0/16": "BE" }),
  };
  const contents = Object.values(texts).map((text) => Buffer.from(text));
  const files = Object.keys(texts).map((path, i) => [path, hash("sha256", contents[i]!)] as const);
  const change = { kind: "change", base: 0, author: "test", reason: "", files, contents } as const;
  assert.equal((await cluster.ask("ns1", change)).kind, "accepted");
}

/**
 * Germany asks ns1, and Belgium the follower `edge`; each has a demand of 50. The POPs push their load to
 * `pushTo` only.
 */
function openWorld(t: TestContext, cluster: Cluster, pushTo: readonly string[]) {
  const api = (name: string, path: string, method = "GET") =>
    httpRequest(
      `http://azimuth/api/v1/${path}`,
      method,
      join(stateFolder(cluster, name), "control.sock"),
    );
  /** A letter for each network: the POP that it gets. */
  const answers = async (name: string, country: Country): Promise<string> => {
    const server = { host: "127.0.0.1", port: cluster.port(name) };
    const all = Array.from({ length: NETWORKS }, async (_, i) => {
      const [address] = await ask(server, "www.example.org", "A", `${PREFIXES[country]}.${i}.0/24`);
      return { [FRA]: "f", [LHR]: "l" }[address ?? ""] ?? "?";
    });
    return (await Promise.all(all)).join("");
  };
  const world = { germany: "ns1", moved: { DE: 0, BE: 0 }, seen: [] as number[], isOver: false };
  const second = async (): Promise<void> => {
    for (const [name, country] of [
      [world.germany, "DE"],
      ["edge", "BE"],
    ] as const) {
      world.moved[country] =
        (await answers(name, country)).replaceAll(/[^l]/g, "").length / NETWORKS;
    }
    const lhr = 50 * (world.moved.DE + world.moved.BE);
    world.seen.push(lhr);
    // Real loads are never quite still, and one that is would be doubted when answers are missed.
    const noise = (world.seen.length % 7) / 100;
    for (const name of pushTo) {
      await api(name, `load?endpoint=web/fra1&load=${100 - lhr + noise}`, "POST");
      await api(name, `load?endpoint=web/lhr1&load=${lhr + noise}`, "POST");
    }
  };
  const running = (async () => {
    while (!world.isOver) await Promise.all([second().catch(() => {}), pause(1000)]);
  })();
  t.after(async () => {
    world.isOver = true;
    await running;
    await cluster.endAll();
  });
  /** The server whose estimate all of these use, when it counts them all. */
  const estimator = (names: readonly string[]): Promise<string> =>
    until(
      `${names} share an estimate`,
      async () => {
        await pause(500);
        const all = await Promise.all(
          names.map(async (name) => {
            const { loadSharing } = ((await api(name, "status").catch(() => null))?.body ??
              {}) as Status;
            return loadSharing?.servers === names.length ? (loadSharing.estimatedBy ?? name) : "";
          }),
        );
        return new Set(all).size === 1 && names.includes(all[0]!) && all[0]!;
      },
      WAIT_MS,
    );
  const alike = (names: readonly string[]) =>
    until(
      "all give the same answers",
      async () => {
        // Rarely, since these queries count as demand.
        await pause(2000);
        const all = names.map(
          async (name) => (await answers(name, "DE")) + (await answers(name, "BE")),
        );
        return new Set(await Promise.all(all)).size === 1;
      },
      WAIT_MS,
    );
  const settled = () =>
    until(
      "Belgium alone leaves fra",
      () => world.moved.DE === 0 && world.seen.slice(-10).every((lhr) => Math.abs(lhr - 30) < 6),
      WAIT_MS,
    );
  return { world, estimator, alike, settled };
}

const newFolder = (): string => mkdtempSync(join(tmpdir(), "azimuth-estimate-"));

longTest(
  "over Raft with a relay, servers share one estimate, also when its server fails and returns",
  async (t) => {
    const names = ["ns1", "ns2", "ns3"];
    const cluster = await createCluster({ folder: newFolder(), names, profile: "wan" }, [
      "relay",
      "edge",
    ]);
    makeSubscriber(cluster, "relay", { follow: names, isRelay: true });
    makeSubscriber(cluster, "edge", { follow: names, relays: ["relay"] });
    const all = [...names, "relay", "edge"];
    const { world, estimator, alike, settled } = openWorld(t, cluster, ["edge"]);
    for (const name of all) cluster.start(name);
    await cluster.until("ns1", ({ trouble }) => trouble === "");
    await configure(cluster);
    const first = await estimator(all);
    // No `alike` yet: its queries double those of a step, and would be taken for a crowd during the takeover.
    await settled();

    const rest = all.filter((name) => name !== first);
    world.germany = rest[0]!;
    await pause(1500);
    const from = world.seen.length;
    await cluster.end(first);
    const next = await estimator(rest);
    cluster.start(first);
    assert.equal(await estimator(all), next);
    await alike(all);
    const seen = world.seen.slice(from);
    assert.ok(
      seen.every((lhr) => lhr > 20 && lhr < 40),
      `load of lhr: ${seen}`,
    );

    // Without the cluster, a follower goes on by itself from there.
    await Promise.all(
      rest
        .concat(first)
        .filter((name) => name !== "edge")
        .map((name) => cluster.end(name)),
    );
    world.germany = "edge";
    assert.equal(await estimator(["edge"]), "edge");
    assert.ok(world.moved.BE > 0.3, JSON.stringify(world.moved));
  },
);

longTest("servers share one estimate over etcd", { skip: skipEtcd }, async (t) => {
  const etcd = await startEtcd(t);
  const names = ["ns1", "ns2"];
  const cluster = await createCluster({ folder: newFolder(), names, etcd: etcd.url }, ["edge"]);
  makeSubscriber(cluster, "edge", { follow: ["ns2"] });
  const all = [...names, "edge"];
  const { estimator, alike, settled } = openWorld(t, cluster, ["ns1"]);
  for (const name of all) cluster.start(name);
  await cluster.until("ns1", ({ trouble }) => trouble === "");
  await configure(cluster);
  await estimator(all);
  await settled();
  await alike(all);
});
