// SPDX-License-Identifier: Apache-2.0
/** A cluster loses its majority, and later all servers. Its relay and its follower are never touched. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeSubscriber, stateFolder, untilFollowing } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { isWhole } from "../../support/cluster.ts";
import { until } from "../../support/daemon.ts";

const SERVERS = ["ns1", "ns2", "ns3"];
const EDGES = ["relay", "edge"];

test("a cluster is recovered from a lagging survivor, and later from a backup", async (t) => {
  const world = await createRecordCluster(t, { names: SERVERS }, EDGES);
  const { site, cluster, apply, serve, serialAt } = world;
  const run = async (name: string, ...args: string[]): Promise<string> => {
    const done = await world.verb(name, ...args);
    assert.equal(done.code, 0, done.out + done.err);
    return done.out;
  };
  const put = async (name: string, label: string, address: string): Promise<void> => {
    const reply = await world.put(name, label, address);
    assert.equal(reply.status, 200, reply.text);
  };
  const allHaveOneSerialAbove = (names: readonly string[], serial: number) =>
    until("all have one later serial", async () => {
      const serials = new Set(await Promise.all(names.map(serialAt)));
      return serials.size === 1 && [...serials][0]! > serial;
    });
  makeSubscriber(cluster, "relay", { follow: SERVERS, isRelay: true });
  makeSubscriber(cluster, "edge", { follow: SERVERS, relays: ["relay"] });
  for (const name of [...SERVERS, ...EDGES]) cluster.start(name);
  await cluster.until("ns1", isWhole);
  await apply("ns1", 1, "file A 192.0.2.10");
  await put("ns2", "kept", "192.0.2.11");
  await run("ns1", "drain", "fra");
  const kept = { file: "192.0.2.10", kept: "192.0.2.11", www: "192.0.2.2" };
  await serve([...SERVERS, ...EDGES], kept);
  await run("ns1", "backup", site.path("ns1.tar"));
  const refused = await world.verb("ns1", "fleet", "recover", "--yes");
  assert.deepEqual([refused.code, /has a majority/.test(refused.err)], [1, true], refused.err);

  // The followers get a revision and a record that ns1 never sees.
  await cluster.end("ns1");
  await cluster.until("ns2", ({ trouble, leader }) => trouble === "" && leader !== "ns1");
  await apply("ns2", 2, "file A 192.0.2.20");
  await put("ns3", "lost", "192.0.2.21");
  await serve(EDGES, { file: "192.0.2.20", lost: "192.0.2.21" });
  const before = await serialAt("edge");
  await Promise.all([cluster.end("ns2"), cluster.end("ns3")]);
  cluster.start("ns1");
  await serve(["ns1"], kept);
  await cluster.until("ns1", ({ trouble }) => /no majority/.test(trouble));
  assert.equal((await world.put("ns1", "early", "192.0.2.22")).status, 503);
  assert.match(await run("ns1", "fleet", "recover", "--yes"), /servers are removed.*: ns2, ns3/);
  await serve(["ns1", ...EDGES], { ...kept, lost: "" });
  await allHaveOneSerialAbove(["ns1", ...EDGES], before);
  await untilFollowing(cluster, "edge", ({ generation }) => generation.startsWith("1000."));
  await put("ns1", "later", "192.0.2.30");

  // The old majority returns, and then joins.
  for (const name of ["ns2", "ns3"]) cluster.start(name);
  for (const name of ["ns2", "ns3"]) {
    await cluster.until(name, ({ trouble }) => /recovered without/.test(trouble));
  }
  assert.equal((await world.put("ns2", "split", "192.0.2.31")).status, 503);
  for (const name of ["ns2", "ns3"]) {
    await cluster.end(name, "SIGTERM");
    rmSync(join(stateFolder(cluster, name), "cluster"), { recursive: true });
    cluster.start(name);
    await run("ns1", "fleet", "add", name);
  }
  await cluster.until("ns3", isWhole);
  await serve(["ns3"], kept);
  await put("ns3", "joined", "192.0.2.32");
  const later = { later: "192.0.2.30", joined: "192.0.2.32" };
  await serve([...SERVERS, ...EDGES], { ...kept, ...later, lost: "", split: "" });
  const history = await cluster.ask("ns3", { kind: "history" });
  assert.deepEqual(
    history.map(({ number }) => number),
    [1, 1000],
  );

  // All servers are lost. The backup is older than the first recovery.
  const last = await serialAt("edge");
  await Promise.all(SERVERS.map((name) => cluster.end(name)));
  rmSync(cluster.folder("ns1"), { recursive: true });
  await run("ns1", "restore", site.path("ns1.tar"));
  cluster.start("ns1");
  await serve(["ns1"], kept);
  await cluster.until("ns1", ({ trouble }) => /fleet recover/.test(trouble));
  const edge = `127.0.0.1:${cluster.port("edge")}`;
  await run("ns1", "fleet", "recover", "--yes", "--revision", "2000", "--serials-from", edge);
  await put("ns1", "again", "192.0.2.40");
  await serve(["ns1", ...EDGES], { ...kept, later: "", joined: "", again: "192.0.2.40" });
  await allHaveOneSerialAbove(["ns1", ...EDGES], last);
  await until("all serve the same", async () => (await world.verb("ns1", "fleet")).code === 0);
});
