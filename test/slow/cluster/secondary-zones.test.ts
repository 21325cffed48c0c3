// SPDX-License-Identifier: Apache-2.0
/** Voters, a relay and a follower behind it act as one secondary. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Opcode, Rcode } from "../../../src/dns/protocol/iana.ts";
import { skipTls } from "../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createCluster } from "../../support/cluster.ts";
import { createSite, httpRequest, until } from "../../support/daemon.ts";
import { ask, askUdp } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { runVerb } from "../../support/verbs.ts";
import { startSimplePrimary } from "../../support/zones/simple-primary.ts";

const VOTERS = ["ns1", "ns2", "ns3"];
const ALL = [...VOTERS, "relay", "edge"];

/** Starts a primary, and voters, a relay and a follower that are secondaries of its zones. */
async function openFleet(t: TestContext, etcd?: string) {
  const members = ["one.example."];
  const primary = await startSimplePrimary(t, { times: "3600 1 86400" });
  primary.lines = (apex) =>
    apex === "catalog.example."
      ? ['version.@ 0 TXT "2"', ...members.map((zone, i) => `m${i}.zones.@ 0 PTR ${zone}`)]
      : [`www.@ 60 A 198.51.100.${primary.serial}`];

  const folder = mkdtempSync(join(tmpdir(), "azimuth-secondary-zones-"));
  const cluster = await createCluster({ folder, names: VOTERS, etcd }, ["relay", "edge"]);
  t.after(() => cluster.endAll());
  makeSubscriber(cluster, "relay", { follow: ["ns2"], isRelay: true });
  makeSubscriber(cluster, "edge", { follow: ["ns2"], relays: ["relay"] });
  for (const name of ALL) cluster.start(name);
  await cluster.until("ns1", ({ trouble, members }) => trouble === "" && members.length === 3);

  const site = createSite(t, {
    remotes: { hidden: { addresses: [`127.0.0.1:${primary.port}`] } },
    zones: {
      "example.net": { primaries: ["hidden"] },
      "catalog.example": { primaries: ["hidden"], catalog: true },
    },
  });
  const verb = (name: string, ...words: readonly string[]) =>
    runVerb(site, ...words, "-c", cluster.config(name));
  const applied = await verb("ns1", "apply", "azimuth.yaml", "--yes");
  assert.equal(applied.code, 0, applied.out + applied.err);

  const findAddress = (name: string) => ({ host: "127.0.0.1", port: cluster.port(name) });
  const serves = async (name: string, zone: string): Promise<boolean> => {
    const addresses = await ask(findAddress(name), `www.${zone}`).catch(() => []);
    return addresses.join() === `198.51.100.${primary.serial}`;
  };
  const untilAllServe = async (zone: string): Promise<void> => {
    for (const name of ALL) await until(`${name} serves ${zone}`, () => serves(name, zone));
  };
  const notify = async (name: string, zone: string): Promise<void> => {
    const query = { name: zone, type: "SOA", opcode: Opcode.NOTIFY };
    assert.equal((await askUdp(findAddress(name), query)).message.rcode, Rcode.NOERROR);
  };

  for (const zone of ["example.net.", "one.example."]) await untilAllServe(zone);
  await cluster.until("edge", ({ following }) => following?.server === "relay");
  return { cluster, primary, members, verb, serves, untilAllServe, notify };
}

/** Checks that NOTIFY, serials and zone copies are shared by all servers of a cluster. */
async function actAsOne(t: TestContext, etcd?: string): Promise<void> {
  const fleet = await openFleet(t, etcd);
  const { cluster, primary, members, verb, serves, untilAllServe, notify } = fleet;

  await t.test("a NOTIFY to any server reaches all", async (step) => {
    const changes = [
      ["ns1", "example.net.", "example.net."],
      ["edge", "one.example.", "one.example."],
      ["relay", "catalog.example.", "two.example."],
    ] as const;
    members.push("two.example.");

    for (const [name, notified, changed] of changes) {
      primary.serial += 1;
      const began = performance.now();
      await notify(name, notified);
      await untilAllServe(changed);
      step.diagnostic(`${notified} by ${name}: ${Math.round(performance.now() - began)} ms`);
    }
  });

  await t.test("fleet shows a serial that differs, and the others catch up", async () => {
    primary.serial += 1;
    await verb("edge", "zone", "refresh", "example.net");
    await until("edge is ahead", () => serves("edge", "example.net."));
    primary.manner = () => "closes";

    const warning = /zone example\.net\. differ: 14 on edge; 11 on ns1, ns2, ns3, relay$/m;
    await until("fleet warns, and succeeds", async () => {
      const { code, out } = await verb("ns1", "fleet");
      return code === 0 && warning.test(out);
    });

    primary.manner = () => "answers";
    await untilAllServe("example.net.");
  });

  await t.test("without its primary, a new server gets copies", async () => {
    const get = (name: string, path: string) =>
      httpRequest(
        `http://localhost${path}`,
        "GET",
        join(stateFolder(cluster, name), "control.sock"),
      );
    const readExpiry = async (name: string): Promise<number> =>
      Date.parse((await get(name, "/api/v1/zones/example.net")).body.secondary.expiresAt);

    primary.manner = () => "closes";
    const newcomers = ["ns3", "edge"];
    for (const name of newcomers) {
      await cluster.end(name);
      for (const part of ["zones", "table.azimuth"])
        rmSync(join(stateFolder(cluster, name), part), { recursive: true, force: true });
      cluster.start(name);
    }

    for (const name of newcomers) {
      await until(`${name} is ready`, async () => {
        return (await get(name, "/readyz").catch(() => null))?.status === 200;
      });
      assert.ok(await serves(name, "example.net."));
      for (const member of members)
        assert.equal(
          (await ask({ host: "127.0.0.1", port: cluster.port(name) }, `www.${member}`)).length,
          1,
        );
      // Times are rounded when they change between the two clocks of a server.
      const expiry = await until(`${name} reports the expiry`, () => readExpiry(name));
      const latest = Math.max(await readExpiry("ns1"), await readExpiry("ns2"));
      assert.ok(expiry <= latest + 100, `${expiry - latest} ms later`);
    }
  });
}

test("a cluster acts as one secondary", { skip: skipTls }, (t) => actAsOne(t));

longTest("a cluster with etcd acts as one secondary", { skip: skipTls || skipEtcd }, async (t) =>
  actAsOne(t, (await startEtcd(t)).url),
);
