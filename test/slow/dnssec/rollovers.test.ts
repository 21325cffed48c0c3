// SPDX-License-Identifier: Apache-2.0
/** Whole rollovers on real servers, with timers of seconds, before real validators. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { isWhole } from "../../support/cluster.ts";
import {
  createSite,
  httpRequest,
  startTestDaemon,
  until,
  untilPasses,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import {
  type Api,
  at,
  followCds,
  keepValidating,
  keysApi,
  QUICK,
  quickZone,
} from "../../support/dnssec/rollovers.ts";
import { dsOf, keysOf } from "../../support/dnssec/validate.ts";
import { noValidators, startValidator, VALIDATORS } from "../../support/dnssec/validators.ts";
import { longTest } from "../../support/long.ts";

const APEX = "child.test";
const options = { skip: noValidators, timeout: 900_000 };
const PARENT = { file: "parent", dnssec: "parent" };
const STEERING = {
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: { world: { default: "EU" } },
  pools: { web: { endpoints: { a: { pop: "fra", v4: "192.0.2.1" } } } },
  policies: { all: { pool: "web", ttlSecs: 2, ttlDegradedSecs: 2, negativeTtlSecs: 2 } },
};
const childZone = (dnssec: string) => ({ file: "zone", dnssec, steer: { www: "all" } });

async function anchorAt(port: number) {
  const [key] = await until("the parent is signed", async () => {
    const keys = await keysOf(at(port), "test");
    return keys.length > 0 && keys;
  });
  return { zone: "test", ds: dsOf("test", key) };
}

/** Flags and algorithm of each DNSKEY. */
async function shapeAt(port: number): Promise<string> {
  const keys = await ask(at(port), `${APEX}.`, "DNSKEY");
  return `${keys.map((key) => key.split(" ", 3).join(" ").replace(" 3 ", "/")).sort()}`;
}

test(
  "validators stay secure through each kind of rollover, and when signing is turned off",
  options,
  async (t) => {
    const sections = (policy: object, dnssec = "child") => ({
      ...STEERING,
      signing: { parent: QUICK, child: { ...QUICK, ...policy } },
      zones: { test: PARENT, [APEX]: childZone(dnssec) },
    });
    const site = createSite(t, sections({}));
    site.write("parent", quickZone("child NS ns1"));
    site.write("zone", quickZone());
    const { api, v4 } = await startTestDaemon(site);
    const { port } = v4;
    const settings = { zones: { test: [port], [APEX]: [port] }, anchor: await anchorAt(port) };
    const validators = [];
    for (const kind of VALIDATORS) {
      validators.push(await startValidator(kind, site.folder, settings));
      site.atEnd(validators.at(-1)!.stop);
    }
    const zone = keysApi(api, APEX);
    const clients = keepValidating(site, validators, APEX);
    // The parent is on the same server, so the DS follows by itself.
    await zone.reach("secure");
    await clients.untilAll("secure");
    clients.expect("on", "secure", "insecure");

    const through = async (phase: string, shape: string): Promise<void> => {
      const before = await ask(at(port), `${APEX}.`, "DNSKEY");
      await zone.reach(phase);
      await zone.reach("secure");
      await until(`the keys are ${shape}`, async () => (await shapeAt(port)) === shape);
      assert.notDeepEqual(await ask(at(port), `${APEX}.`, "DNSKEY"), before);
      clients.expect(`${phase} to ${shape}`, "secure");
    };
    await zone.roll("ksk");
    await through("ksk-ds", "257/13");
    site.configure(sections({ zskDays: 30 }));
    await through("zsk-active", "256/13,257/13");
    await zone.roll("zsk");
    await through("zsk-active", "256/13,257/13");
    site.configure(sections({ algorithm: "rsasha256", denial: "nsec3" }));
    await through("algorithm-withdrawn", "257/8");

    site.configure(sections({}, "off"));
    await zone.reach("off");
    await clients.untilAll("insecure");
    assert.equal(await shapeAt(port), "");
    clients.expect("off", "secure", "insecure");
  },
);

longTest(
  "a cluster rolls its keys while leaders die and a follower is away",
  options,
  async (t) => {
    const parentSite = createSite(t, { signing: { parent: QUICK }, zones: { test: PARENT } });
    parentSite.write("parent", quickZone("child NS ns1"));
    const parent = await startTestDaemon(parentSite);
    const names = ["ns1", "ns2", "ns3"];
    const more = (name: string) => (name === "edge" ? [] : ["signing: { secretFile: secret }"]);
    const { site, cluster, verb } = await createRecordCluster(t, { names, more }, ["edge"], {
      ...STEERING,
      signing: { child: { ...QUICK, parents: [`127.0.0.1:${parent.v4.port}`] } },
      zones: { [APEX]: childZone("child") },
    });
    const secret = randomBytes(32).toString("base64");
    for (const name of names) writeFileSync(join(cluster.folder(name), "secret"), secret);
    makeSubscriber(cluster, "edge", { follow: names });
    for (const name of [...names, "edge"]) cluster.start(name);
    await cluster.until("ns1", isWhole);
    site.write("zone", quickZone());
    assert.equal((await verb("ns1", "apply", "azimuth.yaml", "--yes")).code, 0);
    const apiOf = (name: string): Api => {
      const socket = join(stateFolder(cluster, name), "control.sock");
      return (path, method, body) => httpRequest(`http://localhost${path}`, method, socket, body);
    };
    const zoneAt = (name: string) => keysApi(apiOf(name), APEX);
    const edge = cluster.port("edge");
    const stopRegistry = followCds(site, parent.api, APEX, edge);
    await zoneAt("edge").reach("secure");
    const zones = { test: [parent.v4.port], [APEX]: [edge] };
    const anchor = await anchorAt(parent.v4.port);
    const validator = await startValidator("unbound", site.folder, { zones, anchor });
    site.atEnd(validator.stop);
    const clients = keepValidating(site, [validator], APEX);
    await clients.untilAll("secure");
    clients.expect("on", "secure", "insecure");

    const replaceLeader = async (meanwhile: (other: string) => Promise<unknown>): Promise<void> => {
      const { leader } = await cluster.until("ns1", isWhole);
      await cluster.end(leader);
      const other = names.find((name) => name !== leader)!;
      await cluster.until(other, (fleet) => fleet.trouble === "" && fleet.leader !== leader);
      await meanwhile(other);
      cluster.start(leader);
      await cluster.until(leader, isWhole);
    };
    await stopRegistry();
    await zoneAt("ns2").roll("ksk");
    // The dead server may be cut off, and serve the old keys.
    await replaceLeader((other) => zoneAt(other).heldBy(/ns\d: it cannot be reached/));
    await zoneAt("edge").reach("ksk-ds");
    await replaceLeader(async () => followCds(site, parent.api, APEX, edge));
    await zoneAt("edge").reach("secure");
    await until("all have one key", async () => {
      const all = [...names, "edge"].map((name) =>
        ask(at(cluster.port(name)), `${APEX}.`, "DNSKEY"),
      );
      return new Set((await Promise.all(all)).flat()).size === 1;
    });
    clients.expect("with changes of the leader", "secure");
    await clients.end();

    // The next leader has never seen the follower, and still waits for it.
    await cluster.end("edge");
    await cluster.until("ns1", (fleet) => fleet.absentSubscribers?.length === 1);
    for (const name of names) await cluster.end(name);
    for (const name of names) cluster.start(name);
    await cluster.until("ns1", isWhole);
    await zoneAt("ns1").reach("secure");
    await untilPasses("a rollover begins", () => zoneAt("ns1").roll("ksk"));
    assert.equal((await zoneAt("ns3").heldBy(/edge: it cannot be reached/)).phase, "ksk-published");
    const dismiss = (server: string) => apiOf("ns2")("/api/v1/dnssec/absent", "POST", { server });
    assert.match((await dismiss("ns3")).text, /can be reached/);
    assert.equal((await dismiss("edge")).status, 200);
    await zoneAt("ns3").reach("ksk-ds");
  },
);
