// SPDX-License-Identifier: Apache-2.0
/** Real clusters of the previous release are upgraded, one server after another. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { httpRequest, runAzimuth, until, untilPasses, zoneText } from "../../support/daemon.ts";
import { ask, startLoad } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { earlierProgram, lacksCommit, RELEASES } from "../../support/packages/earlier-version.ts";

const PREVIOUS = RELEASES["0.6.0"];
const skip = lacksCommit(PREVIOUS);
const VOTERS = ["ns1", "ns2", "ns3"];
/** The row of a zone with such a list changes its form. */
const SETTINGS = { allowTransfer: ["127.0.0.2", "+defaults"] };

/** Starts the voters with the previous release, and gives them a signed zone. */
async function startPrevious(t: TestContext, names: string[], followers: string[], etcd?: string) {
  const more = (name: string) =>
    names.includes(name) ? ["signing: { secretFile: ../../secret }"] : [];
  const zones = { "example.org": { file: "zone", dnssec: "on", steer: { www: "all" } } };
  const world = await createRecordCluster(t, { names, more, etcd }, followers, { zones });
  const { site, cluster, verb } = world;
  const program = earlierProgram(PREVIOUS);

  const at = (name: string) => ({ host: "127.0.0.1", port: cluster.port(name) });
  const socket = (name: string) => join(stateFolder(cluster, name), "control.sock");
  const http = (name: string, method: string, path: string, body?: object) =>
    httpRequest(`http://localhost${path}`, method, socket(name), body);
  const runPrevious = (name: string, ...words: string[]) =>
    promisify(execFile)(process.execPath, [program, ...words, "-c", cluster.config(name)], {
      cwd: site.folder,
    });
  const untilFleet = (name: string, check: (fleet: never) => void) =>
    untilPasses(`the fleet of ${name}`, async () =>
      check((await cluster.ask(name, { kind: "fleet" })) as never),
    );
  const untilAccepting = (name: string) =>
    untilFleet(name, ({ trouble }) => assert.equal(trouble, ""));
  const readKeys = async (name: string) => (await ask(at(name), "example.org.", "DNSKEY")).join();

  site.write("secret", randomBytes(32).toString("base64"));
  site.write("zone", zoneText(1));
  // The first follower is a relay for the others.
  for (const [i, name] of followers.entries())
    makeSubscriber(cluster, name, {
      follow: names,
      relays: followers.slice(0, i),
      isRelay: i === 0,
    });
  for (const name of names) cluster.start(name, program);
  for (const name of names) await untilAccepting(name);
  await runPrevious("ns1", "apply", "azimuth.yaml", "--yes");
  const keys = await until("the zone is signed", () => readKeys("ns1"));
  const untilSigned = (name: string) =>
    until(`${name} has the keys`, async () => (await readKeys(name)) === keys);
  for (const name of names) await untilSigned(name);

  const addZone = async (name: string, zone: string) => {
    const body = { zone, nameservers: ["ns.invalid"], settings: SETTINGS };
    const { status, text } = await http(name, "POST", "/api/v1/zones", body);
    assert.equal(status, 201, text);
  };
  const write = async (name: string, label: string) => {
    const { status, text } = await world.put(name, label, "192.0.2.7");
    assert.ok(status < 300, text);
  };
  await addZone("ns1", "before.example");

  return {
    ...world,
    program,
    http,
    untilFleet,
    untilAccepting,
    untilSigned,
    write,
    /** Makes a change of each kind on a server of the previous release. */
    async changeAll(name: string) {
      await untilAccepting(name);
      await write(name, "between");
      await addZone(name, "between.example");
      site.write("zone", zoneText(2, "revised A 192.0.2.7"));
      await runPrevious(name, "apply", "azimuth.yaml", "--yes");
      await runPrevious(name, "drain", "web/b");
    },
    async untilServesAll(name: string) {
      await world.serve([name], { between: "192.0.2.7", revised: "192.0.2.7", www: "192.0.2.1" });
      await untilSigned(name);
      for (const zone of ["before.example", "between.example"])
        await untilPasses(`${name} has ${zone}`, async () => {
          const { body } = await http(name, "GET", `/api/v1/zones/${zone}/settings`);
          assert.deepEqual(body.settings.allowTransfer, SETTINGS.allowTransfer);
        });
    },
    async assertRefuses(name: string) {
      const { status, text } = await world.put(name, "refused", "192.0.2.7");
      assert.equal(status, 503, text);
    },
    async upgrade(name: string) {
      const run = runAzimuth(site, ["upgrade", "--socket", socket(name)]);
      assert.equal(await run.ended, 0, run.stderr());
      const pid = Number.parseInt(
        readFileSync(join(stateFolder(cluster, name), "azimuth.pid"), "utf8"),
        10,
      );
      site.atEnd(async () => void process.kill(pid, "SIGKILL"));
    },
    /** Waits until `fleet` and `troubles` name these servers, and no others. */
    async untilNamed(name: string, others: string[]) {
      await untilFleet(name, ({ otherVersions = [] }) =>
        assert.deepEqual(
          otherVersions,
          others.map((other) => ({ name: other, protocol: 1 })),
        ),
      );
      const fleet = await verb(name, "fleet");
      assert.equal(fleet.code, 1);
      assert.match(fleet.out, new RegExp(`another version runs on ${others.join(", ")}: upgrade`));
      await untilPasses("the troubles name them", async () => {
        const { out } = await verb(name, "troubles");
        assert.match(out, /runs? another version[\s\S]*Upgrade the remaining/);
        for (const other of others) assert.match(out, new RegExp(other));
        assert.doesNotMatch(out, /cannot be reached|not connected/);
      });
    },
    /** Returns a function that ends the queries, and checks that all were answered. */
    startQueries(servers: string[]) {
      const check = ({ rcode, answers }) =>
        assert.ok(rcode === Rcode.NOERROR && answers.length > 0);
      const query = { name: "www.example.org", type: "A" };
      const loads = servers.map((name) =>
        startLoad(at(name), { clients: 1, pauseMs: 20, query, check }),
      );
      const stop = () => Promise.all(loads.map((load) => load.stop()));
      site.atEnd(stop);
      return async () => {
        await stop();
        for (const load of loads) assert.deepEqual([load.lost(), load.answered() > 0], [0, true]);
      };
    },
    /** Waits until the servers have equal stores, and `fleet` finds nothing wrong. */
    async untilSound(count: number) {
      await untilFleet("ns1", ({ members, subscribers = [] }) => {
        const digests = [...members, ...subscribers].map(({ store }) => store?.digest);
        assert.deepEqual(digests, Array(count).fill(digests[0]));
      });
      await untilPasses("the fleet is sound", async () => {
        const { code, out } = await verb("ns1", "fleet");
        assert.equal(code, 0, out);
      });
    },
  };
}

test("voters and a follower are upgraded without a lost query or change", { skip }, async (t) => {
  const world = await startPrevious(t, VOTERS, ["edge"]);
  const all = [...VOTERS, "edge"];
  world.cluster.start("edge", world.program);
  await world.untilSigned("edge");
  const endQueries = world.startQueries(all);

  await world.upgrade("ns1");
  await Promise.all([world.changeAll("ns2"), world.assertRefuses("ns1")]);
  await world.untilFleet("ns1", ({ trouble }) =>
    assert.match(trouble, /majority of one version, .* ns2, ns3: upgrade/),
  );
  await world.untilServesAll("edge");

  await world.upgrade("ns2");
  await world.untilServesAll("ns1");
  await world.write("ns1", "after");
  await Promise.all([world.untilNamed("ns1", ["edge", "ns3"]), world.assertRefuses("ns3")]);

  await world.upgrade("ns3");
  await world.upgrade("edge");
  await world.serve(all, { after: "192.0.2.7", refused: "" });
  for (const name of all) await world.untilServesAll(name);
  await world.untilSound(4);
  await endQueries();
});

longTest(
  "as in Kubernetes, a voter is ready alone, and an empty follower waits",
  {
    skip,
  },
  async (t) => {
    const world = await startPrevious(t, ["ns1", "ns2"], ["edge", "far"]);
    const { cluster } = world;
    const readiness = async (name: string) => (await world.http(name, "GET", "/readyz")).status;
    const replace = async (name: string) => {
      await cluster.end(name, "SIGTERM");
      cluster.start(name);
      await until(`${name} is ready`, async () => (await readiness(name)) === 200);
    };
    await world.changeAll("ns2");
    await world.untilServesAll("ns1");

    cluster.start("edge");
    await world.untilFleet("edge", ({ trouble }) => assert.match(trouble, /ns2: .* older version/));
    await replace("ns1");
    await world.untilServesAll("ns1");
    await world.untilNamed("ns1", ["ns2"]);
    assert.deepEqual([await readiness("ns2"), await readiness("edge")], [200, 503]);

    await replace("ns2");
    await until("the follower is ready", async () => (await readiness("edge")) === 200);
    await world.untilServesAll("edge");
    await world.untilSound(3);

    cluster.start("far", world.program);
    await world.untilNamed("edge", ["far"]);
  },
);

longTest(
  "with etcd, the data moves when most servers are upgraded",
  {
    skip: skip || skipEtcd,
  },
  async (t) => {
    const etcd = await startEtcd(t);
    const world = await startPrevious(t, VOTERS, [], etcd.url);
    const listKeys = (prefix: string) =>
      etcd.ctl("get", "--prefix", "--keys-only", prefix).replaceAll(prefix, "");
    const endQueries = world.startQueries(["ns1", "ns3"]);

    await world.upgrade("ns1");
    // So only etcd and the last old server have the changes when the data moves.
    await world.cluster.end("ns2", "SIGTERM");
    await Promise.all([world.changeAll("ns3"), world.assertRefuses("ns1")]);
    await world.untilNamed("ns1", ["ns2", "ns3"]);

    world.cluster.start("ns2");
    for (const name of ["ns1", "ns2"]) await world.untilServesAll(name);
    await world.write("ns1", "after");
    await Promise.all([world.untilNamed("ns1", ["ns3"]), world.assertRefuses("ns3")]);
    assert.match(listKeys("/azimuth/keys/"), /\w/);
    assert.equal(listKeys("/azimuth/protocol-2/keys/"), listKeys("/azimuth/keys/"));

    await world.upgrade("ns3");
    await world.serve(VOTERS, { after: "192.0.2.7", refused: "" });
    await world.untilServesAll("ns3");
    await world.untilSound(3);
    await endQueries();
  },
);
