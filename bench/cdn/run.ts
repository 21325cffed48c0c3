// SPDX-License-Identifier: Apache-2.0
/**
 * One UDP thread under the queries of a CDN, with probes and load reports running, beside gdnsd and Knot.
 *
 *     node bench/cdn/run.ts [--rounds 200] [--seconds 0.05] [--servers before,azimuth-native] [--settle 70] [--print]
 *
 * All servers run at once and take short turns, so that each round meets all of them in the same state of
 * the machine. `before` is the checkout that BENCH_BEFORE names.
 */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs, promisify } from "node:util";
import { freePort } from "../../test/support/ports.ts";
import { compareRounds, intervalText } from "../compare/ratio.ts";
import { buildLoad, type LoadOptions, type LoadReport, runLoad } from "../load/load.ts";
import { machine, versionOf } from "../peers/environment.ts";
import type { PeerServer } from "../peers/kinds.ts";
import { configure } from "../peers/life.ts";
import { pinForLoad, savedTable } from "../peers/measure.ts";
import { endAllAtExit, memoryOf, startServer } from "../peers/process.ts";
import { chooseServers } from "../peers/servers/all.ts";
import {
  hasCommand,
  inFolder,
  interleave,
  logLine,
  median,
  round,
  storeResults,
  tableText,
} from "../support/kit.ts";
import { type Cdn, prepareCdn, servingCdn } from "./servers.ts";
import { POPS } from "./workload.ts";

const OURS = "azimuth-native";
const START_WAIT_MS = 180_000;
const STEADY_RATE = 50_000;

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "200" },
    seconds: { type: "string", default: "0.05" },
    servers: { type: "string", default: `bare,${OURS},before,gdnsd,knot` },
    // Seconds before the load. Azimuth gives the memory of its start back within this time.
    settle: { type: "string", default: "70" },
    print: { type: "boolean", default: false },
  },
});
const [ROUNDS, SECONDS] = [Number(values.rounds), Number(values.seconds)];

/** What all machines answer to probes and to requests for their load. */
async function startMachines(): Promise<number> {
  const port = await freePort();
  for (const { v4 } of POPS.flatMap(({ machines }) => machines)) {
    const machine = createServer((_, reply) => {
      const load = { n: 40 + Math.random() * 10 };
      reply.end(JSON.stringify({ at: Date.now(), load, capacity: { n: 100 } }));
    });
    await once(machine.listen(port, v4).unref(), "listening");
  }
  return port;
}

async function start(server: PeerServer, cdn: Cdn, folder: string) {
  mkdirSync(folder);
  const { prepared, port } = await configure(server, cdn.ready, folder);
  const running = startServer(prepared);
  const common = {
    server: `127.0.0.1:${port}`,
    questions: cdn.ready.questionsFile,
    verify: server.answers !== "no",
  };
  const short = { ...common, mode: "closed", seconds: 0.2, warmupSeconds: 0, quiet: true } as const;
  for (const deadline = performance.now() + START_WAIT_MS; ; await pause(500)) {
    if ((await runLoad(short).catch(() => null))?.wrong === 0) break;
    if (running.ended() !== null || performance.now() > deadline)
      throw new Error(`${server.name} does not answer correctly: ${running.output()}`);
  }
  await savedTable(prepared, 0);
  logLine(`${server.name} answers`);
  const turn = {
    ...common,
    ...pinForLoad(running.pid),
    seconds: SECONDS,
    warmupSeconds: SECONDS / 5,
  };
  const load = (
    how: Pick<LoadOptions, "mode"> & { rate?: number; outstanding?: number; server?: string },
  ) => runLoad({ ...turn, ...how } as LoadOptions);
  return { server, running, port, load };
}

type Side = Awaited<ReturnType<typeof start>>;

const DNSPERF_ROUNDS = Math.min(ROUNDS, 5);

/** Answers per second that dnsperf gets. */
async function byDnsperf({ port }: Side, file: string): Promise<number> {
  const args = ["-s", "127.0.0.1", "-p", `${port}`, "-B", "-d", file, "-l", "1", "-q", "128"];
  const { stdout } = await promisify(execFile)("taskset", ["-c", "0", "dnsperf", ...args]);
  return round(Number(/Queries per second: +([\d.]+)/.exec(stdout)?.[1]));
}

async function measure(sides: readonly Side[], cdn: Cdn) {
  const turns = (how: Parameters<Side["load"]>[0]) =>
    interleave(
      Object.fromEntries(sides.map((one) => [one.server.name, () => one.load(how)])),
      ROUNDS,
    );
  const highest = await turns({ mode: "closed", outstanding: 128 });
  logLine("the highest rates are measured");
  const steady = await turns({ mode: "open", rate: STEADY_RATE });
  // The baseline has one socket.
  const dual = sides.filter(({ server }) => server.name !== "bare");
  const askV6 = ({ load, port }: Side) =>
    load({ mode: "closed", outstanding: 128, server: `[::1]:${port}` });
  const overV6 = await interleave(
    Object.fromEntries(dual.map((one) => [one.server.name, () => askV6(one)])),
    ROUNDS,
  );
  const figure = (
    got: typeof highest,
    name: string,
    of: (one: LoadReport) => number,
    isRate = false,
  ) => {
    const [base, head] = [got[name]!.map(of), got[OURS]!.map(of)];
    const { ratio, low, high } = compareRounds({ name, unit: "", isRate, base, head });
    return {
      median: round(median(base), 2),
      ratio: round(ratio, 3),
      low: round(low, 3),
      high: round(high, 3),
    };
  };
  const dnsperfTurns = Object.fromEntries(
    sides.map((one) => [one.server.name, () => byDnsperf(one, cdn.streamFile)]),
  );
  const byOther = hasCommand("dnsperf") ? await interleave(dnsperfTurns, DNSPERF_ROUNDS) : null;
  return sides.map((side) => {
    const { name } = side.server;
    const all = [...highest[name]!, ...steady[name]!, ...(overV6[name] ?? [])];
    return {
      name,
      rate: figure(highest, name, ({ rate }) => rate, true),
      rateV6: name in overV6 ? figure(overV6, name, ({ rate }) => rate, true) : null,
      cpuMicros: figure(highest, name, (one) => one.cpuMicrosPerQuery!),
      p50Micros: figure(steady, name, (one) => one.latencyMicros.p50),
      p99Micros: figure(steady, name, (one) => one.latencyMicros.p99),
      memoryMiB: round(memoryOf(side.running.pid).rssKib / 1024),
      dnsperfMedian: byOther && median(byOther[name]!),
      lost: all.reduce((sum, { lost }) => sum + lost, 0),
      wrong: all.reduce((sum, { wrong }) => sum + wrong, 0),
    };
  });
}

type CdnRows = Awaited<ReturnType<typeof measure>>;

function tableOf(rows: CdnRows): string {
  const keys = ["rate", "rateV6", "cpuMicros", "p50Micros", "p99Micros"] as const;
  const plain = ["memoryMiB", "dnsperfMedian", "lost", "wrong"] as const;
  return tableText({
    title:
      "The queries of a CDN; in brackets, how many times better Azimuth is, with the 95 % interval",
    head: ["", ...rows.map(({ name }) => name)],
    rows: [
      ...keys.map((key) => [
        key,
        ...rows.map((row) => (row[key] ? `${row[key].median} (${intervalText(row[key])})` : "")),
      ]),
      ...plain.map((key) => [key, ...rows.map((row) => row[key] ?? "")]),
    ],
  });
}

await inFolder(async (folder) => {
  const reason = buildLoad();
  if (reason !== null) return logLine(`skipped: ${reason}`);
  endAllAtExit();
  const cdn = { ...prepareCdn(folder), probePort: await startMachines(), hasV6: true };
  const { servers, leftOut } = chooseServers(folder, values.servers.split(","));
  const sides: Side[] = [];
  try {
    for (const server of servers.flatMap((one) => servingCdn(one, cdn) ?? []))
      sides.push(await start(server, cdn, join(folder, `serves-${server.name}`)));
    await pause(Number(values.settle) * 1000);
    const rows = await measure(sides, cdn);
    console.log(tableOf(rows));
    const versions = Object.fromEntries(servers.map((one) => [one.name, versionOf(one)]));
    const command = ["node bench/cdn/run.ts", ...process.argv.slice(2)].join(" ");
    if (!values.print)
      storeResults("cdn", command, { machine: machine(), versions, leftOut, rows });
  } finally {
    for (const { running } of sides) await running.stop();
  }
});
