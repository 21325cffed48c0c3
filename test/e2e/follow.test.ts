// SPDX-License-Identifier: Apache-2.0
/**
 * A cluster of one server with two that follow it, one behind the other: they get its configuration and
 * its health, keep both without it, and refuse what is older.
 */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { makeSubscriber, stateFolder, untilFollowing } from "../support/cluster/follow.ts";
import { type Cluster, createCluster } from "../support/cluster.ts";
import { createSite, type Site, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { freePort } from "../support/ports.ts";
import { runVerb } from "../support/verbs.ts";

const NAME = "www.example.org.";
const EDGES = ["edge1", "edge2"] as const;
const COUNT = 4;

/** An endpoint that is probed on an address of its own. */
function openEndpoint(port: number, last: number): Promise<Server> {
  const server = createServer((_, response) => response.end("well"));
  return new Promise((resolve) => server.listen(port, `127.0.0.${last}`, () => resolve(server)));
}

function closeEndpoint(server: Server | undefined): void {
  server?.close();
  server?.closeAllConnections();
}

function configOf(port: number, answers = COUNT) {
  const endpoints = Array.from({ length: COUNT }, (_, i) => {
    return [`e${i + 1}`, { pop: "fra", v4: `192.0.2.${i + 1}`, probeAddress: `127.0.0.${i + 1}` }];
  });
  const pace = { intervalMs: 300, timeoutMs: 10_000, retries: 0, rise: 1, fall: 1 };
  return {
    pops: { fra: { latitude: 50, longitude: 8 } },
    probes: { web: { kind: "http", port, path: "/", ...pace } },
    pools: { web: { probes: ["web"], endpoints: Object.fromEntries(endpoints) } },
    maps: { world: { default: "EU" } },
    policies: { near: { map: "world", pools: ["web"], answers } },
    zones: { "example.org": { file: "zone", steer: { www: "near" } } },
  };
}

const answersOf = async (cluster: Cluster, name: string): Promise<string> => {
  const addresses = await ask({ host: "127.0.0.1", port: cluster.port(name) }, NAME);
  return addresses
    .map((one) => one.split(".").at(-1))
    .sort()
    .join("");
};

const serve = async (cluster: Cluster, expected: string): Promise<void> => {
  for (const name of EDGES) {
    await until(`${name} answers ${expected}`, async () => {
      return (await answersOf(cluster, name)) === expected;
    });
  }
};

const applyBy = (site: Site, cluster: Cluster, name: string) =>
  runVerb(site, "apply", "azimuth.yaml", "--yes", "-c", cluster.config(name));

async function apply(site: Site, cluster: Cluster): Promise<void> {
  // On a busy machine a server that has only just started may take longer than the command waits.
  const done = await until("all servers have decided", async () => {
    const one = await applyBy(site, cluster, "ns1");
    return !one.err.includes("does not serve it yet") && one;
  });
  assert.equal(done.code, 0, done.out + done.err);
}

test("followers answer like their cluster, even while it is down", async (t) => {
  const port = await freePort();
  const endpoints = new Map<number, Server>();
  for (let i = 1; i <= COUNT; i += 1) endpoints.set(i, await openEndpoint(port, i));
  const site = createSite(t, configOf(port));
  site.write("zone", zoneText(1));
  const folder = mkdtempSync(join(tmpdir(), "azimuth-follow-"));
  const cluster = await createCluster({ folder, names: ["ns1"] }, EDGES);
  t.after(async () => {
    await cluster.endAll();
    for (const one of endpoints.values()) closeEndpoint(one);
  });
  makeSubscriber(cluster, "edge1", { follow: ["ns1"], isRelay: true });
  makeSubscriber(cluster, "edge2", { follow: ["ns1"], relays: ["edge1"] });
  for (const name of ["ns1", "edge1"]) cluster.start(name);
  await cluster.until("ns1", ({ trouble }) => trouble === "");
  await untilFollowing(cluster, "edge1", ({ server }) => server === "ns1");
  // It would follow the cluster itself if its relay was not there yet.
  cluster.start("edge2");

  // The configuration, over the relay, too.
  await apply(site, cluster);
  await serve(cluster, "1234");
  await untilFollowing(cluster, "edge2", ({ server }) => server === "edge1");
  await cluster.until("ns1", ({ subscribers = [] }) => {
    const rows = subscribers.map(({ name, follows, revision }) => `${name} ${follows} ${revision}`);
    return rows.join() === "edge1 ns1 1,edge2 edge1 1";
  });

  // Health, which they do not probe.
  closeEndpoint(endpoints.get(2));
  await serve(cluster, "134");

  // Drains of the cluster.
  assert.equal((await runVerb(site, "drain", "web/e3", "-c", cluster.config("ns1"))).code, 0);
  await serve(cluster, "14");

  // All of them: the last one is not believed to be down until the server itself finds it so.
  for (const i of [1, 4]) closeEndpoint(endpoints.get(i));
  for (const name of EDGES) {
    await until(`${name} finds all down`, async () => {
      const given = ["endpoints", "--all", "--json", "-c", cluster.config(name)];
      const { out } = await runVerb(site, ...given);
      return (out.match(/"probed": *"down"/g) ?? []).length === 3;
    });
  }
  for (const i of [1, 4]) endpoints.set(i, await openEndpoint(port, i));
  await serve(cluster, "14");

  // Changes are made elsewhere.
  const refused = await applyBy(site, cluster, "edge2");
  assert.equal(refused.code, 1);
  assert.match(refused.err, /edge2 only follows the cluster: run this on ns1/);

  const alone = await runVerb(site, "drain", "web/e1", "-c", cluster.config("edge2"));
  assert.equal(alone.code, 1);
  assert.match(alone.err + alone.out, /edge2 alone, because it only follows the cluster\. For all/);
  await until("it is drained there", async () => (await answersOf(cluster, "edge2")) === "4");
  assert.equal(await answersOf(cluster, "edge1"), "14");
  assert.equal((await runVerb(site, "undrain", "web/e1", "-c", cluster.config("edge2"))).code, 0);

  // Without the cluster, and after a restart without it.
  const old = join(folder, "old");
  await cluster.end("ns1");
  cpSync(stateFolder(cluster, "ns1"), old, { recursive: true });
  await cluster.end("edge2");
  cluster.start("edge2");
  await serve(cluster, "14");
  await cluster.until("edge2", ({ trouble }) => trouble !== "");
  await serve(cluster, "14");

  // The cluster comes back with another revision, and then with the state that it had before.
  cluster.start("ns1");
  site.configure(configOf(port, 1));
  await cluster.until("ns1", ({ trouble }) => trouble === "");
  await apply(site, cluster);
  const servesOne = async (name: string): Promise<void> => {
    await until(`${name} gives one`, async () => (await answersOf(cluster, name)).length === 1);
  };
  for (const name of EDGES) await servesOne(name);
  await cluster.end("ns1");
  rmSync(stateFolder(cluster, "ns1"), { recursive: true });
  cpSync(old, stateFolder(cluster, "ns1"), { recursive: true });
  cluster.start("ns1");
  const { refusal } = await untilFollowing(cluster, "edge1", ({ refused }) => refused > 0);
  assert.match(refusal, /is older than/);
  for (const name of EDGES) {
    assert.equal((await cluster.ask(name, { kind: "fleet" })).revision, 2);
    await servesOne(name);
  }

  // Unless an operator wants it: on the relay first, which would pass on what it has.
  for (const name of EDGES) {
    rmSync(join(stateFolder(cluster, name), "cluster/generation"));
    await until(`${name} is back`, async () => (await answersOf(cluster, name)) === "14");
  }
});
