// SPDX-License-Identifier: Apache-2.0
/** Discovery in whole servers: a single one, and clusters by Raft and by etcd with a follower. */

import assert from "node:assert/strict";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { stringify } from "yaml";
import type { SourceStatus } from "../../../src/features/discovery/schemas.ts";
import {
  findSteering,
  listCandidateStates,
} from "../../../src/reconciler/service-host/saved-steering.ts";
import { createMemory } from "../../../src/runtime/dataplane/memory.ts";
import { createPublisher } from "../../../src/runtime/dataplane/publisher.ts";
import { readTableFile } from "../../../src/runtime/dataplane/saved/read-table.ts";
import { publishTable } from "../../../src/runtime/dataplane/saved/saved.ts";
import type { EndpointStatus } from "../../../src/state/documents/documents.ts";
import { SHARED_CONFIG_NAME } from "../../../src/state/revision/revision.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber } from "../../support/cluster/follow.ts";
import { type Cluster, changeFiles, createCluster, isWhole } from "../../support/cluster.ts";
import {
  createSite,
  httpRequest,
  runAzimuth,
  type Site,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask, askUdp } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";
import { addresses, SECTIONS, stateOf, targetsText } from "../../support/steering/discovery.ts";

/** Nothing listens there, and no test here has a host name. */
const node = { resolvers: ["127.0.0.1:9"] };
const SERVFAIL = 2;

type Address = Parameters<typeof ask>[0];

const answered = (server: Address) => ask(server, "www.example.org");
const rcodeOf = async (server: Address) =>
  (await askUdp(server, { name: "www.example.org", type: "A" })).octets[3]! & 15;

function serves(server: Address, wanted: readonly string[]): Promise<unknown> {
  const text = wanted.toSorted().join();
  return until(
    `${server.port} serves ${text}`,
    async () => (await answered(server)).join() === text,
  );
}

async function read<T>(server: TestDaemon, path: string): Promise<T> {
  return JSON.parse((await server.api(`/api/v1/${path}`)).text);
}

function sourceIs(server: TestDaemon, holds: (source: SourceStatus) => boolean) {
  return until("the source is as wanted", async () => {
    const [source] = await read<SourceStatus[]>(server, "sources");
    return holds(source!) && source!;
  });
}

/** Whether a start finds the rules of the saved table, even if the rows have gone on. */
function isSteeringKnown({ path, configFile }: Site): boolean {
  const memory = createMemory(64);
  publishTable(
    memory,
    readTableFile(memory, path("state/table.azimuth"), Date.now() / 1000).header!,
  );
  const states = listCandidateStates(stateOf(), path("state"), configFile);
  return findSteering(createPublisher(memory).image, states) !== null;
}

test("a single server follows a source, holds back a collapsed list, and restarts without the source", async (t) => {
  const site = createSite(t, { node, ...SECTIONS });
  site.write("example.org.zone", zoneText(1));
  const command = async (...args: string[]) => {
    const run = runAzimuth(site, args);
    await run.ended;
    return run.stdout() + run.stderr();
  };
  let server = await startTestDaemon(site);
  await sourceIs(server, ({ status }) => status === "failing");
  assert.equal(await rcodeOf(server.v4), SERVFAIL);
  assert.match(await command("check"), /no server has stored a lookup result .* for source eu/);

  site.replace("eu.json", targetsText([...addresses(8), "10.0.0.1"]));
  await serves(server.v4, addresses(8));
  const listed = await sourceIs(server, ({ status }) => status === "ok");
  assert.deepEqual([listed.targets, listed.leftOut], [9, 1]);
  assert.match(listed.warnings[0]!, /10\.0\.0\.1 is private/);
  const [first] = await read<EndpointStatus[]>(server, "endpoints");
  assert.equal(first!.source, "eu");
  assert.equal(
    (await server.api(`/api/v1/forced/drain?subject=${first!.endpoint}`, "POST")).status,
    200,
  );
  await serves(server.v4, addresses(7, 2));
  await server.api(`/api/v1/forced/undrain?subject=${first!.endpoint}`, "POST");
  assert.deepEqual((await read<{ value: object }>(server, "resources/pools/own")).value, {
    discover: "eu",
  });
  const losing = await server.api("/api/v1/resources/pools/own", "PUT", { value: {} });
  assert.match(losing.text, /all clients get no IPv4 address/);

  site.replace("eu.json", targetsText(addresses(1)));
  await sourceIs(server, ({ held }) => held === 7);
  await serves(server.v4, addresses(8));
  assert.match(
    (await server.api("/api/v1/status")).text,
    /shrunk from 8 to 1 usable targets.*source accept eu/,
  );
  assert.equal((await server.metrics()).get('azimuth_source_held_targets{source="eu"}'), 7);
  assert.match(await command("source", "accept", "eu"), /eu +file +ok +1 +0 +0 +0 +own +test/);
  await serves(server.v4, addresses(1));
  assert.match(await command("source", "try", "eu"), /eu:192\.0\.2\.1 +fra +192\.0\.2\.1/);

  await server.stop();
  assert.ok(isSteeringKnown(site));
  rmSync(site.path("eu.json"));
  rmSync(site.path("state/table.azimuth"));
  assert.match(await command("explain", "--offline", "www.example.org"), /192\.0\.2\.1/);
  server = await startTestDaemon(site);
  await sourceIs(server, ({ status }) => status === "failing");
  assert.deepEqual(await answered(server.v4), addresses(1));

  // The source is edited, and the new one fails too.
  site.configure({ node, ...SECTIONS, sources: { eu: { file: "other.json", pop: "iad" } } });
  await sourceIs(server, ({ reason }) => reason.includes("other.json"));
  assert.deepEqual(await answered(server.v4), addresses(1));
  site.replace("other.json", "[]");
  await sourceIs(server, ({ status }) => status === "held");
  await server.api("/api/v1/sources/eu/accept", "POST");
  await serves(server.v4, []);
  assert.equal(await rcodeOf(server.v4), 0);
});

test("a pool keeps its endpoints until its new source has answered", async (t) => {
  const pools = { own: { endpoints: { a: { pop: "fra", v4: "192.0.2.99" } } } };
  const site = createSite(t, { node, ...SECTIONS, pools });
  site.write("example.org.zone", zoneText(1));
  const server = await startTestDaemon(site);
  await serves(server.v4, ["192.0.2.99"]);
  // The new name shows when the new steering is served.
  const zones = { "example.org": { file: "example.org.zone", steer: { www: "www", new: "new" } } };
  const policies = { ...SECTIONS.policies, new: SECTIONS.policies.www };
  site.configure({ node, ...SECTIONS, policies, zones });
  await until("it is served", async () => (await ask(server.v4, "new.example.org")).length > 0);
  assert.deepEqual(await answered(server.v4), ["192.0.2.99"]);
  site.replace("eu.json", targetsText(addresses(2)));
  await serves(server.v4, addresses(2));
});

longTest(
  "a source that is changed back does not hold targets that it has lost meanwhile",
  async (t) => {
    const site = createSite(t, { node, ...SECTIONS });
    site.write("example.org.zone", zoneText(1));
    site.write("eu.json", targetsText(addresses(8)));
    site.write("green.json", targetsText(addresses(8, 101)));
    const server = await startTestDaemon(site);
    await serves(server.v4, addresses(8));
    site.configure({ node, ...SECTIONS, sources: { eu: { file: "green.json", pop: "fra" } } });
    await serves(server.v4, addresses(8, 101));
    site.replace("eu.json", targetsText(addresses(2)));
    site.configure({ node, ...SECTIONS });
    await serves(server.v4, addresses(2));
  },
);

test("an empty pool gives way to the next, and a new endpoint waits for its probe", async (t) => {
  const [well, silent] = [await startWeb(t), await startWeb(t)];
  await silent.become("silent");
  const site = createSite(t, {
    node,
    ...SECTIONS,
    allowAddresses: ["127.0.0.0/8"],
    probes: { web: { kind: "http", intervalMs: 60_000, timeoutMs: 60_000, retries: 0, rise: 1 } },
    sources: { eu: { file: "eu.json", pop: "fra", probeTargetPort: true } },
    pools: {
      own: { discover: "eu", probes: ["web"] },
      none: {},
      spare: { endpoints: { a: { pop: "iad", v4: "192.0.2.99" } } },
    },
    policies: {
      www: { ...SECTIONS.policies.www, pool: undefined, pools: ["none", "own", "spare"] },
    },
  });
  site.write("example.org.zone", zoneText(1));
  const server = await startTestDaemon(site);
  await serves(server.v4, ["192.0.2.99"]);
  const statuses = async () =>
    (await read<EndpointStatus[]>(server, "endpoints")).map(({ status }) => status).join();
  site.replace("eu.json", targetsText([`127.0.0.1:${well.port}`]));
  await until("the first is up", async () => (await statuses()) === "up,up");
  site.replace(
    "eu.json",
    targetsText([`127.0.0.1:${well.port}`, `[::ffff:127.0.0.1]:${silent.port}`]),
  );
  await until("the second is known", async () => (await statuses()).includes("unknown"));
  assert.deepEqual(await answered(server.v4), ["127.0.0.1"]);
});

const NAMES = ["a", "b", "c"];

/** Each server has a file `eu.json` of its own, so the answers show whose list counts. */
async function startCluster(t: TestContext, etcd?: string) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-discovery-"));
  const more = () => [`resolvers: ["${node.resolvers[0]}"]`];
  const followers = etcd === undefined ? ["f"] : [];
  const cluster = await createCluster(
    { folder, names: NAMES, profile: "wan", more, ...(etcd && { etcd }) },
    followers,
  );
  t.after(cluster.endAll);
  const all = [...NAMES, ...followers];
  const list = (name: string, own: readonly string[] | null) => {
    const file = join(cluster.folder(name), "eu.json");
    if (own === null) return rmSync(file);
    writeFileSync(`${file}.new`, targetsText(own));
    renameSync(`${file}.new`, file);
  };
  for (const name of followers) makeSubscriber(cluster, name, { follow: NAMES });
  for (const name of all) {
    list(name, name === "f" ? addresses(3, 90) : addresses(4));
    cluster.start(name);
  }
  await cluster.until("a", etcd === undefined ? isWhole : ({ trouble }) => trouble === "");
  const files = { [SHARED_CONFIG_NAME]: stringify(SECTIONS), "example.org.zone": zoneText(1) };
  await until("the revision is taken", () => changeFiles(cluster, "a", 0, files).then(() => true));
  const allServe = async (names: readonly string[], wanted: readonly string[]): Promise<void> => {
    for (const name of names)
      await serves({ host: "127.0.0.1", port: cluster.port(name) } as Address, wanted);
  };
  await allServe(all, addresses(4));
  return { cluster, all, list, allServe };
}

async function sourceOn(cluster: Cluster, name: string, method = "GET"): Promise<SourceStatus> {
  const path = `http://localhost/api/v1/sources${method === "GET" ? "" : "/eu/accept"}`;
  const { text } = await httpRequest(
    path,
    method,
    join(cluster.folder(name), "state/control.sock"),
  );
  return [JSON.parse(text)].flat()[0];
}

test("a cluster serves one list through a stand-in lookup, a leader change and a lost majority", async (t) => {
  const { cluster, all, list, allServe } = await startCluster(t);
  // After a slow start the first list comes from a stand-in.
  const leader = await until("the leader looks up", async () => {
    const fleet = await cluster.ask("a", { kind: "fleet" });
    return (await sourceOn(cluster, "f")).lookedUpBy === fleet.leader && fleet.leader;
  });
  const [second, third] = NAMES.filter((name) => name !== leader) as [string, string];
  list(leader, addresses(1));
  await until("it is held", async () => (await sourceOn(cluster, second)).held === 3);
  assert.equal((await sourceOn(cluster, second, "POST")).status, "ok");
  await allServe(all, addresses(1));

  // Only the leader lacks the file.
  for (const name of [second, third]) list(name, addresses(5));
  list(leader, null);
  await allServe(all, addresses(5));
  assert.notEqual((await sourceOn(cluster, leader)).lookedUpBy, leader);
  list(leader, addresses(6));
  await allServe(all, addresses(6));

  for (const name of [second, third]) list(name, addresses(7));
  await cluster.end(leader);
  await allServe([second, third, "f"], addresses(7));
  await cluster.end(second);
  list(third, addresses(3, 20));
  await allServe([third], addresses(3, 20));
  await allServe(["f"], addresses(3, 90));

  for (const name of NAMES) list(name, addresses(8));
  cluster.start(second);
  await allServe([second, third, "f"], addresses(8));
});

longTest(
  "with etcd one server looks up, and the next takes over",
  { skip: skipEtcd },
  async (t) => {
    const { cluster, list, allServe } = await startCluster(t, (await startEtcd(t)).url);
    list("b", addresses(6));
    list("a", addresses(5));
    await allServe(NAMES, addresses(5));
    assert.equal((await sourceOn(cluster, "c")).lookedUpBy, "a");
    await cluster.end("a", "SIGTERM");
    await allServe(["b", "c"], addresses(6));
  },
);
