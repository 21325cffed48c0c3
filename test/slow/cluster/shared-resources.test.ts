// SPDX-License-Identifier: Apache-2.0
/** Steering, zones and the catalog on servers and followers, with their own log and with a restored etcd. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { LATE_MS } from "../../../src/cluster/publish/progress-board.ts";
import { assessClusterCondition } from "../../../src/state/revision/progress.ts";
import { memberId } from "../../../src/state/store/catalog-rows.ts";
import { type Etcd, skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber, untilFollowing } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";

const SERVERS = ["ns1", "ns2"];
const ALL = [...SERVERS, "edge"];
const CATALOG = "catalog.example.";

type World = Awaited<ReturnType<typeof start>>;

async function start(t: TestContext, etcd: Etcd | null) {
  const options = { names: SERVERS, ...(etcd && { etcd: etcd.url }) };
  const catalogs = { [CATALOG]: { allowTransfer: ["127.0.0.1"] } };
  const zoneTemplate = { nameservers: ["ns1.example.org"] };
  const world = await createRecordCluster(t, options, ["edge"], { catalogs, zoneTemplate });
  const { cluster } = world;
  makeSubscriber(cluster, "edge", { follow: ["ns1"] });
  for (const name of ALL) cluster.start(name);
  await cluster.until("ns2", ({ trouble, members }) => trouble === "" && members.length === 2);
  await world.apply("ns1", 1);
  await untilFollowing(cluster, "edge", ({ inForce }) => inForce === 1);
  const dig = (name: string, owner: string, type: string) =>
    ask({ host: "127.0.0.1", port: cluster.port(name) }, owner, type);
  return {
    ...world,
    dig,
    /** Gives the output of a command that has to succeed. */
    async run(name: string, line: string): Promise<string> {
      const { code, out, err } = await world.verb(name, ...line.split(" "));
      assert.equal(code, 0, out + err);
      return out;
    },
    /** All have one store, and serve the same. */
    agree: () =>
      cluster.until("ns2", (fleet) => {
        const stores = [...fleet.members, ...(fleet.subscribers ?? [])].map(({ store }) => store);
        const count = new Set(stores.map((one) => JSON.stringify(one))).size;
        return (
          stores.length === ALL.length && count === 1 && assessClusterCondition(fleet) === "sound"
        );
      }),
  };
}

async function changeSteering({ run, agree, serve, cluster }: World): Promise<void> {
  await run("ns2", "endpoint set web/a v4=192.0.2.11");
  await run("ns1", "endpoint remove web/b");
  await run("ns2", "steer add video.example.org policy=all");
  const wanted = { www: "192.0.2.11", video: "192.0.2.11" };
  await serve(ALL, wanted);
  assert.doesNotMatch(await run("ns1", "force up web/a"), /unreachable/);
  await cluster.end("edge");
  assert.match(await run("ns1", "endpoint set web/a v4=192.0.2.12"), /Not reached: edge/);
  assert.match(
    await run("ns1", "drain web/a --force"),
    /^edge is unreachable; it gets the change/m,
  );
  assert.match(await run("ns2", "undrain web/a"), /^edge is unreachable/m);
  cluster.start("edge");
  await serve(ALL, { www: "192.0.2.12", video: "192.0.2.12" });
  await agree();
  assert.match(await run("ns2", "fleet"), /^edge +ns1 .* \d+ +[0-9a-f]{12}\s*$/m);
}

async function changeCatalog({ run, agree, dig }: World): Promise<void> {
  const listed = (zone: string, wanted: string) =>
    until(`all catalogs have "${wanted}" for ${zone}, and one serial`, async () => {
      const found = ALL.map((name) => dig(name, `${memberId(zone)}.zones.${CATALOG}`, "PTR"));
      const soas = await Promise.all(ALL.map((name) => dig(name, CATALOG, "SOA")));
      const isListed = (await Promise.all(found)).every((one) => `${one}` === wanted);
      return isListed && new Set(soas.map(String)).size === 1 && Number(soas[0]![0]!.split(" ")[2]);
    });
  const first = await listed("example.org.", "example.org.");
  const begun = performance.now();
  const added = await run("ns2", "zone add new.example");
  // On a busy machine the follower may really be late.
  const mayBeLate = performance.now() - begun >= LATE_MS.server && / late, /.test(added);
  assert.ok(mayBeLate || (await dig("edge", "new.example.", "SOA")).length === 1, added);
  const second = await listed("new.example.", "new.example.");
  await run("ns1", "zone remove new.example");
  const third = await listed("new.example.", "");
  assert.ok(first < second && second < third, `${first} ${second} ${third}`);
  await agree();
}

/** ns1 and its follower have changes that the restored etcd lacks, and ns2 makes others before they are back. */
async function restoreWithFork(world: World, etcd: Etcd): Promise<void> {
  const { cluster, put, serve, serialAt } = world;
  const write = (name: string, label: string, address: string) =>
    until(`${name} takes a change`, async () => (await put(name, label, address)).status === 200);
  await write("ns2", "common", "192.0.2.30");
  await cluster.end("ns2", "SIGTERM");
  const backup = join(etcd.folder, "backup");
  etcd.ctl("snapshot", "save", backup);
  for (const last of [31, 32, 33]) await write("ns1", "lost", `192.0.2.${last}`);
  await serve(["edge"], { lost: "192.0.2.33" });
  const before = await serialAt("ns1");
  await cluster.end("ns1", "SIGTERM");
  await etcd.kill();
  etcd.restore(backup);
  await etcd.start();
  cluster.start("ns2");
  await write("ns2", "other", "192.0.2.40");
  assert.ok((await serialAt("ns2")) < before);

  cluster.start("ns1");
  await serve(["ns1"], { common: "192.0.2.30" });
  let lowest = before;
  let isWatching = true;
  const watchers = ["ns1", "edge"].map(async (name) => {
    for (; isWatching; await pause(2)) lowest = Math.min(lowest, await serialAt(name));
  });
  try {
    await serve(ALL, { lost: "192.0.2.33", other: "192.0.2.40", www: "192.0.2.12" });
  } finally {
    isWatching = false;
    await Promise.all(watchers);
  }
  assert.equal(lowest, before);
  await world.agree();
  for (const name of ALL) assert.ok((await serialAt(name)) > before, name);
}

for (const [kind, skip] of Object.entries({ "their own log": false, etcd: skipEtcd })) {
  (kind === "etcd" ? longTest : test)(
    `servers and a follower, with ${kind}`,
    { skip },
    async (t) => {
      const etcd = kind === "etcd" ? await startEtcd(t) : null;
      const world = await start(t, etcd);
      await t.test("all servers get steering changes", () => changeSteering(world));
      await t.test("all servers serve the same catalog", () => changeCatalog(world));
      if (etcd !== null)
        await t.test("no serial decreases when etcd is restored", () =>
          restoreWithFork(world, etcd),
        );
    },
  );
}
