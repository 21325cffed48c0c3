// SPDX-License-Identifier: Apache-2.0
/**
 * Clusters of three and of five servers, each in a network namespace, while a client asks all that run: no
 * query is lost, no server returns to older data, and every acknowledged change stays.
 */

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { changeFiles, createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, until, zoneText } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import { netnsReason } from "../../support/netns.ts";
import { createStar } from "../../support/netns-star.ts";
import { earlierProgram, lacksCommit } from "../../support/packages/earlier-version.ts";

const NAME = "www.example.org.";
const ZONES = "zones: { example.org: { file: zone } }\n";
const CLIENT = join(import.meta.dirname, "../../support/steady-client.ts");
/** 0.1.0, which has no clusters. */
const RELEASED = "e44e299";

const skip = netnsReason() || (spawnSync("dig", ["-v"]).error !== undefined && "needs dig");
const zoneOf = (change: number): string => zoneText(change + 1, `www A 192.0.2.${change}`);

/** Creates a cluster in network namespaces, with helpers to change it while a client queries. */
async function prepare(t: TestContext, count: number, isForEarlyRelease = false) {
  const names = Array.from({ length: count }, (_, i) => `ns${i + 1}`);
  const site = createSite(t, {});
  const star = createStar(t, [...names, "client"]);
  const folder = site.path("servers");
  const cluster = await createCluster({
    folder,
    names,
    profile: "wan",
    isForEarlyRelease,
    ...star,
  });
  site.atEnd(cluster.endAll);
  const asClient = (...command: string[]) =>
    ["ip", star.inside("client", command).slice(1)] as const;
  let revision = 0;

  /** Waits until they answer with the last change. */
  const serve = async (some: readonly string[]): Promise<void> => {
    for (const name of some) {
      const words = [`@${star.host(name)}`, "-p", `${cluster.port(name)}`, NAME, "+short"];
      const answer = () => String(spawnSync(...asClient("dig", ...words)).stdout).trim();
      await until(`${name} serves ${revision}`, () => answer() === `192.0.2.${revision}`);
    }
  };
  /** Resolves when one of them leads, and has acknowledged a change. */
  const change = async (some: readonly string[]): Promise<void> => {
    const by = some[revision % some.length]!;
    await cluster.until(by, ({ trouble, leader }) => trouble === "" && some.includes(leader));
    await changeFiles(cluster, by, revision, { "azimuth.yaml": ZONES, zone: zoneOf(revision + 1) });
    revision += 1;
  };
  const whileAsked = async (some: readonly string[], work: () => Promise<void>): Promise<void> => {
    const servers = some.map((name) => `${star.host(name)}:${cluster.port(name)}`);
    const command = asClient(process.execPath, CLIENT, NAME, ...servers);
    const client = spawn(...command, { stdio: ["pipe", "pipe", "inherit"] });
    const lines = createInterface(client.stdout)[Symbol.asyncIterator]();
    await lines.next();
    await work().finally(() => client.stdin.end());
    assert.equal((await lines.next()).value, JSON.stringify(some.map(() => 0)), "lost queries");
  };
  return { names, site, star, cluster, serve, change, whileAsked };
}

for (const count of [3, 5]) {
  longTest(
    `${count} servers survive when a minority with the leader is killed, frozen or cut off`,
    {
      skip,
    },
    async (t) => {
      const { names, star, cluster, serve, change, whileAsked } = await prepare(t, count);
      for (const name of names) cluster.start(name);
      await change(names);
      await serve(names);
      const route = (how: "block" | "unblock") => (name: string, others: readonly string[]) => {
        for (const other of others) {
          star[how](name, star.host(other));
          star[how](other, star.host(name));
        }
      };
      const signal = (which: NodeJS.Signals) => (name: string) => cluster.signal(name, which);
      const faults = [
        { begin: (name: string) => cluster.end(name), end: (name: string) => cluster.start(name) },
        { begin: signal("SIGSTOP"), end: signal("SIGCONT") },
        { begin: route("block"), end: route("unblock"), allAnswer: true },
      ];
      for (const { begin, end, allAnswer } of faults) {
        const { leader } = await cluster.until("ns1", isWhole);
        const majority = names.filter((name) => name !== leader).slice(0, (count + 1) / 2);
        const minority = names.filter((name) => !majority.includes(name));
        await whileAsked(allAnswer ? names : majority, async () => {
          await change([leader]);
          for (const name of minority) await begin(name, majority);
          await serve(majority);
          await change(majority);
          await serve(majority);
          for (const name of minority) end(name, majority);
          await serve(names);
        });
      }

      await change(names);
      await Promise.all(names.map((name) => cluster.end(name)));
      for (const name of names) cluster.start(name);
      await serve(names);
    },
  );
}

longTest(
  "servers of 0.1.0 become a cluster, one after the other",
  {
    skip: skip || lacksCommit(RELEASED),
  },
  async (t) => {
    const { names, cluster, serve, change, whileAsked } = await prepare(t, 3, true);
    const released = earlierProgram(RELEASED);
    const configs = names.map((name) => {
      writeFileSync(join(cluster.folder(name), "zone"), zoneOf(0));
      appendFileSync(cluster.config(name), ZONES);
      const text = readFileSync(cluster.config(name), "utf8");
      writeFileSync(cluster.config(name), text.replace(/^ {2}cluster:\n( {4}.*\n)+/m, ""));
      cluster.start(name, released);
      return text;
    });
    await serve(names);
    for (const [i, name] of names.entries()) {
      await whileAsked(names.toSpliced(i, 1), async () => {
        await cluster.end(name, "SIGTERM");
        writeFileSync(cluster.config(name), configs[i]!);
        cluster.start(name);
        await serve(names);
      });
    }
    await whileAsked(names, () => change(names).then(() => serve(names)));
  },
);
