// SPDX-License-Identifier: Apache-2.0
/** Rates, troubles and the preview of a drain with `scope=cluster`, on real servers. */

import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { Coverage } from "../../../src/state/documents/survey.ts";
import { skipTls } from "../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { httpRequest, until } from "../../support/daemon.ts";
import { keepAsking } from "../../support/keep-asking.ts";
import { longTest } from "../../support/long.ts";

const VOTERS = ["ns1", "ns2", "ns3"];
const ALL = [...VOTERS, "relay", "edge"];
const DRAIN = "forced/drain?subject=fra&dryRun=true&force=true";

async function open(t: TestContext, etcd?: string) {
  const world = await createRecordCluster(t, { names: VOTERS, etcd }, ["relay", "edge"]);
  const { cluster } = world;
  makeSubscriber(cluster, "relay", { follow: ["ns2"], isRelay: true });
  makeSubscriber(cluster, "edge", { follow: ["ns2"], relays: ["relay"] });
  for (const name of ALL) cluster.start(name);
  await cluster.until("ns1", ({ trouble, members }) => trouble === "" && members.length === 3);
  await world.apply("ns1", 1, "a A 192.0.2.7");
  await world.serve(ALL, { a: "192.0.2.7" });
  await cluster.until("edge", ({ following }) => following?.server === "relay");
  const get = async (name: string, path: string, scope = "cluster") => {
    const url = `http://localhost/api/v1/${path}${path.includes("?") ? "&" : "?"}scope=${scope}`;
    const socket = join(stateFolder(cluster, name), "control.sock");
    const reply = await httpRequest(url, path === DRAIN ? "POST" : "GET", socket);
    assert.equal(reply.status, 200, reply.text);
    return reply.body;
  };
  /** Waits until all documents with a coverage lack exactly these servers, for these reasons. */
  const lacks = (name: string, counted: number, missing: Readonly<Record<string, RegExp>>) =>
    until(`${name} lacks ${Object.keys(missing)}`, async () => {
      for (const path of ["troubles", "traffic", "busiest", DRAIN]) {
        const document = await get(name, path);
        const coverage: Coverage = (document.impact ?? document).coverage;
        const names = coverage.missing.map((one) => one.name);
        assert.deepEqual([coverage.counted, names], [counted, Object.keys(missing)]);
        for (const one of coverage.missing) assert.match(one.reason, missing[one.name]!);
      }
      return true;
    });
  return { ...world, get, lacks };
}

type World = Awaited<ReturnType<typeof open>>;
type Rated = { queriesPerSecond: number | null; answersPerSecond: number | null };

/** Each figure that a server shows of the present traffic. */
async function ratesAt({ get }: World, name: string, scope: string): Promise<number[]> {
  const at = (path: string) => get(name, path, scope);
  const sum = (rows: Rated[]) =>
    rows.reduce((all, one) => all + (one.queriesPerSecond ?? one.answersPerSecond ?? 0), 0);
  const { pops } = await at("traffic?span=week");
  return [
    ...[sum(await at("pops")), sum(await at("policies")), sum(await at("steering/policies"))],
    sum(await at("policies/all/destinations")),
    sum((await at("busiest")).names.filter((one: { name: string }) => /^www/.test(one.name))),
    (await at(DRAIN)).impact.queriesPerSecond ?? 0,
    Math.max(0, ...pops.map(({ perSecond }: { perSecond: number[] }) => perSecond.at(-1))),
  ];
}

/**
 * Checks that `scope=cluster` sums the rates and troubles of all servers, and lists missing ones.
 */
async function countsAll(t: TestContext, etcd?: string): Promise<void> {
  const world = await open(t, etcd);
  const { cluster, get, lacks, verb } = world;
  const busy = ["ns3", "edge"];
  for (const name of busy) keepAsking(t, cluster.port(name), "www.example.org");
  for (const name of ["ns1", "relay"]) {
    await lacks(name, 5, {});
    await until(`${name} shows the traffic of others`, async () =>
      (await ratesAt(world, name, "cluster")).every((rate) => rate > 0),
    );
    assert.deepEqual(new Set(await ratesAt(world, name, "server")), new Set([0]));
  }
  for (const path of ["history", "policies"]) {
    await until(`the rate of ${path} is the sum`, async () => {
      const rateAt = async (name: string, scope: string): Promise<number> =>
        (await get(name, path, scope)).at(-1).queriesPerSecond;
      const sum = (await rateAt("ns3", "server")) + (await rateAt("edge", "server"));
      return Math.abs((await rateAt("ns1", "cluster")) / sum - 1) < 0.1;
    });
  }

  appendFileSync(cluster.config("edge"), "  nonsense: true\n");
  await verb("edge", "reload");
  const refusals = async (scope: string) =>
    (await get("ns1", "troubles", scope)).troubles.filter(
      ({ kind }: { kind: string }) => kind === "configuration-refused",
    );
  const [trouble] = await until("ns1 shows it", async () => {
    const found = await refusals("cluster");
    return found.length > 0 && found;
  });
  assert.deepEqual([trouble.servers, trouble.serverCount], [["edge"], 1]);
  assert.match(trouble.details.join(), /nonsense/);
  assert.deepEqual(await refusals("server"), []);

  cluster.signal("edge", "SIGSTOP");
  await lacks("ns1", 4, { edge: /in time|not connected/ });
  cluster.signal("edge", "SIGCONT");
  await lacks("ns1", 5, {});
  await Promise.all([cluster.end("ns3"), cluster.end("edge")]);
  for (const name of ["ns1", "relay"])
    await lacks(name, 3, { edge: /not connected/, ns3: /cannot be reached/ });
  await cluster.end("ns2");
  await lacks("relay", 1, { "the rest of the cluster": /cannot be reached/ });
}

test("every server counts the others, and names those that are missing", { skip: skipTls }, (t) =>
  countsAll(t),
);

longTest(
  "with etcd, every server counts the others, and names those that are missing",
  { skip: skipTls || skipEtcd },
  async (t) => countsAll(t, (await startEtcd(t)).url),
);
