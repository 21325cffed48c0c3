// SPDX-License-Identifier: Apache-2.0
/**
 * `npm run bench:http`: requests for a steered name over REST, gRPC and DNS over HTTPS. k6 measures the
 * latency at constant rates. h2load, if it is installed, measures the highest rate, also of a baseline
 * server that sends a fixed answer.
 */
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { STEERED } from "../answers/served.ts";
import { printRatios } from "../peers/figures.ts";
import { inFolder, interleave, logLine, median, storeResults } from "../support/kit.ts";
import { compilePrograms } from "../support/server.ts";
import { hasH2load, runH2load } from "./h2load.ts";
import { cpuMsOfAll, findK6, runStep } from "./k6.ts";
import {
  type HttpFigures,
  type Step,
  type TopRate,
  WAYS,
  type Way,
  type WayResult,
} from "./result.ts";
import { k6Target, startBare, startTarget, type Target, type Transport, urlsOf } from "./target.ts";

const CONNECTIONS = 64;
/** Each connection of h2load asks them from the first on, so a cache in the server would flatter it. */
const URLS = 1000;
/** What h2load asks for, by way; it cannot send another message of gRPC with each request. */
const TRANSPORTS: Readonly<Record<Way, readonly Transport[]>> = {
  rest: ["rest", "tls"],
  grpc: [],
  doh: ["doh"],
};

const { values } = parseArgs({
  options: {
    /** k6 needs more processor time for a request than the server, so it cannot send much more. */
    rates: { type: "string", default: "500,1000" },
    /** V8 compiles the code of the API while it runs: the first requests cost twice as much. */
    warmup: { type: "string", default: "20" },
    seconds: { type: "string", default: "10" },
    rounds: { type: "string", default: "3" },
    /** Of a run of h2load, and of its warm-up. */
    requests: { type: "string", default: "40000" },
    ways: { type: "string", default: Object.keys(WAYS).join(",") },
    /** Prints the figures, and writes nothing. */
    try: { type: "boolean", default: false },
  },
});
const rates = values.rates.split(",").map(Number);
const seconds = Number(values.seconds);
const rounds = Number(values.rounds);
const requests = Number(values.requests);
const warmupSecs = Number(values.warmup);
const ways = values.ways.split(",").filter((way): way is Way => way in WAYS);
const [load, cpu] = availableParallelism() > 1 ? [0, 1] : [undefined, undefined];

/** Microseconds of processor time of a server for each request. */
async function costOf<T>(
  { pid }: Target,
  work: () => Promise<T>,
  requests: (got: T) => number,
): Promise<{ readonly got: T; readonly cpuMicros: number }> {
  const before = cpuMsOfAll(pid);
  const got = await work();
  return { got, cpuMicros: ((cpuMsOfAll(pid) - before) * 1000) / requests(got) };
}

async function askByK6(
  { k6, target, way }: { readonly k6: string; readonly target: Target; readonly way: Way },
  rate: number,
  secs: number,
): Promise<Step> {
  const TARGET = k6Target(target, way);
  const given = { WAY: way, RATE: rate, SECONDS: secs, CONNECTIONS, NAME: STEERED, TARGET };
  const { got, cpuMicros } = await costOf(
    target,
    () => runStep(k6, given, load),
    ({ perSec }) => perSec * secs,
  );
  return { way, rate, ...got, cpuMicros };
}

async function askByH2load(target: Target, transport: Transport, folder: string) {
  const protocol = transport === "doh" ? "h2" : "http/1.1";
  const urls = urlsOf(target, transport, URLS);
  const file = join(folder, "urls");
  const options = { urls, file, protocol, connections: CONNECTIONS, requests, cpu: load } as const;
  await runH2load(options);
  const ask = () => runH2load(options);
  const { got, cpuMicros } = await costOf(target, ask, ({ answers }) => answers);
  return { ...got, cpuMicros };
}

/** The median of each figure, but the failures of the worst round. */
function combineRounds<T extends object>(all: readonly T[]): T {
  const entries = Object.entries(all[0]!).map(([key, first]) => {
    if (typeof first !== "number") return [key, first];
    const figures = all.map((round) => round[key as keyof T] as number);
    return [key, key === "failed" ? Math.max(...figures) : median(figures)];
  });
  return Object.fromEntries(entries);
}

async function measure(folder: string): Promise<readonly WayResult[]> {
  const k6 = findK6();
  const programs = compilePrograms(folder);
  const own = join(folder, "azimuth");
  const target = await startTarget(own, programs.azimuth, cpu);
  const older = programs.before && (await startTarget(join(folder, "older"), programs.before, cpu));
  const results: WayResult[] = [];
  const onBare = async <T>(transport: Transport, use: (bare: Target) => Promise<T>): Promise<T> => {
    const bare = await startBare(transport, own, cpu);
    try {
      return await use(bare);
    } finally {
      await bare.stop();
    }
  };
  try {
    for (const way of ways) {
      logLine(`http: warming ${WAYS[way]}`);
      const asked = { k6, way, target };
      await askByK6(asked, rates.at(-1)!, warmupSecs);
      const steps: Step[] = [];
      for (const rate of rates) {
        logLine(`http: ${WAYS[way]}, ${rate} per second`);
        const got: Step[] = [];
        while (got.length < rounds) got.push(await askByK6(asked, rate, seconds));
        steps.push(combineRounds(got));
      }
      const tops: TopRate[] = [];
      for (const transport of hasH2load() ? TRANSPORTS[way] : []) {
        logLine(`http: ${transport} by h2load`);
        const ours = () => askByH2load(target, transport, folder);
        const bare = () => onBare(transport, (one) => askByH2load(one, transport, folder));
        const before = older && { before: () => askByH2load(older, transport, folder) };
        const got = await interleave({ ours, bare, ...before }, rounds);
        printRatios(got);
        tops.push({
          transport,
          ours: combineRounds(got["ours"]!),
          bare: combineRounds(got["bare"]!),
        });
      }
      results.push({ way, steps, tops });
    }
  } finally {
    await target.stop();
    if (older) await older.stop();
  }
  return results;
}

// The exit handlers stop the servers.
process.once("SIGTERM", () => process.exit(143));
const measured = await inFolder(measure);
if (values.try) {
  process.stdout.write(`${JSON.stringify(measured, null, 2)}\n`);
} else {
  const command = ["npm run bench:http --", ...process.argv.slice(2)].join(" ").trim();
  const http: HttpFigures = { seconds, connections: CONNECTIONS, ways: measured };
  storeResults("http", command, { http });
}
