// SPDX-License-Identifier: Apache-2.0
/**
 * What the other threads of a server cost its answers: the 99th percentile of latency at 100,000 queries
 * per second, with 101 policies and all threads on one processor, beside gdnsd. Also the memory of an
 * idle server with one zone.
 *
 *   node bench/answers/one-processor.ts [rounds] [seconds of each load] [queries per second]        saved in bench/results
 */
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parse, stringify } from "yaml";
import { buildLoad, runLoad } from "../load/load.ts";
import { type Figures, printRounds } from "../peers/figures.ts";
import type { PeerServer, Site } from "../peers/kinds.ts";
import { begin, configure, type Instance, makeReady, probedAddress } from "../peers/life.ts";
import { bindTo, endAllAtExit } from "../peers/process.ts";
import { chooseServers } from "../peers/servers/all.ts";
import { QUICK } from "../peers/workloads.ts";
import { inFolder, interleave, logLine, storeResults } from "../support/kit.ts";
import { pinned } from "../support/server.ts";

const ROUNDS = Number(process.argv[2] ?? 2);
const SECS = Number(process.argv[3] ?? 3);
const RATE = Number(process.argv[4] ?? 100_000);
/** Beside the one that is asked. */
const MORE_POLICIES = Array.from({ length: 100 }, (_, i) => `more-${i}`);
/** Between the first seconds and the steady part: under this load the work of a start takes so long. */
const WARMUP_SECS = SECS;
const LABELS = {
  steadyP99: "p99, µs",
  startP99: "p99 in the first seconds after a start, µs",
  restartP99: "the same after a restart from the saved table, µs",
  steadyBehind: "the generator was late by up to, µs",
  idleMiB: "idle with one zone, MiB resident",
  idleOwnMiB: "the same without pages of files, MiB",
};

/** Each further policy has a plan for every country. */
function addPolicies({ folder, apex }: Site): void {
  const file = join(folder, "azimuth.yaml");
  const config = parse(readFileSync(file, "utf8"));
  config.maps.world = { country: "default", default: "EU" };
  for (const id of MORE_POLICIES) {
    config.policies[id] = { map: "world", match: { EU: ["e0", "e1"], default: ["e2", "e3"] } };
    config.zones[apex].steer[id] = { policy: id, types: ["A"] };
  }
  writeFileSync(file, stringify(config));
}

function addResources({ folder, zoneFile }: Site): void {
  const file = join(folder, "config");
  const copies = (row: string): string =>
    ["cdn", ...MORE_POLICIES].map((id) => row.replace("cdn", id)).join("\n");
  writeFileSync(file, readFileSync(file, "utf8").replace(/cdn => \{[^}]*\}\s*\}/, copies));
  appendFileSync(zoneFile, MORE_POLICIES.map((id) => `${id} DYNA geoip!${id}\n`).join(""));
}

/** The server with all policies, on one processor from its start. */
function crowded(server: PeerServer): PeerServer {
  return {
    ...server,
    configure(site) {
      const prepared = server.configure(site);
      (server.name === "gdnsd" ? addResources : addPolicies)(site);
      return { ...prepared, command: pinned(prepared.command, 0) };
    },
  };
}

/** Calls `use` from the first answer of a server on. */
async function whileRunning<T>(instance: Instance, use: (pid: number) => Promise<T>): Promise<T> {
  const { running, asker } = await begin(instance, probedAddress(instance));
  try {
    return await use(running.pid);
  } finally {
    asker.close();
    await running.stop();
  }
}

/** The 99th percentiles, and for each of them how late the generator was at worst. */
async function measure(instance: Instance): Promise<Figures> {
  logLine(instance.server.name);
  const load = async (key: string, seconds: number, warmupSeconds = 0): Promise<Figures> => {
    const { latencyMicros, behindMaxMicros, lost } = await runLoad({
      server: `127.0.0.1:${instance.port}`,
      questions: instance.ready.questionsFile,
      mode: "open",
      rate: RATE,
      cpu: 1,
      quiet: true,
      seconds,
      warmupSeconds,
    });
    const { p50, p90, p99 } = latencyMicros;
    const figures = { P50: p50, P90: p90, P99: p99, Lost: lost, Behind: behindMaxMicros };
    return Object.fromEntries(Object.entries(figures).map(([name, one]) => [key + name, one]));
  };
  const first = await whileRunning(instance, async () => ({
    ...(await load("start", SECS)),
    ...(await load("steady", SECS, WARMUP_SECS)),
  }));
  if (instance.prepared.savedTable === undefined) return first;
  return { ...first, ...(await whileRunning(instance, () => load("restart", SECS))) };
}

/** MiB. The system shares the pages of files, such as the program, and can take them back. */
async function idleMemory(pid: number): Promise<Figures> {
  await pause(2 * SECS * 1000);
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const mibOf = (key: string): number => Number(status.split(`${key}:`)[1]!.split("kB")[0]) / 1024;
  return { idleMiB: mibOf("VmRSS"), idleOwnMiB: mibOf("RssAnon") };
}

const refusal = buildLoad();
if (refusal !== null) throw new Error(refusal);
endAllAtExit();
await inFolder(async (folder) => {
  const { servers } = chooseServers(folder, ["azimuth-native", "before", "gdnsd"]);
  const small = makeReady(folder, "W1", { ...QUICK, questions: 1000 });
  const steered = makeReady(folder, "W2", { ...QUICK, questions: 50_000 });
  // The first start of a program fills its compile cache.
  const idle = async (server: PeerServer, use: typeof idleMemory) =>
    inFolder(async (own) => whileRunning(await configure(server, small, own), use));
  for (const server of servers) await idle(server, async () => ({}));
  const memory = await Promise.all(servers.map((server) => idle(server, idleMemory)));
  bindTo(process.pid, "1");
  const sides = servers.map((server, i) => {
    const side = (): Promise<Figures> =>
      inFolder(async (own) => ({
        ...(await measure(await configure(crowded(server), steered, own))),
        ...memory[i],
      }));
    return [server.name, side] as const;
  });
  const rounds = await interleave(Object.fromEntries(sides), ROUNDS);
  const rows = printRounds("All threads on one processor", LABELS, rounds);
  storeResults("one-processor", `node bench/answers/one-processor.ts ${ROUNDS} ${SECS} ${RATE}`, {
    rows,
    rounds,
  });
});
