// SPDX-License-Identifier: Apache-2.0
/** Two servers that share their configuration by an etcd, which is killed and comes back. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { skipEtcd, startEtcd } from "../support/cluster/etcd.ts";
import { createSite, type Site, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { runVerb } from "../support/verbs.ts";

test("servers share their configuration through etcd, and keep answering without it", {
  skip: skipEtcd,
}, async (t) => {
  const etcd = await startEtcd(t);
  const cluster = { etcd: { endpoints: [etcd.url] } };
  const sites = ["ns1", "ns2"].map((name) => createSite(t, { node: { name, cluster } }));
  const [first, second] = sites as [Site, Site];
  const servers = await Promise.all(sites.map(startTestDaemon));
  const wanted = createSite(t, { zones: { "example.org": { file: "zone" } } });
  const apply = (last: number, by: Site) => {
    wanted.write("zone", zoneText(last, `www A 192.0.2.${last}`));
    return runVerb(wanted, "apply", "azimuth.yaml", "--yes", "-c", by.configFile);
  };
  const serves = ({ v4 }: (typeof servers)[number], last: number): Promise<unknown> =>
    until(`it serves ${last}`, async () => {
      return (await ask(v4, "www.example.org."))[0] === `192.0.2.${last}`;
    });
  const hasLeader = async (value: number, server = servers[0]!): Promise<void> => {
    await until(`azimuth_cluster_has_leader is ${value}`, async () => {
      await pause(200);
      return (await server.metrics()).get("azimuth_cluster_has_leader") === value;
    });
  };

  await hasLeader(1);
  const done = await apply(1, first);
  assert.equal(done.code, 0, done.out + done.err);
  assert.match(done.out, /Revision 1 is agreed on.\nIt is in force on ns1, ns2./);
  for (const server of servers) await serves(server, 1);

  await etcd.kill();
  await hasLeader(0);
  const refused = await apply(2, first);
  assert.equal(refused.code, 1, refused.out);
  assert.match(refused.err, /etcd does not answer: .*connection refused.*revision 1 stays in use/);
  // A restart needs no etcd either.
  await servers[1]!.stop();
  servers[1] = await startTestDaemon(second);
  for (const server of servers)
    assert.deepEqual(await ask(server.v4, "www.example.org."), ["192.0.2.1"]);

  await etcd.start();
  for (const server of servers) await hasLeader(1, server);
  const again = await apply(3, second);
  assert.equal(again.code, 0, again.out + again.err);
  for (const server of servers) await serves(server, 3);
});
