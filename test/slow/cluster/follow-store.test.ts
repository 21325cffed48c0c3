// SPDX-License-Identifier: Apache-2.0
/** Changes of records reach followers and relays, whatever is wrong with some of them. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { makeSubscriber, stateFolder, untilFollowing } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { httpRequest, until } from "../../support/daemon.ts";
import { freeze } from "../../support/freeze.ts";
import { isLong, skipUnlessLong } from "../../support/long.ts";

type World = Awaited<ReturnType<typeof createRecordCluster>>;

/** Makes changes on `server` until the reply names exactly these. All others serve each when it returns. */
function createChanger(world: World, server: string, followers: readonly string[]) {
  let count = 0;
  return (named: readonly string[]) => {
    let broken: unknown = null;
    const once = async () => {
      count += 1;
      const address = `10.0.${count >> 8}.${count & 0xff}`;
      const reply = await world.put(server, "a", address);
      const found = followers.filter((name) => new RegExp(`\\b${name}\\b`).test(reply.text));
      if (/not served yet/.test(reply.text)) broken = reply.text;
      if (reply.status !== 200 || found.join() !== named.join()) return false;
      for (const name of followers.filter((one) => !named.includes(one))) {
        const served = await world.addressAt(name, "a");
        if (served !== address && !/followers/.test(reply.text)) broken = `${name} has ${served}`;
      }
      return { address };
    };
    return until(`a change names ${named}`, once).finally(() => assert.equal(broken, null));
  };
}

test("a change returns when the followers of all servers serve it, or names them", async (t) => {
  const followers = ["relay", "edge", "far"];
  const world = await createRecordCluster(t, { names: ["ns1", "ns2"] }, followers);
  const { cluster, serve } = world;
  makeSubscriber(cluster, "relay", { follow: ["ns1"], isRelay: true });
  makeSubscriber(cluster, "edge", { follow: ["ns1"], relays: ["relay"] });
  makeSubscriber(cluster, "far", { follow: ["ns2"] });
  const hasDisks = ["far", "relay"].every((name) => mountSmallDisk(world, name));
  for (const name of ["ns1", "ns2", "relay", "far"]) cluster.start(name);
  await cluster.until("ns1", ({ trouble }) => trouble === "");
  await world.apply("ns1", 1);
  assert.equal((await world.put("ns2", "first", "192.0.2.9")).status, 200);
  await untilFollowing(cluster, "relay", ({ server }) => server === "ns1");
  cluster.start("edge");
  await untilFollowing(
    cluster,
    "edge",
    ({ server, inForce }) => server === "relay" && inForce === 1,
  );
  assert.equal(await world.addressAt("edge", "first"), "192.0.2.9");
  const change = createChanger(world, "ns1", followers);
  for (let i = 0; i < 10; i += 1) await change([]);

  const refused = await world.put("edge", "a", "192.0.2.1");
  assert.equal(refused.status, 503);
  assert.match(refused.text, /edge only follows the cluster: send changes to ns1/);

  await freeze(cluster.pid("edge"));
  const missed = await change(["edge"]);
  cluster.signal("edge", "SIGCONT");
  await serve(["edge"], { a: missed.address });

  await cluster.end("far");
  const away = await change(["far"]);
  cluster.start("far");
  await serve(["far"], { a: away.address });
  await change([]);

  await withBadDisks(t, world, change, hasDisks);
});

function mountSmallDisk({ cluster, site }: World, name: string): boolean {
  const disk = stateFolder(cluster, name);
  mkdirSync(disk);
  if (spawnSync("mount", ["-t", "tmpfs", "-o", "size=8m", "tmpfs", disk]).status !== 0)
    return false;
  site.atEnd(async () => spawnSync("umount", ["--lazy", disk]));
  return true;
}

/**
 * Checks that followers recover from a full disk, a read-only folder and a damaged or lost store.
 */
async function withBadDisks(
  t: TestContext,
  world: World,
  change: ReturnType<typeof createChanger>,
  hasDisks: boolean,
): Promise<void> {
  const { cluster, serve } = world;
  const skip = !hasDisks && "needs the right to mount";
  const disk = stateFolder(cluster, "far");
  const untilReason = (name: string, reason: RegExp) =>
    cluster.until("ns1", ({ subscribers = [] }) =>
      subscribers.some((one) => one.name === name && reason.test(one.reasons.join())),
    );
  for (const name of isLong ? ["far", "relay"] : ["far"]) {
    await t.test(
      `a full disk on ${name} is reported, and it catches up afterwards`,
      { skip },
      async () => {
        const ballast = join(stateFolder(cluster, name), "ballast");
        assert.throws(() => writeFileSync(ballast, Buffer.alloc(9 << 20)), /ENOSPC/);
        await change([name]);
        await untilReason(name, /cannot save changes/);
        const { address } = await change([name]);
        assert.equal(await world.addressAt(name, "first"), "192.0.2.9");
        rmSync(ballast);
        await serve([name], { a: address });
        await change([]);
      },
    );
  }

  await t.test(
    "a follower with a read-only folder is reported, and catches up afterwards",
    { skip: skip || skipUnlessLong },
    async () => {
      await cluster.end("far", "SIGTERM");
      execFileSync("mount", ["-o", "remount,ro", disk]);
      cluster.start("far");
      await change(["far"]);
      await untilReason("far", /cannot save changes/);
      const { address } = await change(["far"]);
      await serve(["far"], { first: "192.0.2.9" });
      execFileSync("mount", ["-o", "remount,rw", disk]);
      await serve(["far"], { a: address });
      await change([]);
    },
  );

  await t.test("a follower recovers from a damaged store", async () => {
    await cluster.end("far");
    rmSync(join(disk, "store.db-wal"), { force: true });
    writeFileSync(join(disk, "store.db"), randomBytes(8192));
    cluster.start("far");
    await change([]);
    await serve(["far"], { first: "192.0.2.9" });
  });

  await t.test("a store that is removed while in use is fetched again", async () => {
    rmSync(join(disk, "store.db"));
    await until("it is fetched again", () => existsSync(join(disk, "store.db")));
    await world.apply("ns1", 1000, "file A 192.0.2.8");
    await serve(["far"], { file: "192.0.2.8", first: "192.0.2.9" });
    await change([]);
    const socket = join(disk, "control.sock");
    await until("its metrics show the store", async () => {
      const { text } = await httpRequest("http://localhost/metrics", "GET", socket);
      return /_store_shared 1$/m.test(text) && /_store_version [1-9]/.test(text);
    });
  });
}
