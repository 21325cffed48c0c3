// SPDX-License-Identifier: Apache-2.0
/** A server that takes changes by API, and what they and its starts cost. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { spentMs, untilIdle } from "../support/idle.ts";
import { round } from "../support/kit.ts";
import { type Server, startAzimuth } from "../support/server.ts";
import { APEX, clientOf, nextAddress, type Send, writerOf, zoneText } from "./writers.ts";

export interface Place {
  readonly folder: string;
  readonly program: string;
  /** Sections of the configuration. */
  readonly resources: string;
  /** Its address; the control socket is used without one. */
  readonly api?: string;
  /** Flags for Node, such as --cpu-prof. */
  readonly nodeFlags?: readonly string[];
}

export interface Writable {
  readonly server: Server;
  readonly send: Send;
  /** From the start of the process until it has served a change. Milliseconds. */
  readonly writableMs: number;
  /** The longest wait for the control thread between the first answer and then. Milliseconds. */
  readonly heldMs: number;
}

/** By label. */
export type Figures = Readonly<Record<string, number>>;

const WAIT_MS = 300_000;
const PING_MS = 10;

/** Runs `use` with a server that serves APEX, and stops it. */
export async function withServer<T>(place: Place, use: (one: Writable) => Promise<T>): Promise<T> {
  const one = await startWritable(place);
  return use(one).finally(one.server.stop);
}

async function startWritable(place: Place): Promise<Writable> {
  const resources = `${place.resources}\nzoneTemplate: { nameservers: [ns1.${APEX}] }\n`;
  const begun = performance.now();
  const server = await startAzimuth({ ...place, resources, probe: `ns1.${APEX}`, waitMs: WAIT_MS });
  const send = clientOf({ socketPath: join(place.folder, "state/control.sock") });
  let writableMs = 0;
  const heldMs = await longestWait(send, async () => {
    while (!(await writerOf(send)(`first.${APEX}`, nextAddress()))) {
      if (performance.now() > begun + WAIT_MS) throw new Error("the server takes no changes");
      await pause(20);
    }
    writableMs = performance.now() - begun;
  });
  return { server, send, writableMs, heldMs };
}

export function startWithFile(folder: string, program: string, names: number, api = "off") {
  mkdirSync(folder);
  writeFileSync(join(folder, "zone"), zoneText(names));
  return startWritable({ folder, program, api, resources: `zones: { ${APEX}: { file: zone } }` });
}

/** The longest time in which the control thread has not replied. Milliseconds. */
export async function longestWait(send: Send, work: () => Promise<unknown>): Promise<number> {
  let isWorking = true;
  let longest = 0;
  const ping = async (): Promise<void> => {
    for (let since = performance.now(); isWorking; await pause(PING_MS)) {
      const status = await send("GET", "/healthz");
      longest = Math.max(longest, performance.now() - since - PING_MS);
      if (status !== 0) since = performance.now();
    }
  };
  await Promise.all([ping(), work().finally(() => (isWorking = false))]);
  return round(longest);
}

/** Processor time of the server for each call, after as many calls to warm up. Milliseconds. */
export async function costOf(
  { pid }: Server,
  count: number,
  change: (i: number) => Promise<boolean>,
): Promise<number> {
  let before = 0;
  for (let i = 0; i < 2 * count; i += 1) {
    if (i === count) before = spentMs(pid);
    if (!(await change(i))) throw new Error("a change has failed");
  }
  return round((spentMs(pid) - before) / count, 2);
}

/** Of a state folder that has only a store. */
export function measureColdStart(place: Place): Promise<Figures> {
  return withServer(place, async ({ server, writableMs }) => {
    // Until its table is saved.
    await untilIdle(server.pid);
    return {
      "start without a saved table until the first change, ms": round(writableMs),
      "memory after that start, MiB": round(server.rssMiB()),
    };
  });
}

export async function restartFigures({ server, writableMs, heldMs }: Writable): Promise<Figures> {
  await untilIdle(server.pid);
  return {
    "restart until the first answer, ms": round(server.firstAnswerMs),
    "restart until the first change, ms": round(writableMs),
    "restart, longest wait for the control thread, ms": heldMs,
    "memory after the restart, MiB": round(server.rssMiB()),
  };
}
