// SPDX-License-Identifier: Apache-2.0
/** Drains and failover in whole clusters: with two operators, a wrong clock, and a lost majority. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { type Cluster, createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest, skipUnlessLong } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const [FRA, IAD] = ["192.0.2.1", "192.0.2.2"];
const MINUTE_MS = 60_000;

/** `clocks`: by how many milliseconds these servers are ahead. */
async function openWorld(t: TestContext, names: readonly string[], clocks: Record<string, number>) {
  const port = await freePort();
  const [fra, iad] = [1, 2].map((last) =>
    createServer((socket) => socket.destroy()).listen(port, `127.0.0.${last}`),
  );
  const site = createSite(t, {
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    probes: {
      web: { kind: "tcp", port, intervalMs: 1000, timeoutMs: 1000, retries: 0, rise: 1, fall: 1 },
    },
    pools: {
      web: {
        probes: ["web"],
        endpoints: {
          fra1: { pop: "fra", v4: FRA, probeAddress: "127.0.0.1" },
          iad1: { pop: "iad", v4: IAD, probeAddress: "127.0.0.2" },
        },
      },
    },
    maps: { world: { default: "EU" } },
    policies: { near: { map: "world", pools: ["web"], slowStartSecs: 0 } },
    zones: { "example.org": { file: "zone", steer: { www: "near" } } },
  });
  site.write("zone", zoneText(1));
  const folder = mkdtempSync(join(tmpdir(), "azimuth-drains-"));
  const inside = (name: string, [node = "", ...rest]: readonly string[]): readonly string[] => {
    const file = join(folder, `${name}-clock.cjs`);
    writeFileSync(file, `const { now } = Date; Date.now = () => now() + ${clocks[name] ?? 0};`);
    return [node, "--require", file, ...rest];
  };
  const cluster = await createCluster({ folder, names, profile: "wan", inside }, ["edge1"]);
  t.after(async () => {
    await cluster.endAll();
    for (const one of [fra, iad]) one!.close();
  });
  const verb = (name: string, words: string) =>
    runVerb(site, ...words.split(" "), "-c", cluster.config(name));
  const succeed = async (name: string, words: string): Promise<void> => {
    const { code, out, err } = await verb(name, words);
    assert.equal(code, 0, `${words}: ${out}${err}`);
  };
  // On a busy machine the command may end before all have compiled it.
  const apply = async (): Promise<void> =>
    assert.match((await verb("ns1", "apply azimuth.yaml --yes")).out, /Revision 1 is agreed on/);
  return { cluster, verb, succeed, apply, fra: fra! };
}

type World = Awaited<ReturnType<typeof openWorld>>;

async function untilAnswers(cluster: Cluster, names: readonly string[], address: string) {
  for (const name of names) {
    await until(`${name} answers ${address}`, async () => {
      const found = await ask({ host: "127.0.0.1", port: cluster.port(name) }, "www.example.org.");
      return found.join() === address;
    });
  }
}

async function raceForLastPop({ cluster, verb, succeed }: World, names: readonly string[]) {
  for (let round = 0; round < 5; round += 1) {
    const both = await Promise.all([verb("ns1", "force down fra"), verb("ns2", "force down iad")]);
    assert.deepEqual(both.map(({ code }) => code).sort(), [0, 1], JSON.stringify(both));
    assert.match(both.map(({ err }) => err).join(), /would have no endpoint in service/);
    await untilAnswers(cluster, names, both[0].code === 0 ? IAD : FRA);
    await succeed("ns1", "force auto --all");
  }
}

/** `slow` is 12 minutes behind. */
async function drainBySlowClock(world: World, slow: string, names: readonly string[]) {
  const { cluster, verb, succeed } = world;
  await until("the clock is reported", async () =>
    new RegExp(`${slow}: its clock is 7\\d\\d s behind`).test((await verb("ns1", "fleet")).out),
  );
  await succeed(slow, "drain fra --for 10m");
  await untilAnswers(cluster, names, IAD);
}

test("drains work in a cluster with its own log", async (t) => {
  const names = ["ns1", "ns2", "ns3"];
  const all = [...names, "edge1"];
  const world = await openWorld(t, names, { ns3: -12 * MINUTE_MS, edge1: 12 * MINUTE_MS });
  const { cluster, verb, succeed } = world;
  makeSubscriber(cluster, "edge1", { follow: ["ns1"] });
  for (const name of all) cluster.start(name);
  await cluster.until("ns1", isWhole);
  await world.apply();
  await untilAnswers(cluster, all, FRA);

  await t.test("when two operators race to drain the last POP, one is refused", () =>
    raceForLastPop(world, all),
  );
  await t.test("wrong clocks end no drain", () => drainBySlowClock(world, "ns3", all));

  await t.test(
    "a drain survives when the cluster is set up anew",
    { skip: skipUnlessLong },
    async () => {
      for (const name of names) await cluster.end(name);
      for (const name of ["ns1", "ns3"]) rmSync(stateFolder(cluster, name), { recursive: true });
      for (const file of ["log", "revisions"]) {
        rmSync(join(stateFolder(cluster, "ns2"), "cluster", file), { recursive: true });
      }
      for (const name of names) cluster.start(name);
      await cluster.until("ns1", isWhole);
      await world.apply();
      rmSync(join(stateFolder(cluster, "edge1"), "cluster/generation"));
      await untilAnswers(cluster, all, IAD);
    },
  );

  await t.test(
    "a single server that has lost its log does not restore an ended drain",
    async () => {
      await cluster.end("ns2");
      await succeed("ns1", "undrain fra");
      rmSync(join(stateFolder(cluster, "ns2"), "cluster"), { recursive: true });
      cluster.start("ns2");
      await cluster.until("ns2", isWhole);
      await untilAnswers(cluster, all, FRA);
    },
  );

  await t.test("without a majority a follower fails over, and drains stay local", async () => {
    for (const name of ["ns2", "ns3"]) await cluster.end(name);
    const [drained, ended] = await Promise.all([
      verb("ns1", "drain fra"),
      verb("ns1", "undrain iad"),
    ]);
    assert.deepEqual([drained.code, ended.code], [1, 1]);
    world.fra.close();
    await untilAnswers(cluster, ["ns1", "edge1"], IAD);
    for (const name of ["ns2", "ns3"]) cluster.start(name);
    await cluster.until("ns2", isWhole);
    const fleet = await verb("ns2", "fleet");
    assert.equal(fleet.code, 1);
    assert.match(fleet.out, /ns1 has forced states of its own: pop:fra draining/);
    await succeed("ns1", "drain fra");
    await succeed("ns2", "fleet");
  });
});

longTest("drains work in a cluster with etcd", { skip: skipEtcd }, async (t) => {
  const names = ["ns1", "ns2"];
  const { url } = await startEtcd(t);
  const world = await openWorld(t, names, { ns2: -12 * MINUTE_MS });
  const { cluster } = world;
  for (const name of names) {
    const [start] = readFileSync(cluster.config(name), "utf8").split("    servers:");
    writeFileSync(cluster.config(name), `${start}    etcd: { endpoints: ["${url}"] }\n`);
    cluster.start(name);
  }
  for (const name of names) await cluster.until(name, ({ trouble }) => trouble === "");
  await world.apply();
  await untilAnswers(cluster, names, FRA);
  await raceForLastPop(world, names);
  await drainBySlowClock(world, "ns2", names);
});
