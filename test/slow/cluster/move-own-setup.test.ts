// SPDX-License-Identifier: Apache-2.0
/** `azimuth move` in clusters that an operator has configured by hand. This machine has all of 127.0.0.0/8. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { stringify } from "yaml";
import { askCluster } from "../../../src/cluster/client.ts";
import { newAuthority, skipTls } from "../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { createNewcomer, type Newcomer } from "../../support/cluster/newcomers.ts";
import { httpRequest, until, untilPasses } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";

const NEW_HOST = "127.0.0.64";

const socketOf = ({ state }: Newcomer): string => join(state, "control.sock");
const askFleet = async (server: Newcomer) =>
  (await askCluster(socketOf(server), { kind: "fleet" })).value;

async function createServers(t: TestContext, ...names: string[]): Promise<Newcomer[]> {
  const { ca, servers: pems } = newAuthority(names);
  const servers = await Promise.all(names.map((name) => createNewcomer(t, name)));
  for (const { name, folder } of servers) {
    for (const [file, text] of Object.entries({ ca, ...pems.get(name) }))
      writeFileSync(join(folder, file), text, { mode: 0o600 });
  }
  return servers;
}

function start({ name, folder, server, serve }: Newcomer, cluster: object): void {
  const node = {
    name,
    listen: [`${server.host}:${server.port}`],
    api: "off",
    workers: 1,
    cluster: { ...cluster, certificate: "certificate", key: "key", ca: "ca" },
  };
  writeFileSync(join(folder, "azimuth.yaml"), stringify({ node, zones: {} }));
  serve();
}

async function moveWithFollower(one: Newcomer, edge: Newcomer): Promise<void> {
  start(edge, { follow: { ns1: one.address } });
  await until("it takes changes", async () => (await askFleet(one))?.trouble === "");
  await one.run("apply azimuth.yaml --yes");
  await until("it is followed", async () => (await askFleet(one)).subscribers?.length);

  await edge.refuses("move 127.0.0.65", /would not listen on 127\.0\.0\.65: .* --from/);
  assert.match(await edge.run("move 203.0.113.9"), /Nothing changes/);

  const { code, err } = await one.call(`move ${NEW_HOST}`);
  assert.match(
    err,
    /not reconnected: edge\. Run `azimuth move 127\.0\.0\.64:\d+ --of ns1` on them/,
  );
  assert.equal(code, 1);
  await edge.run(`move ${NEW_HOST} --of ns1`);

  await one.run("zone add example.org --nameservers ns.invalid");
  for (const server of [edge.server, { ...one.server, host: NEW_HOST }]) {
    await untilPasses(`${server.host} has the zone`, async () =>
      assert.match(String(await ask(server, "example.org", "SOA")), /^ns\.invalid/),
    );
  }
}

longTest("a voter with the operator's certificates moves", { skip: skipTls }, async (t) => {
  const [one, two, edge] = await createServers(t, "ns1", "ns2", "edge");
  for (const voter of [one, two])
    start(voter, { servers: { ns1: one.address, ns2: two.address }, profile: "wan" });

  await moveWithFollower(one, edge);
  assert.ok((await askFleet(two)).members[0].address.startsWith(`${NEW_HOST}:`));
});

longTest(
  "a server with etcd reports a port in use, and moves",
  {
    skip: skipTls || skipEtcd,
  },
  async (t) => {
    const [one, edge] = await createServers(t, "ns1", "edge");
    const { url } = await startEtcd(t);
    const other = createServer()
      .listen(Number(one.address.split(":")[1]), "127.0.0.1")
      .unref();
    start(one, { etcd: { endpoints: [url] }, listen: one.address });
    await untilPasses("the port is a trouble", async () => {
      const { body } = await httpRequest("http://localhost/api/v1/troubles", "GET", socketOf(one));
      assert.match(JSON.stringify(body), /cluster-port/);
    });
    other.close();

    await moveWithFollower(one, edge);
  },
);
