// SPDX-License-Identifier: Apache-2.0
/** One round of one server: its start, its rest, changes, questions of an operator, and a failover. */

import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { ask } from "../../test/support/daemon-client.ts";
import { APEX, clientOf, nextAddress, type Send } from "../changes/writers.ts";
import { spentMs } from "../support/idle.ts";
import { inFolder, logLine, median, round } from "../support/kit.ts";
import type { Server } from "../support/server.ts";
import { type Machines, startMachines } from "./machines.ts";
import { NAME, type Setup, startServer, WAIT_MS } from "./servers.ts";
import { FAILED_REQUESTS, MACHINES, machineAddress, PROBE_SECS, range } from "./site.ts";

export interface Options extends Omit<Setup, "probePort"> {
  /** How often each change is made. */
  readonly changes: number;
  /** Only the requests whose labels match are made. */
  readonly only: RegExp;
}

/** By label. What has failed is missing. */
export type Figures = Record<string, number>;

/** In Germany. Changes are made at the POP of the first. */
const WATCHED_CLIENTS = range(16).map((i) => `80.128.${i}.0/24`);
/** In Brazil, far from those changes. */
const FAILOVER_CLIENT = "177.0.0.0/24";
const POLL_MS = 20;
/** Rounds of probes after which a server counts as at rest in any case. */
const SETTLE_ROUNDS_MAX = 12;
const RESOURCES = "/api/v1/resources";

const REQUESTS: Readonly<Record<string, (i: number) => Parameters<Send>>> = {
  "changed record": () => [
    "PUT",
    `/api/v1/zones/${APEX}/records/h0.${APEX}/A`,
    { ttl: 60, data: [nextAddress()] },
  ],
  "new steered name": (i) => [
    "PUT",
    `${RESOURCES}/names/new${i}.${APEX}`,
    { value: { policy: "n1" } },
  ],
  "new policy": (i) => ["PUT", `${RESOURCES}/policies/new${i}`, { value: { pool: "edge0" } }],
  explain: () => ["GET", `/api/v1/explain?name=${NAME}`],
  metrics: () => ["GET", "/metrics"],
  status: () => ["GET", "/api/v1/status"],
  troubles: () => ["GET", "/api/v1/troubles"],
  "list of policies": () => ["GET", "/api/v1/steering/policies"],
  "list of POPs": () => ["GET", "/api/v1/pops"],
  traffic: () => ["GET", "/api/v1/traffic"],
};

interface Machine {
  readonly pop: number;
  readonly machine: number;
}

/** Each moves watched clients. The first of them had the machine `first` before change 0, and has `present` now. */
const MOVES: Readonly<
  Record<string, (i: number, first: Machine, present: Machine) => Parameters<Send>>
> = {
  "changed weight": (i, { pop, machine }) => [
    "PATCH",
    `${RESOURCES}/endpoints/edge0/p${pop}-${machine}`,
    { set: { weight: i % 2 === 0 ? 1 : 100 } },
  ],
  // With probes, the time would be that of its first round.
  "new endpoint": (i, { pop }) => [
    "PUT",
    `${RESOURCES}/endpoints/edge0/new${i}`,
    {
      value: { pop: `p${pop}`, v4: machineAddress(pop, MACHINES + i), weight: 10_000, probes: [] },
    },
  ],
  "drained POP": (_i, _first, { pop }) => ["POST", `/api/v1/forced/drain?subject=p${pop}`],
};

const DRY_RUN: Parameters<Send> = [
  "PATCH",
  `${RESOURCES}/endpoints/edge0/p2-4?dryRun=true`,
  { set: { weight: 7 } },
];

/** `program`: the launcher of Azimuth, or null for gdnsd. */
export function measureRound(program: string | null, options: Options): Promise<Figures> {
  return inFolder(async (folder) => {
    const figures: Figures = {};
    const record: Recorder = async (label, measure) => {
      try {
        figures[label] = round(await measure(), 1);
        logLine(`  ${label}: ${figures[label]}`);
      } catch (error) {
        logLine(`  ${label}: ${error}`);
      }
    };

    const machines = await startMachines(folder);
    const send = clientOf({ socketPath: join(folder, "state/control.sock") });
    let stop = async (): Promise<void> => {};
    try {
      const server = await startServer(program, { ...options, probePort: machines.port }, folder);
      stop = server.stop;
      await measureRest(server, options, record);
      if (program !== null) {
        await record(
          "saved table, MiB",
          () => statSync(join(folder, "state/table.azimuth")).size / 2 ** 20,
        );
        await measureRequests(server, send, options, record);
      }

      if (options.only.test("failover"))
        await record("failover after the deciding probe, ms", () =>
          measureFailover(server, machines),
        );
      await record("memory afterwards, MiB", server.rssMiB);
      await record("peak of memory, MiB", () => readPeakMiB(server));
      if (program !== null && options.only.test("dry run")) {
        await record(
          "dry run of a weight, s",
          async () => (await timeRequest(send, DRY_RUN)) / 1000,
        );
        await record("peak with the dry run, MiB", () => readPeakMiB(server));
      }
    } catch (error) {
      // An earlier release may refuse the configuration, or run out of memory.
      logLine(`  ${error}`);
    } finally {
      await stop();
      await machines.stop();
    }
    return figures;
  });
}

type Recorder = (label: string, measure: () => number | Promise<number>) => Promise<void>;

/**
 * A server is at rest when two rounds of probes cost about the same. All before that belongs to its start,
 * such as the first verdicts, less what the probes of that time cost at rest.
 */
async function measureRest(server: Server, { pops }: Options, record: Recorder): Promise<void> {
  const rounds: number[] = [];
  const isSteady = ([a, b]: number[]): boolean => Math.abs(a! - b!) <= 0.25 * Math.max(a!, b!);
  let totalMs = spentMs(server.pid);
  while (rounds.length < 3 || (rounds.length < SETTLE_ROUNDS_MAX && !isSteady(rounds.slice(-2)))) {
    await pause(PROBE_SECS * 1000);
    rounds.push(spentMs(server.pid) - totalMs);
    totalMs += rounds.at(-1)!;
  }

  const restMs = (rounds.at(-1)! + rounds.at(-2)!) / 2;
  await record("first answer, s", () => server.firstAnswerMs / 1000);
  await record("first start, s of CPU", () => (totalMs - restMs * rounds.length) / 1000);
  await record("CPU at rest, µs for a probe", () => (1000 * restMs) / (pops * MACHINES));
  await record("memory at rest, MiB", server.rssMiB);
}

async function measureRequests(
  server: Server,
  send: Send,
  { changes, only }: Options,
  record: Recorder,
): Promise<void> {
  const repeat = async (label: string, time: (i: number) => Promise<number>): Promise<void> => {
    if (!only.test(label)) return;

    await record(`${label}, ms`, async () => {
      const times: number[] = [];
      for (const i of range(changes)) times.push(await time(i));
      return median(times);
    });
  };

  for (const [label, makeRequest] of Object.entries(REQUESTS))
    await repeat(label, (i) => timeRequest(send, makeRequest(i)));

  for (const [label, makeRequest] of Object.entries(MOVES)) {
    let first: Machine | undefined;
    await repeat(label, async (i) => {
      const present = parseMachine(await askAddress(server, WATCHED_CLIENTS[0]!));
      first ??= present;
      return timeMove(server, send, makeRequest(i, first, present));
    });
  }
}

/** From the request until a watched client gets another answer. */
async function timeMove(server: Server, send: Send, request: Parameters<Send>): Promise<number> {
  const askAll = async () =>
    (await Promise.all(WATCHED_CLIENTS.map((client) => askAddress(server, client)))).join();
  const before = await askAll();
  const ended = new AbortController();
  const signal = AbortSignal.any([ended.signal, AbortSignal.timeout(WAIT_MS)]);

  const begunAt = performance.now();
  const watch = async (): Promise<number> => {
    while ((await askAll()) === before) await pause(POLL_MS, null, { signal });
    return performance.now() - begunAt;
  };
  const [, ms] = await Promise.all([timeRequest(send, request), watch()]).finally(() =>
    ended.abort(),
  );
  return ms;
}

/** The reply to a change comes when this server serves it. */
async function timeRequest(send: Send, request: Parameters<Send>): Promise<number> {
  const begunAt = performance.now();
  const status = await send(...request);
  if (status !== 200 && status !== 201) throw new Error(`${request[1]}: status ${status}`);
  return performance.now() - begunAt;
}

function readPeakMiB({ pid }: Server): number {
  return Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) / 1024;
}

async function askAddress({ port }: Server, client: string): Promise<string> {
  return (await ask({ host: "127.0.0.1", port }, NAME, "A", client))[0]!;
}

function parseMachine(address: string): Machine {
  const [, , pop, host] = address.split(".").map(Number);
  return { pop: pop!, machine: host! - 1 };
}

/**
 * All machines of a POP fail. Gives the time from the probe that takes out a client's last machine there until
 * the client gets another POP. The wait for that probe depends on its phase and on the number of machines.
 */
async function measureFailover(server: Server, machines: Machines): Promise<number> {
  let last = await askAddress(server, FAILOVER_CLIENT);
  const { pop } = parseMachine(last);
  const signal = AbortSignal.timeout(WAIT_MS);

  machines.failPop(String(pop));
  for (let next = last; parseMachine(next).pop === pop; ) {
    last = next;
    await pause(POLL_MS, null, { signal });
    next = await askAddress(server, FAILOVER_CLIENT);
  }

  const decidedAt = machines.listFailures(last)[FAILED_REQUESTS - 1];
  if (decidedAt === undefined) throw new Error(`the client has left ${last} before it was down`);
  return Date.now() - decidedAt;
}
