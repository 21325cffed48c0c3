// SPDX-License-Identifier: Apache-2.0
/**
 * Real servers of one cluster through what happens to machines: a leader that is frozen, a full disk, new
 * certificates, a split network, a first server that is gone for good. Clients are answered all the while,
 * and what was acknowledged stays.
 */

import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { EndpointStatus, Status } from "../../../src/state/documents/documents.ts";
import { skipTls } from "../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { createRaftThreads } from "../../support/cluster/raft-threads.ts";
import {
  type Cluster,
  type ClusterOptions,
  changeFiles,
  createCluster,
  isWhole,
} from "../../support/cluster.ts";
import { createSite, until, untilPasses, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { netnsReason } from "../../support/netns.ts";
import { createStar, type Star } from "../../support/netns-star.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";
import { runVerb } from "../../support/verbs.ts";

const NAME = "www.example.org.";
const NAMES = ["ns1", "ns2", "ns3"];

/** Servers that agree on a zone whose only address ends with the number of the last change. */
async function start(
  t: TestContext,
  options: Partial<ClusterOptions> = {},
  others: readonly string[] = [],
  sections: Parameters<typeof createSite>[1] = {},
) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-slow-cluster-"));
  // Frozen and cut off are the same for a short time: what is slow here is the machine.
  const profile = "wan";
  const cluster = await createCluster({ folder, names: NAMES, profile, ...options }, others);
  t.after(() => cluster.endAll());
  const site = createSite(t, { zones: { "example.org": { file: "zone" } }, ...sections });
  const by = (name: string): readonly string[] => ["-c", cluster.config(name)];
  const apply = async (name: string, last: number) => {
    site.write("zone", zoneText(last, `www A 192.0.2.${last}`));
    return runVerb(site, "apply", "azimuth.yaml", "--yes", ...by(name));
  };
  const serves = (name: string, last: number): Promise<unknown> =>
    until(`${name} serves ${last}`, async () => {
      const server = { host: "127.0.0.1", port: cluster.port(name) };
      return (await ask(server, NAME))[0] === `192.0.2.${last}`;
    });
  const verb = (name: string, ...words: readonly string[]) => runVerb(site, ...words, ...by(name));
  for (const name of NAMES) cluster.start(name);
  await cluster.until("ns1", isWhole);
  const begun = await apply("ns2", 1);
  assert.equal(begun.code, 0, begun.err);
  return { cluster, site, apply, serves, verb };
}

const WORKING = ["127.0.3.1", "127.0.3.2"];

/** A pool that gives way to a spare one if one of three machines fails. */
function poolOf(port: number, addresses: readonly string[]) {
  const endpoints = Object.fromEntries(addresses.map((v4, i) => [`e${i}`, { pop: "fra", v4 }]));
  return {
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: "EU" } },
    probes: { web: { kind: "tcp", port, intervalMs: 500, timeoutMs: 20_000, retries: 0, rise: 1 } },
    pools: {
      own: { probes: ["web"], minUpRatio: 0.7, endpoints },
      spare: { endpoints: { one: { pop: "fra", v4: "192.0.2.200" } } },
    },
    policies: { app: { pools: ["own", "spare"], picker: "all", slowStartSecs: 0 } },
    zones: { "example.org": { file: "zone", steer: { app: "app" } } },
  };
}

/** The leader, and the two others. */
async function rolesOf(cluster: Cluster, by = "ns1"): Promise<readonly [string, string, string]> {
  const { leader } = await cluster.until(by, isWhole);
  const [one = "", two = ""] = NAMES.filter((name) => name !== leader);
  return [leader, one, two];
}

test("a cluster survives a frozen leader, new certificates and a lost server", {
  skip: skipTls,
}, async (t) => {
  const { port } = await startWeb(t, WORKING[0]);
  await startWeb(t, WORKING[1], port);
  const { cluster, site, apply, serves, verb } = await start(t, {}, ["ns4"], poolOf(port, WORKING));
  // The next revision adds a machine that never works.
  site.configure(poolOf(port, [...WORKING, "127.0.3.3"]));

  await t.test("a frozen leader is replaced, and follows when it thaws", async () => {
    const [leader, first, second] = await rolesOf(cluster);
    cluster.signal(leader, "SIGSTOP");
    const fleet = await cluster.until(first, ({ trouble, leader: now }) => {
      return trouble === "" && now !== leader;
    });
    assert.ok([first, second].includes(fleet.leader));
    assert.equal((await apply(second, 2)).code, 0);
    for (const name of [first, second]) await serves(name, 2);
    cluster.signal(leader, "SIGCONT");
    await serves(leader, 2);
    assert.notEqual((await cluster.until(leader, isWhole)).leader, leader);
  });

  await t.test(
    "new certificates apply to the next connection, one machine after the other",
    async () => {
      for (const [i, name] of NAMES.entries()) {
        cluster.renewCertificate(name);
        await cluster.end(name, "SIGTERM");
        cluster.start(name);
        await cluster.until(name, isWhole);
        assert.equal((await apply(name, i + 3)).code, 0);
      }
      for (const name of NAMES) await serves(name, 5);
    },
  );

  await t.test("a first server that is gone for good is replaced by another one", async () => {
    await cluster.end("ns1");
    rmSync(cluster.folder("ns1"), { recursive: true });
    await cluster.until("ns2", ({ trouble }) => trouble === "");
    const removed = await verb("ns2", "fleet", "remove", "ns1");
    assert.equal(removed.code, 0, removed.err);
    cluster.start("ns4");
    await cluster.until("ns4", () => true);
    const added = await verb("ns3", "fleet", "add", "ns4", cluster.address("ns4"));
    assert.equal(added.code, 0, added.err);
    assert.match(added.out, /is up to date/);
    await cluster.until("ns2", (fleet) => isWhole(fleet) && fleet.members.length === 3);
    await serves("ns4", 5);
    // It counts: any one of the three may go now.
    await cluster.end("ns3");
    await cluster.until("ns4", ({ trouble }) => trouble === "");
    assert.equal((await apply("ns4", 6)).code, 0);
    for (const name of ["ns2", "ns4"]) await serves(name, 6);
  });

  await t.test("a later voter does not count a machine that was never up either", async () => {
    for (const name of ["ns2", "ns4"]) {
      await untilPasses(`${name} keeps the first pool`, async () => {
        const { out } = await verb(name, "explain", "app.example.org");
        assert.match(out, /own\/e2 .*down: connection refused/);
        const server = { host: "127.0.0.1", port: cluster.port(name) };
        assert.deepEqual((await ask(server, "app.example.org.")).sort(), WORKING);
      });
    }
  });
});

/** Why no file system can be mounted here; false if one can. */
function mountReason(): string | false {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-mount-"));
  const options = ["-t", "tmpfs", "-o", "size=1m", "tmpfs", folder];
  const done = spawnSync("mount", options, { encoding: "utf8" });
  if (done.status === 0) execFileSync("umount", [folder]);
  rmSync(folder, { recursive: true });
  return done.status === 0 ? false : `no file system can be mounted: ${done.stderr}`;
}

longTest(
  "a server with a full disk answers, and rejoins when space is free",
  {
    skip: skipTls || mountReason(),
  },
  async (t) => {
    const disk = mkdtempSync(join(tmpdir(), "azimuth-full-"));
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=48m", "tmpfs", disk]);
    // First of all, and also while it is in use: else nothing could be removed.
    t.after(() => spawnSync("umount", ["--lazy", disk]));
    const state = (name: string) => (name === "ns3" ? join(disk, "state") : undefined);
    const sections = { pops: { fra: { latitude: 50, longitude: 8 } } };
    const { cluster, apply, serves, verb } = await start(t, { state }, [], sections);
    const statusOf = async (name: string) =>
      JSON.parse((await verb(name, "status", "--json")).out) as Status;
    t.after(() => rmSync(disk, { recursive: true }));
    const fill = join(disk, "filling");
    spawnSync("dd", ["if=/dev/zero", `of=${fill}`, "bs=4k"]);
    assert.equal(statfsSync(disk).bavail, 0);
    const applied = await apply("ns1", 2);
    assert.equal(applied.code, 1);
    assert.match(applied.err, /ns3: its state folder cannot be written/);
    for (const name of ["ns1", "ns2"]) await serves(name, 2);
    await serves("ns3", 1);
    const { revision } = await cluster.until("ns3", ({ trouble }) =>
      /cannot be written/.test(trouble),
    );
    assert.equal(revision, 2);
    assert.match((await verb("ns3", "export", "stale")).out, /may lack the latest .*be written/);
    assert.doesNotMatch((await verb("ns2", "export", "fresh")).out, /Warning/);
    assert.equal((await verb("ns1", "drain", "fra")).code, 0);
    await until("it has the drain", async () => (await statusOf("ns3")).forced.length === 1);
    assert.equal((await statusOf("ns3")).threads.find(({ name }) => name === "raft")?.restarts, 0);

    // It also starts on the full disk.
    await cluster.end("ns3");
    spawnSync("dd", ["if=/dev/zero", `of=${fill}`, "bs=4k", "oflag=append", "conv=notrunc"]);
    cluster.start("ns3");
    await cluster.until("ns3", ({ trouble }) => /cannot be written/.test(trouble));
    await serves("ns3", 1);
    rmSync(fill);
    await serves("ns3", 2);
    await cluster.until("ns3", isWhole);
  },
);

longTest(
  "with etcd, a full disk is also reported to the others, and the server catches up",
  {
    skip: skipTls || skipEtcd || mountReason(),
  },
  async (t) => {
    const etcd = await startEtcd(t);
    let disk = "";
    // Before the folders are removed.
    t.after(() => spawnSync("umount", ["--lazy", disk]));
    const threads = await createRaftThreads(t, 2, 0, etcd.config);
    disk = join(threads.folder("ns2"), "cluster");
    mkdirSync(disk);
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=1m", "tmpfs", disk]);
    for (const name of threads.names) threads.start(name);
    await threads.agree(threads.names);
    spawnSync("dd", ["if=/dev/zero", `of=${join(disk, "filling")}`, "bs=4k"]);
    await changeFiles(threads, "ns1", 0, { "azimuth.yaml": "one" });
    for (const name of threads.names) {
      await until(`${name} knows why`, async () => {
        const { members, revision } = await threads.ask(name, { kind: "fleet" });
        return revision === 1 && /cannot be written/.test(members[1]!.reasons.join());
      });
    }
    await assert.rejects(
      changeFiles(threads, "ns2", 1, { "azimuth.yaml": "two" }),
      /accepts no changes/,
    );
    rmSync(join(disk, "filling"));
    await threads.agree(threads.names);
    assert.equal(readFileSync(join(disk, "config/azimuth.yaml"), "utf8"), "one");
  },
);

/** Two endpoints that are probed, one beside ns1 and one beside ns2; the first may end. */
function openEndpoints(t: TestContext, star: Star) {
  const program = 'require("net").createServer((one) => one.destroy()).listen(7000)';
  const [one, two] = ["ns1", "ns2"].map((name) => {
    const [command = "", ...args] = star.inside(name, [process.execPath, "-e", program]);
    const child = spawn(command, args, { stdio: "inherit" });
    t.after(() => child.kill());
    return { child, address: star.addAddress(name) };
  });
  const sections = {
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    probes: { port: { kind: "tcp", port: 7000, intervalMs: 1000 } },
    pools: {
      web: {
        probes: ["port"],
        endpoints: { one: { pop: "fra", v4: one!.address }, two: { pop: "iad", v4: two!.address } },
      },
    },
    maps: { world: { granularity: "continent", default: "EU" } },
    policies: { halves: { map: "world", pool: "web", order: "weight" } },
    zones: { "example.org": { file: "zone", steer: { api: "halves" } } },
  };
  return { sections, address: one!.address, end: () => one!.child.kill() };
}

test("an endpoint that one server cannot reach keeps its clients; a cut-off server adds nothing", {
  skip: skipTls || netnsReason(),
}, async (t) => {
  const star = createStar(t, NAMES);
  const endpoints = openEndpoints(t, star);
  const { cluster, apply, verb } = await start(t, star, [], endpoints.sections);
  /** What the server decides, and what it sees itself. */
  const untilSees = (name: string, status: string, own: string): Promise<unknown> =>
    until(`web/one is ${status} for ${name}, which sees it ${own}`, async () => {
      const list = JSON.parse((await verb(name, "endpoints", "--json")).out) as EndpointStatus[];
      const found = list.find(({ endpoint }) => endpoint === "web/one");
      return found?.status === status && found.addresses[0]?.status === own;
    });
  for (const name of NAMES) await untilSees(name, "up", "up");
  star.block("ns3", endpoints.address);
  await untilSees("ns3", "up", "down");
  endpoints.end();
  for (const name of NAMES) await untilSees(name, "down", "down");

  const [leader, first, second] = await rolesOf(cluster);
  star.cut(leader);
  const alone = await cluster.until(leader, ({ trouble }) => {
    return /does not reach/.test(trouble);
  });
  assert.match(alone.trouble, /^no change is possible, .*; revision 1 stays in use$/);
  await cluster.until(first, ({ trouble }) => trouble === "");
  assert.equal((await apply(second, 2)).code, 0);
  const late = await apply(leader, 3);
  assert.deepEqual([late.code, late.out], [1, ""]);
  assert.match(late.err, /no majority of the servers/);
  const drained = await verb(leader, "drain", "iad", "--force");
  assert.equal(drained.code, 1);
  assert.match(drained.out, /applies to ns\d alone/);
  assert.match((await verb(leader, "explain", NAME)).out, /192\.0\.2\.1\b/);
  star.join(leader);
  await cluster.until(leader, (fleet) => isWhole(fleet) && fleet.revision === 2);
  await until("it serves what was agreed on meanwhile", async () => {
    return /192\.0\.2\.2\b/.test((await verb(leader, "explain", NAME)).out);
  });
});
