// SPDX-License-Identifier: Apache-2.0
/** One round of one server: its start, its rest, changes, questions of an operator, and a failover. */

import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { ask } from "../../test/support/daemon-client.ts";
import { freePort } from "../../test/support/ports.ts";
import { spentMs } from "../idle.ts";
import { inFolder, logLine, median, round } from "../kit.ts";
import { type Server, startAzimuth, startProcess } from "../server.ts";
import { APEX, clientOf, nextAddress, type Send } from "../writers.ts";
import { type Machines, startMachines } from "./machines.ts";
import {
  MACHINES,
  machineAddress,
  PROBE_SECS,
  range,
  type Site,
  writeAzimuthSite,
  writeGdnsdSite,
} from "./site.ts";

export interface Options extends Omit<Site, "probePort"> {
  /** How often each change is made. */
  readonly changes: number;
  /** Only the requests whose labels match are made. */
  readonly only: RegExp;
  readonly nodeFlags: readonly string[];
}

/** By label. */
export type Figures = Record<string, number>;

const NAME = `n0.${APEX}`;
/** In Germany. */
const CLIENT_SUBNET = "80.128.0.0/24";
const WAIT_MS = 600_000;
const REST_MS = 2 * PROBE_SECS * 1000;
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
  "changed weight": (i) => [
    "PATCH",
    `${RESOURCES}/endpoints/edge0/p2-4`,
    { set: { weight: 50 + i } },
  ],
  "new endpoint": (i) => [
    "PUT",
    `${RESOURCES}/endpoints/edge0/new${i}`,
    { value: { pop: "p2", v4: machineAddress(2, MACHINES + i) } },
  ],
  "drained POP": (i) => ["POST", `/api/v1/forced/drain?subject=p${3 + i}`],
  explain: () => ["GET", `/api/v1/explain?name=${NAME}`],
  metrics: () => ["GET", "/metrics"],
  status: () => ["GET", "/api/v1/status"],
  troubles: () => ["GET", "/api/v1/troubles"],
  "list of policies": () => ["GET", "/api/v1/steering/policies"],
  "list of POPs": () => ["GET", "/api/v1/pops"],
  traffic: () => ["GET", "/api/v1/traffic"],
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
    const record: Recorder = (label, value) => {
      figures[label] = round(value, 1);
      logLine(`  ${label}: ${figures[label]}`);
    };

    const machines = await startMachines(folder);
    const send = clientOf({ socketPath: join(folder, "state/control.sock") });
    let server: Server | undefined;
    try {
      server = await startServer(program, { ...options, probePort: machines.port }, folder);
      await measureRest(server, options, record);
      if (program !== null) {
        record(
          "saved table, MiB",
          (statSync(join(folder, "state/table.azimuth"), { throwIfNoEntry: false })?.size ??
            Number.NaN) /
            2 ** 20,
        );
        await measureRequests(send, options, record);
      }
      record("failover, s", await measureFailover(server, machines));
      record("memory afterwards, MiB", server.rssMiB());
      record("peak of memory, MiB", readPeakMiB(server));
      if (program !== null && options.only.test("dry run")) {
        record("dry run of a weight, s", (await timeRequest(send, DRY_RUN)) / 1000);
        record("peak with the dry run, MiB", readPeakMiB(server));
      }
      return figures;
    } finally {
      await server?.stop();
      await machines.stop();
    }
  });
}

type Recorder = (label: string, value: number) => void;

async function startServer(
  program: string | null,
  site: Site & Options,
  folder: string,
): Promise<Server> {
  if (program === null) {
    const port = await freePort();
    return startProcess(port, NAME, writeGdnsdSite(site, folder, port), undefined, WAIT_MS);
  }
  const resources = writeAzimuthSite(site, folder);
  const { nodeFlags } = site;
  return startAzimuth({
    folder,
    program,
    resources,
    probe: NAME,
    nodeFlags,
    waitMs: WAIT_MS,
    logLevel: "error",
  });
}

/** The start includes what follows the first answer, such as the first verdicts. Probes at rest are subtracted. */
async function measureRest(server: Server, { pops }: Options, record: Recorder): Promise<void> {
  const settleMs = Math.max(REST_MS, server.firstAnswerMs);
  await pause(settleMs);
  const settledMs = spentMs(server.pid);
  await pause(REST_MS);
  const restMs = spentMs(server.pid) - settledMs;

  record("first answer, s", server.firstAnswerMs / 1000);
  record("first start, s of CPU", (settledMs - (restMs * settleMs) / REST_MS) / 1000);
  record("CPU at rest, µs for a probe", (1000 * restMs) / (2 * pops * MACHINES));
  record("memory at rest, MiB", server.rssMiB());
}

/** The reply to a change comes when it is served. */
async function measureRequests(
  send: Send,
  { changes, only }: Options,
  record: Recorder,
): Promise<void> {
  for (const [label, makeRequest] of Object.entries(REQUESTS)) {
    if (!only.test(label)) continue;

    const times: number[] = [];
    for (const i of range(changes)) times.push(await timeRequest(send, makeRequest(i)));
    record(`${label}, ms`, median(times));
  }
}

async function timeRequest(send: Send, request: Parameters<Send>): Promise<number> {
  const begunAt = performance.now();
  const status = await send(...request);
  if (status !== 200 && status !== 201) throw new Error(`${request[1]}: status ${status}`);
  return performance.now() - begunAt;
}

function readPeakMiB({ pid }: Server): number {
  return Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) / 1024;
}

/** From the failure of all machines of a POP until its client gets another one. Seconds. */
async function measureFailover({ port }: Server, machines: Machines): Promise<number> {
  const findPop = async (): Promise<string> => {
    const [address] = await ask({ host: "127.0.0.1", port }, NAME, "A", CLIENT_SUBNET);
    return address!.split(".")[2]!;
  };
  const pop = await findPop();

  const begunAt = performance.now();
  machines.failPop(pop);
  while ((await findPop()) === pop) {
    if (performance.now() > begunAt + WAIT_MS) throw new Error("there was no failover");
    await pause(20);
  }
  return (performance.now() - begunAt) / 1000;
}
