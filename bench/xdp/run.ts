// SPDX-License-Identifier: Apache-2.0
/**
 * What an answer costs over a pair of virtual interfaces: at XDP, over sockets, and at least.
 *
 *   node bench/xdp/run.ts                       five rounds, stored in bench/results/
 *   node bench/xdp/run.ts --rounds 1 --print    whether it works; not stored
 *   node bench/xdp/run.ts --sides bare-xdp,azimuth-xdp
 *   node bench/xdp/run.ts --card                frames are no socket buffers before (putBetween of net.ts)
 *
 * The cost is the processor time of the server's process and of the thread that receives for its
 * interface (net.ts), divided by the answers. Generator, server and all receiving threads share one
 * processor: so even the fastest server finds a whole burst and never waits for the next query,
 * and the other processor is left to the rest of the machine.
 *
 * All servers of a workload run, each with interfaces of its own; one at a time is asked.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { prepareCdn, servingCdn } from "../cdn/servers.ts";
import { compareRounds, intervalText } from "../compare/ratio.ts";
import { buildLoad, type LoadReport, runLoad } from "../load/load.ts";
import { writeQuestions } from "../load/questions.ts";
import { machine, versionOf } from "../peers/environment.ts";
import { configure, makeReady, type Prepares } from "../peers/life.ts";
import { quiet, savedTable } from "../peers/measure.ts";
import { bindTo, endAll, type Running, startServer, treeOf } from "../peers/process.ts";
import { whyNot } from "../peers/servers/all.ts";
import { QUICK } from "../peers/workloads.ts";
import { interleave, logLine, median, round, storeResults, tableText } from "../support/kit.ts";
import { compilePrograms } from "../support/server.ts";
import { type BenchNet, compileBare, openNet, whyNoNet } from "./net.ts";
import { allSides, type XdpSide } from "./sides.ts";

const CPU = availableParallelism() - 1;
const PORT = 53;
const OUTSTANDING = 128;
const START_WAIT_MS = 120_000;
const WORKLOADS = { W1: "static", W2: "steered, client subnet", cdn: "CDN" } as const;
type WorkloadName = keyof typeof WORKLOADS;

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "25" },
    seconds: { type: "string", default: "0.2" },
    workloads: { type: "string", default: "W1,W2,cdn" },
    sides: { type: "string" },
    print: { type: "boolean", default: false },
    card: { type: "boolean", default: false },
  },
});
const ROUNDS = Number(values.rounds);
const SECONDS = Number(values.seconds);

/** A side that answers. */
interface Open {
  readonly side: XdpSide;
  readonly bench: BenchNet;
  readonly running: Running | null;
  /** Returns when what a start leaves to be done is done. */
  settle(): Promise<void>;
  close(): Promise<void>;
}

/** The questions of a workload with DO; a right answer has a signature. */
const signedFile = (ready: Prepares): string => `${ready.questionsFile}-signed`;

function writeSigned(ready: Prepares): void {
  const questions = [...ready.workload.questions()];
  const signed = questions.map((one) => ({
    ...one,
    dnssecOk: true,
    answers: 2 * (one.answers ?? 0),
  }));
  writeQuestions(signedFile(ready), signed);
}

/** Loads a side once. Throws if nothing is answered. */
function load(open: Open, ready: Prepares, seconds: number, quiet = false): Promise<LoadReport> {
  const { net, receiver } = open.bench;
  const [program, args] = net.inside(net.client);
  return runLoad({
    within: [program, ...args],
    server: `${net.server.v4}:${PORT}`,
    questions: open.side.signs === true ? signedFile(ready) : ready.questionsFile,
    mode: "closed",
    outstanding: OUTSTANDING,
    sockets: 2,
    timeoutMs: 1000,
    seconds,
    warmupSeconds: seconds / 5,
    cpu: CPU,
    pids: [receiver, ...(open.running === null ? [] : treeOf(open.running.pid))],
    verify: open.side.server !== null,
    quiet,
  });
}

/** Starts a side, and waits until it answers correctly; returns the reason if it does not. */
async function start(
  side: XdpSide,
  ready: Prepares,
  folder: string,
  object: string,
): Promise<Open | string> {
  const bench = openNet(object, values.card);
  const { server, mode } = side;
  const { interfaceName, v4 } = bench.net.server;
  let running: Running | null = null;
  let settle = async (): Promise<void> => {};
  const close = async (): Promise<void> => {
    await running?.stop();
    bench.close();
  };
  try {
    if (side.signs === true) bench.padQueries();
    if (server === null) {
      bench.attachBare(mode!, side.name.startsWith("record") ? "xdp/record" : "xdp/bare");
    } else {
      const xdp = mode === null ? null : { interfaceName, mode };
      const place = { host: v4, port: PORT, xdp, signs: side.signs === true };
      mkdirSync(folder, { recursive: true });
      const { prepared } = await configure(server, ready, folder, place);
      const [program, args] = bench.net.inside(bench.net.server, ...prepared.command);
      const { pid } = (running = startServer({ ...prepared, command: [program, ...args] }));
      settle = async () => {
        await savedTable(prepared, 0);
        await quiet(pid);
      };
    }
    const open: Open = { side, bench, running, settle, close };
    await answers(open, ready);
    for (const pid of [bench.receiver, ...bench.otherReceivers]) bindTo(pid, String(CPU));
    if (running !== null) bindTo(running.pid, String(CPU));
    return open;
  } catch (error) {
    await close();
    return (error as Error).message;
  }
}

async function answers(open: Open, ready: Prepares): Promise<void> {
  const { running, bench, side } = open;
  const deadline = performance.now() + START_WAIT_MS;
  for (;;) {
    const ended = running?.ended() ?? null;
    if (ended !== null) throw new Error(`it ${ended}: ${reasonIn(running!.output())}`);
    const isLate = performance.now() > deadline;
    if (bench.program() === side.mode) {
      try {
        const { wrong } = await load(open, ready, 0.2, true);
        if (wrong === 0) return;
      } catch (error) {
        if (isLate) throw error;
      }
    } else if (isLate) {
      throw new Error(`its interface has a program of mode ${bench.program()}, not ${side.mode}`);
    }
    await pause(200);
  }
}

/** The first line that speaks of an error, else the last one. */
function reasonIn(output: string): string {
  const lines = output.trim().split("\n");
  return lines.find((line) => /error|fail|cannot/i.test(line)) ?? lines.at(-1)!;
}

interface Row {
  readonly name: string;
  readonly doc: string;
  readonly microsPerAnswer: number;
  /** Of a round, with everything. */
  readonly least: number;
  readonly most: number;
  /** Part of it that the receiving thread took: all, if nothing reached a socket. */
  readonly receivingPart: number;
  /** Its time ÷ that of Azimuth at XDP, with the 95 % interval. */
  readonly ratio?: { readonly ratio: number; readonly low: number; readonly high: number };
  readonly lost: number;
  readonly wrong: number;
}

/**
 * The median of each kind of thread, added up: what a server does once in a while, such as tidying its
 * memory a minute after its start, would else be charged to the few answers of that round.
 */
function costOf(reports: readonly LoadReport[]): number {
  const names = new Set(reports.flatMap(({ threads }) => threads.map(({ name }) => name)));
  const costIn = ({ threads, received }: LoadReport, name: string): number =>
    threads.reduce((sum, one) => sum + (one.name === name ? one.micros : 0), 0) / received;
  return [...names].reduce(
    (sum, name) => sum + median(reports.map((report) => costIn(report, name))),
    0,
  );
}

function rowOf(side: XdpSide, reports: readonly LoadReport[], ours?: readonly LoadReport[]): Row {
  const costs = reports.map((one) => one.cpuMicrosPerQuery!);
  const head = ours?.map((one) => one.cpuMicrosPerQuery!);
  const found = head && compareRounds({ name: side.name, unit: "µs", base: costs, head });
  const sum = (of: (one: LoadReport) => number): number =>
    reports.reduce((before, one) => before + of(one), 0);
  const all = sum(({ threads }) => threads.reduce((before, { micros }) => before + micros, 0));
  const receiving = sum(({ threads }) =>
    threads.reduce((before, { name, micros }) => before + (/^napi/.test(name) ? micros : 0), 0),
  );
  return {
    name: side.name,
    doc: side.doc,
    microsPerAnswer: round(costOf(reports), 3),
    receivingPart: round(receiving / all, 2),
    least: round(Math.min(...costs), 3),
    most: round(Math.max(...costs), 3),
    ...(found && {
      ratio: { ratio: round(found.ratio, 3), low: round(found.low, 3), high: round(found.high, 3) },
    }),
    lost: sum(({ lost }) => lost),
    wrong: sum(({ wrong }) => wrong),
  };
}

interface Measured {
  readonly rows: readonly Row[];
  readonly leftOut: Readonly<Record<string, string>>;
}

/** The files of a workload, and the sides that can serve it. */
function prepare(
  name: WorkloadName,
  all: readonly XdpSide[],
  folder: string,
): [Prepares, XdpSide[]] {
  if (name !== "cdn") {
    const isAble = ({ server, signs }: XdpSide): boolean =>
      signs === true ? name === "W2" : (server?.workloads.includes(name) ?? true);
    return [makeReady(folder, name, QUICK), all.filter(isAble)];
  }
  const cdn = prepareCdn(folder);
  const sides = all.flatMap((side) => {
    const server = side.server && servingCdn(side.server, cdn);
    return side.server !== null && server === null ? [] : { ...side, server };
  });
  return [cdn.ready, sides];
}

async function measure(
  name: WorkloadName,
  all: readonly XdpSide[],
  folder: string,
  object: string,
): Promise<Measured> {
  const [ready, sides] = prepare(name, all, folder);
  if (sides.some(({ signs }) => signs)) writeSigned(ready);
  const leftOut: Record<string, string> = {};
  const opened: Open[] = [];
  try {
    for (const side of sides) {
      const missing = side.server === null ? null : whyNot(side.server);
      const open = missing ?? (await start(side, ready, join(folder, name, side.name), object));
      if (typeof open === "string") leftOut[side.name] = open;
      else opened.push(open);
      logLine(`${name} ${side.name}: ${typeof open === "string" ? open : "answers"}`);
    }
    for (const open of opened) await open.settle();
    const turns = Object.fromEntries(
      opened.map((open) => [open.side.name, () => load(open, ready, SECONDS)]),
    );
    const got = await interleave(turns, ROUNDS);
    return {
      rows: opened.map(({ side }) => rowOf(side, got[side.name]!, got["azimuth-xdp"])),
      leftOut,
    };
  } finally {
    for (const open of opened) await open.close();
  }
}

/** How many times as much as Azimuth at XDP each takes. */
function tableOf(name: WorkloadName, { rows }: Measured): string {
  return tableText({
    title: `Processor time of an answer, ${WORKLOADS[name]}`,
    head: ["server", "µs", "least–most", "÷ Azimuth at XDP", "part in the receiving thread"],
    rows: rows.map(({ doc, microsPerAnswer, least, most, ratio, receivingPart }) => [
      doc,
      microsPerAnswer.toFixed(2),
      `${least.toFixed(2)}–${most.toFixed(2)}`,
      ratio ? intervalText(ratio) : "",
      receivingPart,
    ]),
  });
}

async function main(): Promise<void> {
  const reason = buildLoad() ?? whyNoNet();
  if (reason !== null) return logLine(`skipped: ${reason}`);
  const folder = mkdtempSync(join(tmpdir(), "azimuth-xdp-bench-"));
  process.on("exit", () => {
    endAll();
    rmSync(folder, { recursive: true, force: true });
  });
  process.once("SIGTERM", () => process.exit(143));
  const wanted = values.sides?.split(",");
  const { azimuth, before } = compilePrograms(folder);
  const sides = allSides(azimuth).filter(({ name }) => wanted?.includes(name) ?? true);
  if (before !== undefined) {
    const side = allSides(before).find(({ name }) => name === "azimuth-xdp")!;
    sides.push({ ...side, name: "before", doc: "the other checkout, mode native" });
  }
  const object = compileBare(folder);
  const versions = Object.fromEntries(
    sides.flatMap(({ server }) => (server === null ? [] : [[server.name, versionOf(server)]])),
  );
  const results: Record<string, unknown> = {};
  for (const name of values.workloads.split(",") as WorkloadName[]) {
    const measured = await measure(name, sides, folder, object);
    results[WORKLOADS[name]] = measured;
    process.stdout.write(`${tableOf(name, measured)}\n`);
  }
  const command = ["node bench/xdp/run.ts", ...process.argv.slice(2)].join(" ");
  if (values.print) return;
  storeResults("xdp", command, { machine: machine(), versions, ...results });
}

await main();
