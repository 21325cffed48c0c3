// SPDX-License-Identifier: Apache-2.0
/**
 * How long a change takes from the command to the last of many servers that follow a cluster, and what
 * so many cost the server that they follow.
 *
 *   node bench/follow.ts                 300 and 3000 of them, 30 changes each; stored
 *   node bench/follow.ts --changes 3     fewer, not stored
 *
 * One server is the cluster, and one follows it for real: its answers are watched. The others are
 * connections of this process, which use the same protocol and have a change when its signed list and
 * its new file have arrived. All of them share one machine with the server.
 */
import { loadavg } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { decode } from "@msgpack/msgpack";
import type { Published } from "../src/cluster/follow/frames.ts";
import { type FollowLink, openFollowLink } from "../src/cluster/follow/link.ts";
import { createAuthorities } from "../src/net/authorities.ts";
import { type Cluster, changeFiles, createCluster } from "../test/support/cluster.ts";
import { zoneText } from "../test/support/daemon.ts";
import { ask } from "../test/support/daemon-client.ts";
import { makeSubscriber, untilFollowing } from "../test/support/follow.ts";
import { cpuMsOf, inFolder, logLine, percentile, round, storeResults, tableText } from "./kit.ts";
import { compileProgram } from "./server.ts";

const SIZES = [300, 3000];
const CHANGES = 30;
const REST_MS = 20_000;
/** Connections that are opened at a time. */
const AT_ONCE = 50;
/** Each reports itself as often as a real one, in so many groups. */
const REPORT_MS = 2000;
const GROUPS = 20;

const { values } = parseArgs({ options: { changes: { type: "string" } } });
const changes = Number(values.changes ?? CHANGES);

/** Simulated subscribers: each has the index of the last change that has reached it as a whole. */
async function openMany(cluster: Cluster, count: number) {
  const folder = cluster.folder("many");
  const files = ["../servers.pem", "cert.pem", "key.pem"].map((file) => join(folder, file));
  const context = createAuthorities()(files[0]!, files[1], files[2]);
  if (typeof context === "string") throw new Error(context);
  const [host = "", port] = cluster.address("ns1").split(":");
  const address = { family: 4, address: host, port: Number(port), every: false } as const;
  const links: FollowLink[] = [];
  let isEnding = false;
  let arrived: number[] = [];
  const open = async (): Promise<void> => {
    let hasFiles = false;
    const opened = Promise.withResolvers<void>();
    const link = openFollowLink(
      { name: "ns1", address },
      {
        name: "many",
        index: 0,
        context,
        ownTrouble: () => "",
        onFrame(frame) {
          opened.resolve();
          if (frame.kind === "rows" || frame.kind === "branch-survey") return;
          if (frame.kind === "files") hasFiles = true;
          else if (hasFiles && (decode(frame.payload) as Published).kind === "revision") {
            arrived.push(performance.now());
            hasFiles = false;
          }
        },
        onEnd(reason) {
          if (!isEnding) throw new Error(`a connection has ended: ${reason}`);
        },
      },
    );
    links.push(link);
    await opened.promise;
  };
  const status = {
    name: "",
    follows: "",
    revision: 1,
    sinceMs: 0,
    generation: "1.1.1",
    reasons: [],
  };
  let group = 0;
  const timer = setInterval(() => {
    group = (group + 1) % GROUPS;
    for (let i = group; i < links.length; i += GROUPS) links[i]!.report([status]);
  }, REPORT_MS / GROUPS);
  for (let at = 0; at < count; at += AT_ONCE) {
    await Promise.all(Array.from({ length: Math.min(AT_ONCE, count - at) }, open));
  }
  return {
    /** When the next change reaches each of them. */
    async next(): Promise<readonly number[]> {
      while (arrived.length < count) await pause(5);
      const all = arrived;
      arrived = [];
      return all;
    },
    close() {
      isEnding = true;
      clearInterval(timer);
      for (const link of links) link.close();
    },
  };
}

/** Changes one address; resolves when the servers have agreed. */
async function change(cluster: Cluster, base: number): Promise<string> {
  const last = `192.0.2.${(base % 250) + 1}`;
  const config = 'zones: { "example.org": { file: zone } }\n';
  const texts = { "azimuth.yaml": config, zone: zoneText(base + 1, `www A ${last}`) };
  await changeFiles(cluster, "ns1", base, texts);
  return last;
}

async function measure(cluster: Cluster, count: number, from: number) {
  logLine(`${count} connections`);
  const many = await openMany(cluster, count);
  await pause(3000);
  const cpuBefore = cpuMsOf(cluster.pid("ns1"));
  await pause(REST_MS);
  const atRest = ((cpuMsOf(cluster.pid("ns1")) - cpuBefore) / REST_MS) * 100;
  const [lasts, answers]: [number[], number[]] = [[], []];
  const server = { host: "127.0.0.1", port: cluster.port("edge1") };
  for (let i = 0; i < changes; i += 1) {
    const start = performance.now();
    const expected = change(cluster, from + i);
    const answered = (async (): Promise<number> => {
      const address = await expected;
      while ((await ask(server, "www.example.org."))[0] !== address) await pause(2);
      return performance.now() - start;
    })();
    const times = await many.next();
    lasts.push(Math.max(...times) - start);
    answers.push(await answered);
    await pause(500);
  }
  many.close();
  const figures = (list: readonly number[]) =>
    [0.5, 0.99].map((part) => round(percentile(list, part))) as [number, number];
  const [lastP50, lastP99] = figures(lasts);
  const [answerP50, answerP99] = figures(answers);
  const cpuPercent = round(atRest, 1);
  const load = round(loadavg()[0]!, 2);
  return { subscribers: count, lastP50, lastP99, answerP50, answerP99, cpuPercent, load };
}

await inFolder(async (folder) => {
  const program = compileProgram(join(folder, "program"));
  const top = join(folder, "servers");
  const cluster = await createCluster({ folder: top, names: ["ns1"], program }, ["edge1", "many"]);
  makeSubscriber(cluster, "edge1", { follow: ["ns1"] });
  const kill = (): void => {
    for (const name of ["ns1", "edge1"]) cluster.signal(name, "SIGKILL");
  };
  process.on("exit", kill);
  try {
    for (const name of ["ns1", "edge1"]) cluster.start(name);
    await cluster.until("ns1", ({ trouble }) => trouble === "");
    await change(cluster, 0);
    await untilFollowing(cluster, "edge1", ({ generation }) => generation !== "");
    const rows: Awaited<ReturnType<typeof measure>>[] = [];
    let revision = 1;
    for (const count of SIZES) {
      rows.push(await measure(cluster, count, revision));
      revision += changes;
      logLine(JSON.stringify(rows.at(-1)));
    }
    const title = "A change, in milliseconds from the command: to the last one, and to an answer";
    const head = Object.keys(rows[0]!);
    process.stdout.write(
      `${tableText({ title, head, rows: rows.map((row) => Object.values(row)) })}\n`,
    );
    if (changes >= CHANGES) storeResults("follow", "node bench/follow.ts", { changes, rows });
  } finally {
    process.off("exit", kill);
    await cluster.endAll();
  }
});
