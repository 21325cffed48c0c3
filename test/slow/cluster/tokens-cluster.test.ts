// SPDX-License-Identifier: Apache-2.0
/** Stored tokens on the servers and followers of a cluster. */

import assert from "node:assert/strict";
import { cpSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { skipTls } from "../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { until } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";
import { bearer, printedToken, statusAt } from "../../support/tokens.ts";

async function open(t: TestContext, names: string[], others: string[], etcd?: string) {
  const ports = new Map<string, number>();
  for (const name of [...names, ...others]) ports.set(name, await freePort());
  const api = (name: string) => `127.0.0.1:${ports.get(name)}`;
  const more = () => ["apiAccess: { loopbackRole: none }"];
  const world = await createRecordCluster(t, { names, etcd, api, more }, others);
  const verb = (name: string, line: string) => world.verb(name, ...line.split(" "));
  return {
    ...world,
    verb,
    add: async (at: string, name: string) =>
      printedToken(await verb(at, `token add ${name} --role admin`)),
    statuses: (token: string, ...at: string[]) =>
      Promise.all(at.map((name) => statusAt(ports.get(name)!, bearer(token)))),
  };
}

/** Checks that tokens are accepted and revoked on all servers, including absent ones. */
async function holdsEverywhere(t: TestContext, etcd?: string): Promise<void> {
  const names = ["ns1", "ns2", "ns3"];
  const all = [...names, "edge"];
  const { cluster, apply, serve, verb, add, statuses } = await open(t, names, ["edge"], etcd);
  makeSubscriber(cluster, "edge", { follow: ["ns1"] });
  for (const name of all) cluster.start(name);
  await cluster.until("ns1", ({ trouble, members }) => trouble === "" && members.length === 3);
  await apply("ns1", 1, "a A 192.0.2.7");
  await serve(all, { a: "192.0.2.7" });
  const [first, second] = [await add("ns2", "first"), await add("ns3", "second")];
  for (const token of [first, second])
    await until(
      "all take it",
      async () => (await statuses(token, ...all)).join() === "200,200,200,200",
    );
  assert.match((await verb("edge", "token list")).out, /^first .*^second /ms);
  assert.match((await verb("edge", "token revoke first")).err, /only follows the cluster.*ns1/);

  // A busy machine may make a server late; the reply then has to name it.
  const revoke = async (name: string, running: string[]): Promise<string[]> => {
    const { out } = await verb("ns2", `token revoke ${name} --json`);
    const named: string[] = JSON.parse(out).unserved.map((one: { name: string }) => one.name);
    const rest = named.some((one) => running.includes(one)) ? ["ns2"] : running;
    const token = name === "first" ? first : second;
    assert.deepEqual(new Set(await statuses(token, ...rest)), new Set([401]));
    return named;
  };
  await until("it is revoked everywhere", async () => (await revoke("first", all)).length === 0);

  await Promise.all([cluster.end("ns3"), cluster.end("edge")]);
  await cluster.until("ns2", ({ trouble, leader }) => trouble === "" && leader !== "ns3");
  const named = await until("there is a leader", () => revoke("second", ["ns1", "ns2"]));
  assert.ok(named.includes("ns3") && named.includes("edge"), named.join());
  const again = await verb("ns1", "token revoke second");
  assert.equal(again.code, 1);
  assert.match(again.out, /is revoked, but not yet on .*ns3/);
  assert.match(again.err, /^warning: edge may still accept the token/m);
  for (const name of ["ns3", "edge"]) cluster.start(name);
  await until("both are back", async () => (await revoke("second", all)).length === 0);
}

test(
  "a token is valid on all servers, and a revocation lists the absent servers",
  { skip: skipTls },
  (t) => holdsEverywhere(t),
);

longTest(
  "with etcd, a token is valid on all servers, and a revocation lists the absent servers",
  { skip: skipTls || skipEtcd },
  async (t) => holdsEverywhere(t, (await startEtcd(t)).url),
);

test("a joining server brings its tokens, and no revoked one", { skip: skipTls }, async (t) => {
  const { cluster, apply, verb, add, statuses } = await open(t, ["ns1"], ["ns2"]);
  const alone = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    const joined = readFileSync(cluster.config(name), "utf8");
    const single = joined.replace(/ {2}cluster:\n( {4}.*\n)*/, "");
    writeFileSync(cluster.config(name), `${single}zones: {}\n`);
    cluster.start(name);
    await until("it is ready", async () => (await verb(name, "token list")).code === 0);
    await work();
    await cluster.end(name, "SIGTERM");
    writeFileSync(cluster.config(name), joined);
  };
  const tokens = new Map<string, string>();
  await alone("ns1", async () => {
    for (const name of ["kept", "revokedHere", "revokedThere"])
      tokens.set(name, await add("ns1", name));
  });
  for (const file of globSync("store.db*", { cwd: stateFolder(cluster, "ns1") }))
    cpSync(join(stateFolder(cluster, "ns1"), file), join(stateFolder(cluster, "ns2"), file));
  await alone("ns2", async () => {
    await verb("ns2", "token revoke revokedThere");
    tokens.set("brought", await add("ns2", "brought"));
    tokens.set("clashing", await add("ns2", "admin"));
  });
  cluster.start("ns1");
  await cluster.until("ns1", ({ leader }) => Boolean(leader));
  await apply("ns1", 1);
  tokens.set("admin", await add("ns1", "admin"));
  assert.equal((await verb("ns1", "token revoke revokedHere")).code, 0);
  cluster.start("ns2");
  await cluster.until("ns2", () => true);
  assert.equal((await verb("ns1", `fleet add ns2 ${cluster.address("ns2")}`)).code, 0);
  const unmerged = () => globSync(join(stateFolder(cluster, "ns2"), "unmerged/*"))[0] ?? null;
  const lost = readFileSync(await until("it is merged", unmerged), "utf8");
  assert.match(lost, /the token admin of this server is not valid in the cluster/);
  for (const [name, token] of tokens) {
    const wanted = ["kept", "brought", "admin"].includes(name) ? "200,200" : "401,401";
    await until(
      `${name} gives ${wanted}`,
      async () => (await statuses(token, "ns1", "ns2")).join() === wanted,
    );
  }
});
