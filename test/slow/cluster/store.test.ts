// SPDX-License-Identifier: Apache-2.0
/** Changes of records in a cluster of real servers, after an upgrade, and beside a full or slow disk. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { type TestContext, test } from "node:test";
import { assessClusterCondition } from "../../../src/state/revision/progress.ts";
import { useClusterStore } from "../../support/cluster/store.ts";
import { changeFiles, createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, httpRequest, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { earlierProgram, lacksCommit, RELEASES } from "../../support/packages/earlier-version.ts";

const NAMES = ["ns1", "ns2", "ns3"];
const ADDRESS = "192.0.2.7";
const filesOf = (serial: number) => ({
  "azimuth.yaml": "zones: { example.org: { file: zone } }\n",
  zone: zoneText(serial),
});

/** Creates a cluster, with helpers that write records and check that all servers serve them. */
async function prepare(t: TestContext, isForEarlyRelease = false) {
  const site = createSite(t, {});
  const folder = site.path("servers");
  const cluster = await createCluster({ folder, names: NAMES, profile: "wan", isForEarlyRelease });
  const stateOf = (name: string): string => join(cluster.folder(name), "state");
  const acknowledged: string[] = [];
  let count = 0;
  const write = async (name: string) => {
    count += 1;
    const owner = `r${count}.example.org`;
    const url = `http://azimuth/api/v1/zones/example.org/records/${owner}/A`;
    const socket = join(stateOf(name), "control.sock");
    const reply = await httpRequest(url, "PUT", socket, { ttl: 60, data: [ADDRESS] });
    if (reply.status === 200) acknowledged.push(owner);
    return reply;
  };
  return {
    site,
    cluster,
    stateOf,
    write,
    written: (name: string) =>
      until(`${name} takes a change`, async () => {
        const reply = await write(name);
        assert.equal(reply.status, 200, reply.text);
        return reply;
      }),
    /** All serve every acknowledged change, from the same store. */
    async allServe(): Promise<void> {
      await cluster.until("ns1", (fleet) => {
        const stores = new Set(fleet.members.map(({ store }) => JSON.stringify(store)));
        return isWhole(fleet) && stores.size === 1 && assessClusterCondition(fleet) === "sound";
      });
      for (const name of NAMES) {
        const server = { host: "127.0.0.1", port: cluster.port(name) };
        for (const owner of acknowledged) {
          await until(
            `${name} serves ${owner}`,
            async () => `${await ask(server, owner)}` === ADDRESS,
          );
        }
      }
    },
  };
}

longTest(
  "a cluster of 0.3.0 keeps its writes in an upgrade",
  {
    skip: lacksCommit(RELEASES["0.3.0"]),
  },
  async (t) => {
    const { site, cluster, written, allServe } = await prepare(t, true);
    site.atEnd(cluster.endAll);
    const released = earlierProgram(RELEASES["0.3.0"]);
    for (const name of NAMES) cluster.start(name, released);
    await changeFiles(cluster, (await cluster.until("ns1", isWhole)).leader, 0, filesOf(1));
    for (const name of NAMES) await written(name);
    await Promise.all(NAMES.map((name) => cluster.end(name, "SIGTERM")));
    for (const name of NAMES) cluster.start(name);
    for (const name of NAMES) await written(name);
    await allServe();
  },
);

test("a server with a full disk refuses changes, is reported, and catches up", async (t) => {
  const { site, cluster, stateOf, write, written, allServe } = await prepare(t);
  const disk = stateOf("ns3");
  mkdirSync(disk);
  if (spawnSync("mount", ["-t", "tmpfs", "-o", "size=16m", "tmpfs", disk]).status !== 0) {
    return t.skip("needs the right to mount");
  }
  site.atEnd(async () => {
    await Promise.all(NAMES.map((name) => cluster.end(name)));
    spawnSync("umount", [disk]);
  });
  for (const name of NAMES) cluster.start(name);
  await cluster.until("ns1", isWhole);
  await changeFiles(cluster, "ns1", 0, filesOf(1));
  await written("ns3");

  assert.throws(
    () => writeFileSync(join(disk, "filler"), Buffer.alloc(17 * 1024 * 1024)),
    /ENOSPC/,
  );
  await until("ns3 is named", async () => `${(await written("ns1")).body.absent}` === "ns3");
  await cluster.until("ns3", ({ trouble }) => trouble.includes("cannot be written"));
  const refused = await write("ns3");
  assert.equal(refused.status, 503);
  assert.match(refused.text, /ns3 accepts no changes/);
  rmSync(join(disk, "filler"));
  await written("ns3");
  await allServe();
});

longTest(
  "a store that is slow to write holds up neither the other servers nor a revision",
  async (t) => {
    const { site, cluster, stateOf } = await prepare(t);
    site.atEnd(cluster.endAll);
    for (const name of NAMES) cluster.start(name);
    const { leader } = await cluster.until("ns1", isWhole);
    const store = useClusterStore(t, stateOf);
    await store.put(leader, "first");
    const lock = new DatabaseSync(join(stateOf(leader), "store.db"));
    lock.exec("BEGIN IMMEDIATE");
    await store.put(NAMES.find((name) => name !== leader)!, "second");
    await changeFiles(cluster, leader, 0, filesOf(1));
    assert.deepEqual(store.keys(leader), ["first"]);
    lock.close();
    await store.allHave(NAMES, ["first", "second"]);
  },
);
