// SPDX-License-Identifier: Apache-2.0
/**
 * How many queries of regular resolvers a server answers while unknown addresses send a multiple of its
 * capacity in random names, beside other servers.
 *
 * Each server has one worker on a whole processor, and the generator (load/overload_load.cc) has the other
 * one. Its capacity for random names is measured in a closed loop, right before each overload. All servers
 * have seen the regular resolvers before: 50 networks, without cookies. Azimuth runs with
 * `overload.learnSecs: 4`, so that this takes seconds. All traffic stays on loopback. Random names arrive in
 * groups and regular queries singly, so these find room in a full socket more often than by chance.
 *
 *   node bench/answers/overload.ts [rounds] [multiple] [servers]        saved in bench/results
 */
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { parse, stringify } from "yaml";
import { BUILD, buildTargets } from "../../scripts/native/cmake.ts";
import { type Figures, mediansByRow, printRows } from "../peers/figures.ts";
import type { PeerServer } from "../peers/kinds.ts";
import { begin, configure, makeReady, probedAddress, type Ready } from "../peers/life.ts";
import { bindTo, endAllAtExit } from "../peers/process.ts";
import { chooseServers } from "../peers/servers/all.ts";
import { QUICK } from "../peers/workloads.ts";
import { inFolder, interleave, logLine, storeResults } from "../support/kit.ts";

const ROUNDS = Number(process.argv[2] ?? 3);
const MULTIPLE = Number(process.argv[3] ?? 3);
const SERVERS = (process.argv[4] ?? "azimuth-native,before,nsd,knot,gdnsd").split(",");
const REGULAR_PER_SECOND = 10_000;
const LEARN_SECS = 4;
const MS = { learn: 5500, capacity: 400, overload: 1400 } as const;

const LABELS = {
  regular: "regular queries answered, %",
  capacity: "capacity, random names per second",
  multiple: "random names sent ÷ capacity",
  unknown: "random names answered per second",
} as const;

interface Counts {
  readonly regularSent: number;
  readonly regularAnswered: number;
  readonly unknownSent: number;
  readonly unknownAnswered: number;
}

/** Rates are per second. */
async function load(port: number, ms: number, regular: number, unknown: number | "closed") {
  const words = [port, ms, regular, unknown].map(String);
  const { stdout } = await promisify(execFile)(join(BUILD, "overload-load"), words);
  return JSON.parse(stdout) as Counts;
}

async function measure(port: number): Promise<Figures> {
  const closed = await load(port, MS.capacity, 0, "closed");
  const capacity = (1000 * closed.unknownAnswered) / MS.capacity;
  const counts = await load(port, MS.overload, REGULAR_PER_SECOND, MULTIPLE * capacity);
  return {
    regular: (100 * counts.regularAnswered) / counts.regularSent,
    capacity: Math.round(capacity),
    multiple: (1000 * counts.unknownSent) / MS.overload / capacity,
    unknown: Math.round((1000 * counts.unknownAnswered) / MS.overload),
  };
}

async function start(server: PeerServer, ready: Ready, folder: string) {
  logLine(server.name);
  mkdirSync(folder);
  const instance = await configure(server, ready, folder);
  if (server.name.startsWith("azimuth-")) {
    const file = join(folder, "azimuth.yaml");
    const { node, ...rest } = parse(readFileSync(file, "utf8"));
    const overload = { learnSecs: LEARN_SECS };
    writeFileSync(file, stringify({ node: { ...node, overload }, ...rest }));
  }
  const { running, asker } = await begin(instance, probedAddress(instance));
  asker.close();
  return { name: server.name, port: instance.port, running };
}

endAllAtExit();
await inFolder(async (folder) => {
  buildTargets("overload-load");
  const ready = makeReady(folder, "W1", { ...QUICK, questions: 1000 });
  const { servers, leftOut } = chooseServers(folder, SERVERS);
  const all: Awaited<ReturnType<typeof start>>[] = [];
  try {
    for (const server of servers)
      all.push(await start(server, ready, join(folder, `${server.name}.site`)));
    // In this order, because the servers are children of this process.
    bindTo(process.pid, "1");
    for (const { running } of all) bindTo(running.pid, "0");
    await Promise.all(all.map(({ port }) => load(port, MS.learn, REGULAR_PER_SECOND, 0)));
    const sides = all.map(({ name, port }) => [name, () => measure(port)] as const);
    const rounds = await interleave(Object.fromEntries(sides), ROUNDS);
    const rows = mediansByRow(rounds);
    printRows(`${MULTIPLE} times the capacity in random names`, LABELS, rows);
    const command = `node bench/answers/overload.ts ${ROUNDS} ${MULTIPLE}`;
    storeResults("overload", command, { rows, rounds, leftOut });
  } finally {
    await Promise.all(all.map(({ running }) => running.stop()));
  }
});
