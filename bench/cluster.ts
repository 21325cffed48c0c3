// SPDX-License-Identifier: Apache-2.0
/**
 * A cluster of three servers in four parts:
 *
 *   rest       what it costs while nothing happens: processor time and memory
 *   changes    how long a small change of the configuration takes until a majority has it
 *   kills      how long it takes no changes after its leader was killed: until another one has committed
 *              an entry of its own
 *   restarts   how soon a server is back that has 100 revisions of 1 MB: its first right answer, and until
 *              it takes changes
 *
 *   node bench/cluster.ts               all of them, with 50 kills: eight minutes, stored
 *   node bench/cluster.ts --kills 5     fewer, not stored
 *   node bench/cluster.ts restarts      only this part, not stored
 *
 * Servers, disk and clients share one machine, and a server that starts again takes two seconds of a
 * processor: the next kill comes when it has caught up.
 */
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { loadavg } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type Cluster, changeFiles, createCluster, isWhole } from "../test/support/cluster.ts";
import {
  inFolder,
  logLine,
  median,
  percentile,
  ROOT,
  round,
  rssMiBOf,
  storeResults,
  tableText,
} from "./kit.ts";
import { compileProgram, openAsker } from "./server.ts";

const KILLS = 50;
const RESTARTS = 9;
const CHANGES = 50;
const IDLE_MS = 60_000;
/** After a start or a change, until the garbage of it is collected and all is quiet. Milliseconds. */
const SETTLE_MS = 60_000;
const POLL_MS = 2;
/** As many as are kept. */
const REVISIONS = 100;
const REVISION_OCTETS = 1_000_000;

type Row = Readonly<Record<string, string | number>>;

const { values, positionals } = parseArgs({
  options: { kills: { type: "string" } },
  allowPositionals: true,
});
const kills = Number(values.kills ?? KILLS);

/** Milliseconds of processor time by thread, as the scheduler counts. */
function threadTimes(pid: number): ReadonlyMap<string, number> {
  const folder = `/proc/${pid}/task`;
  const times = new Map<string, number>();
  for (const id of readdirSync(folder)) {
    const name = readFileSync(join(folder, id, "comm"), "utf8").trim();
    const [nanos = "0"] = readFileSync(join(folder, id, "schedstat"), "utf8").split(" ");
    times.set(name, (times.get(name) ?? 0) + Number(nanos) / 1e6);
  }
  return times;
}

/** The files of examples/cluster. */
function exampleFiles(): Readonly<Record<string, string>> {
  const paths = ["azimuth.yaml", "zones/example.org.zone"];
  const read = (path: string): string => readFileSync(join(ROOT, "examples/cluster", path), "utf8");
  return Object.fromEntries(paths.map((path) => [path, read(path)]));
}

/** First without any configuration, and then with that of the example. */
async function measureRest(cluster: Cluster): Promise<readonly Row[]> {
  const rows: Row[] = [];
  for (const configuration of ["empty", "example"]) {
    if (configuration === "example") await changeFiles(cluster, "ns1", 0, exampleFiles());
    await pause(SETTLE_MS);
    const before = cluster.names.map((name) => threadTimes(cluster.pid(name)));
    await pause(IDLE_MS);
    const { leader } = await cluster.until("ns1", isWhole);
    for (const [i, name] of cluster.names.entries()) {
      const used = [...threadTimes(cluster.pid(name))].map(
        ([thread, ms]) => [thread, ((ms - (before[i]!.get(thread) ?? 0)) / IDLE_MS) * 100] as const,
      );
      const busiest = used.sort(([, a], [, b]) => b - a).slice(0, 4);
      const threads = busiest.map(([thread, part]) => `${thread} ${round(part, 2)}`).join(", ");
      const sum = used.reduce((all, [, part]) => all + part, 0);
      const role = name === leader ? "leader" : "follower";
      const MiB = round(rssMiBOf(cluster.pid(name)));
      rows.push({ configuration, server: name, role, percent: round(sum, 2), MiB, threads });
    }
  }
  return rows;
}

/** Milliseconds from the end of the leader until another one takes changes. */
async function killLeader(cluster: Cluster): Promise<number> {
  const { leader } = await cluster.until("ns1", isWhole);
  const others = cluster.names.filter((name) => name !== leader);
  const at = performance.now();
  const ended = cluster.end(leader);
  const isLed = async (name: string): Promise<boolean> => {
    const fleet = await cluster.ask(name, { kind: "fleet" });
    return fleet.trouble === "" && fleet.leader === name;
  };
  while (!(await Promise.all(others.map(isLed))).includes(true)) await pause(POLL_MS);
  const ms = performance.now() - at;
  await ended;
  cluster.start(leader);
  await cluster.until(leader, isWhole);
  await pause(1000 + Math.random() * 1000);
  return ms;
}

async function measureKills(cluster: Cluster): Promise<readonly Row[]> {
  const times: number[] = [];
  const loads: number[] = [];
  for (let i = 0; i < kills; i += 1) {
    loads.push(loadavg()[0]!);
    times.push(await killLeader(cluster));
    logLine(`${i + 1}: ${round(times.at(-1)!)} ms`);
  }
  return [
    {
      kills,
      mean: round(times.reduce((sum, ms) => sum + ms, 0) / kills),
      p50: round(percentile(times, 0.5)),
      p90: round(percentile(times, 0.9)),
      max: round(Math.max(...times)),
      load: round(percentile(loads, 0.5), 2),
    },
  ];
}

/** The cluster takes a change when a majority has it on disk. */
async function measureChanges(cluster: Cluster): Promise<readonly Row[]> {
  const files = exampleFiles();
  const rows: Row[] = [];
  const { leader } = await cluster.until("ns1", isWhole);
  for (const by of cluster.names) {
    const { revision } = await cluster.until(by, isWhole);
    const times: number[] = [];
    for (let i = 0; i < CHANGES; i += 1) {
      const at = performance.now();
      await changeFiles(cluster, by, revision + i, { ...files, notes: `${by} ${i}` });
      times.push(performance.now() - at);
      await pause(100);
    }
    rows.push({
      by: by === leader ? "leader" : "follower",
      changes: CHANGES,
      p50: round(median(times), 1),
      p90: round(percentile(times, 0.9), 1),
    });
  }
  return rows;
}

/** Milliseconds from the start of a server until it answers and until it takes changes. */
async function restart(cluster: Cluster, name: string): Promise<readonly [number, number]> {
  await cluster.end(name, "SIGTERM");
  const at = performance.now();
  cluster.start(name);
  const answering = (async (): Promise<number> => {
    const asker = await openAsker(cluster.port(name));
    while ((await asker.ask("www.example.org", 5)) !== "192.0.2.1") {}
    asker.close();
    return performance.now() - at;
  })();
  const takesChanges = async (): Promise<boolean> => {
    const fleet = await cluster.ask(name, { kind: "fleet" }).catch(() => null);
    return fleet?.trouble === "";
  };
  while (!(await takesChanges())) await pause(POLL_MS);
  const changes = performance.now() - at;
  return [await answering, changes];
}

async function measureRestarts(cluster: Cluster): Promise<readonly Row[]> {
  const files = exampleFiles();
  const { revision } = await cluster.until("ns1", isWhole);
  for (let i = 0; i < REVISIONS; i += 1) {
    const notes = randomBytes(REVISION_OCTETS / 2).toString("hex");
    await changeFiles(cluster, "ns1", revision + i, { ...files, notes });
  }
  const times: (readonly [number, number])[] = [];
  for (let i = 0; i < RESTARTS; i += 1) {
    await pause(5000);
    const name = cluster.names[i % cluster.names.length]!;
    times.push(await restart(cluster, name));
    await cluster.until(name, isWhole);
    logLine(
      `${name}: ${times
        .at(-1)!
        .map((ms) => round(ms))
        .join(" and ")} ms`,
    );
  }
  const [answer, changes] = [0, 1].map((i) => round(median(times.map((pair) => pair[i]!))));
  return [{ restarts: RESTARTS, answer: answer!, changes: changes! }];
}

const PARTS = {
  rest: ["At rest: processor time in percent of one, resident memory", measureRest],
  changes: ["From a change until a majority has it, in milliseconds", measureChanges],
  kills: ["Leader killed until another one has committed, in milliseconds", measureKills],
  restarts: [
    "Start until the first right answer and until changes, in milliseconds",
    measureRestarts,
  ],
} as const;

await inFolder(async (folder) => {
  const program = compileProgram(join(folder, "program"));
  const cluster = await createCluster({
    folder: join(folder, "servers"),
    names: ["ns1", "ns2", "ns3"],
    program,
  });
  const kill = (): void => {
    for (const name of cluster.names) cluster.signal(name, "SIGKILL");
  };
  process.on("exit", kill);
  try {
    for (const name of cluster.names) cluster.start(name);
    await cluster.until("ns1", isWhole);
    const results: Record<string, readonly Row[]> = {};
    for (const [part, [title, measure]] of Object.entries(PARTS)) {
      if (positionals.length > 0 && !positionals.includes(part)) continue;
      const rows = await measure(cluster);
      results[part] = rows;
      const head = Object.keys(rows[0] ?? {});
      process.stdout.write(`${tableText({ title, head, rows: rows.map(Object.values) })}\n`);
    }
    const isWholeRun = positionals.length === 0 && kills >= KILLS;
    const load = round(loadavg()[0]!, 2);
    if (isWholeRun) storeResults("cluster", "node bench/cluster.ts", { ...results, load });
  } finally {
    process.off("exit", kill);
    await cluster.endAll();
  }
});
