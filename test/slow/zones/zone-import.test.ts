// SPDX-License-Identifier: Apache-2.0
/** A repeated import in a cluster with a follower. */
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { makeSubscriber } from "../../support/cluster/follow.ts";
import { createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { route53List, route53Set } from "../../support/migration/exports.ts";
import { runVerb } from "../../support/verbs.ts";

longTest("any member accepts an import and its undo, and a follower serves them", async (t) => {
  const site = createSite(t, {});
  const all = ["ns1", "ns2", "edge"];
  const options = { folder: site.path("servers"), names: ["ns1", "ns2"], profile: "wan" } as const;
  const cluster = await createCluster(options, ["edge"]);
  site.atEnd(cluster.endAll);
  makeSubscriber(cluster, "edge", { follow: ["ns1", "ns2"] });
  for (const name of all) {
    appendFileSync(cluster.config(name), "zones: {}\n");
    cluster.start(name);
  }
  await cluster.until("ns1", isWhole);
  const on = async (name: string, words: string, expected = 0): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...words.split(" "), "-c", cluster.config(name));
    assert.equal(code, expected, `${words}: ${out}${err}`);
    return out + err;
  };
  const answers = async () => {
    const at = (name: string) => ask({ host: "127.0.0.1", port: cluster.port(name) }, "www.a.test");
    return (await Promise.all(all.map(at))).flat();
  };
  const write = (address: string) =>
    site.write("export", route53List(route53Set("www.", "A", address)));
  site.write("empty.yaml", "zones: {}\n");
  await on("ns1", "apply empty.yaml --yes");
  write("192.0.2.1");
  await on("ns1", "zone add a.test --file export --nameservers ns.b.test");
  await until("all serve it", async () => (await answers()).length === 3);

  write("192.0.2.2");
  assert.match(await on("edge", "zone import a.test export", 1), /ns1/);
  await on("ns2", "zone import a.test export");
  assert.deepEqual(await answers(), Array(3).fill("192.0.2.2"));
  assert.match(await on("ns1", "zone import a.test export"), /already has these records/);
  await on("ns1", "undo --yes");
  assert.deepEqual(await answers(), Array(3).fill("192.0.2.1"));
});
