// SPDX-License-Identifier: Apache-2.0
/**
 * How long clients are still sent to a machine or a POP that is lost: from its end, or from the order
 * to drain it, to the last answer that names it. What resolvers keep for the TTL comes on top.
 *
 * Clients of every POP ask all the while, and an answer to any of them counts. Within SPREAD_MS each
 * of the POPs loses something, more than a network ever does; the moments are drawn, so they fall
 * anywhere between two probes.
 *
 *   node bench/steering/failover-time.ts             all losses, four to six minutes, stored in bench/results/
 *   node bench/steering/failover-time.ts drained     only rows with this word; stored with --store
 */
import { createSocket } from "node:dgram";
import { existsSync, mkdirSync } from "node:fs";
import { loadavg } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type ApiCall, apiCall } from "../../src/base/common/api.ts";
import { isMessage, readMessage } from "../../src/dns/protocol/message.ts";
import { CONTROL_SOCKET_NAME } from "../../src/runtime/http/socket.ts";
import { askServer } from "../../src/runtime/terminal/client.ts";
import { inFolder, logLine, percentile, round, storeResults, tableText } from "../support/kit.ts";
import { compileProgram, startAzimuth } from "../support/server.ts";
import { APEX, createChance, hostName, queryOctets, writeZone } from "../support/zones.ts";
import {
  clientsOf,
  machinesOf,
  POPS,
  popIndexes,
  resourcesText,
  startMachines,
} from "./failover-site.ts";

/** Several rounds of probes. */
const SPREAD_MS = 20_000;
/** From one question of a POP's clients to the next. */
const ASK_MS = 40;
/** What was not named for so long is out: two rounds of probes and their retries. */
const QUIET_MS = 8000;
const WAIT_MS_MAX = 60_000;

interface Loss {
  readonly what: "machine" | "POP";
  readonly how: "refuses" | "hangs" | "is drained";
  readonly goalMs: number;
}

const losses: readonly Loss[] = (["machine", "POP"] as const).flatMap((what) => [
  { what, how: "refuses", goalMs: 6500 },
  { what, how: "hangs", goalMs: 6500 },
  { what, how: "is drained", goalMs: 1500 },
]);

/** Milliseconds from each loss to the last answer that names what was lost. */
async function measure(program: string, folder: string, loss: Loss): Promise<readonly number[]> {
  mkdirSync(folder);
  writeZone(join(folder, "bench.zone"), 1);
  const machines = await startMachines();
  const resources = resourcesText(machines.port);
  const server = await startAzimuth({ folder, program, resources, probe: hostName(0) });
  const answers = watchAnswers(server.port);
  const socket = join(folder, "state", CONTROL_SOCKET_NAME);
  const api = async <T>(call: ApiCall<T>): Promise<T> => {
    const reply = await askServer(socket, call);
    if (reply.kind !== "document") throw new Error(`${call.path}: ${JSON.stringify(reply)}`);
    return reply.document;
  };
  const lose = async (pop: number): Promise<readonly string[]> => {
    const isPop = loss.what === "POP";
    const lost = isPop ? machinesOf(pop) : machinesOf(pop).slice(0, 1);
    const subject = isPop ? `p${pop}` : `web/p${pop}-0`;
    if (loss.how === "refuses") lost.forEach(machines.stop);
    else if (loss.how === "hangs") lost.forEach(machines.hang);
    else await api(apiCall("drain", { query: { subject } }));
    return lost;
  };
  try {
    // The first answer can come before the control socket is open.
    await until("the control socket is open", async () => existsSync(socket));
    await until("all machines are up and named", async () => {
      const endpoints = await api(apiCall("listEndpoints"));
      const isUp = endpoints.every(({ status }) => status === "up");
      return isUp && popIndexes.flatMap(machinesOf).every((one) => answers.lastAt(one) > 0);
    });
    return await loseAll(answers, lose);
  } finally {
    answers.close();
    await server.stop();
    machines.stopAll();
  }
}

async function loseAll(
  answers: Answers,
  lose: (pop: number) => Promise<readonly string[]>,
): Promise<readonly number[]> {
  const chance = createChance(5);
  const moments = popIndexes
    .map((pop) => ({ pop, afterMs: (chance() / 2 ** 32) * SPREAD_MS }))
    .sort((a, b) => a.afterMs - b.afterMs);
  const all: { readonly at: number; readonly lost: readonly string[] }[] = [];
  const progress = setInterval(() => logLine(`  ${all.length} of ${POPS} lost`), 5000);
  const startedAt = performance.now();
  // An operator waits for the end of one order before the next, so a slow one delays no other.
  for (const { pop, afterMs } of moments) {
    await pause(Math.max(0, startedAt + afterMs - performance.now()));
    const at = performance.now();
    all.push({ at, lost: await lose(pop) });
  }
  const lastAt = (lost: readonly string[]): number => Math.max(...lost.map(answers.lastAt));
  await until("none of them is named", async () =>
    all.every(({ at, lost }) => performance.now() - Math.max(at, lastAt(lost)) > QUIET_MS),
  );
  clearInterval(progress);
  return all.map(({ at, lost }) => Math.max(0, lastAt(lost) - at));
}

async function until(what: string, isSo: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + WAIT_MS_MAX;
  while (!(await isSo())) {
    if (performance.now() > deadline) throw new Error(`waited in vain until ${what}`);
    await pause(200);
  }
}

interface Answers {
  /** When the address was last named in an answer; 0 if it never was. */
  lastAt(address: string): number;
  close(): void;
}

/** Asks for the clients of each POP in turn, all of them within ASK_MS. */
function watchAnswers(port: number): Answers {
  const named = new Map<string, number>();
  const socket = createSocket("udp4", (octets) => {
    const message = readMessage(octets);
    if (!isMessage(message)) throw new Error(`unreadable answer: ${message.error}`);
    for (const { rdata } of message.answers) named.set(rdata.join("."), performance.now());
  });
  const questions = popIndexes.map((pop) => queryOctets(`www.${APEX}`, clientsOf(pop)));
  // In parts, since a burst of all would not fit into the socket's buffer.
  const parts = 4;
  let turn = 0;
  const timer = setInterval(() => {
    for (let i = turn; i < POPS; i += parts) socket.send(questions[i]!, port, "127.0.0.1");
    turn = (turn + 1) % parts;
  }, ASK_MS / parts);
  return {
    lastAt: (address) => named.get(address) ?? 0,
    close: () => {
      clearInterval(timer);
      socket.close();
    },
  };
}

const { values, positionals: words } = parseArgs({
  allowPositionals: true,
  options: { store: { type: "boolean", default: false } },
});
const rows: Record<string, string | number>[] = [];
await inFolder(async (folder) => {
  const program = compileProgram(join(folder, "program"));
  for (const [i, loss] of losses.entries()) {
    const name = `${loss.what} ${loss.how}`;
    if (words.length > 0 && !words.some((word) => name.includes(word))) continue;
    logLine(name);
    const times = await measure(program, join(folder, `${i}`), loss);
    const secs = (p: number): number => round(percentile(times, p) / 1000, 2);
    const row = { loss: name, count: times.length, p50: secs(0.5), p99: secs(0.99), max: secs(1) };
    rows.push({ ...row, goal: loss.goalMs / 1000, load: round(loadavg()[0]!, 1) });
    logLine(JSON.stringify(rows.at(-1)));
  }
});
const head = ["loss", "losses", "P50 s", "P99 s", "max s", "goal s", "load average"];
const title = "From a loss to the last answer that names it";
process.stdout.write(
  `${tableText({ title, head, rows: rows.map((row) => Object.values(row)) })}\n`,
);
if (words.length === 0 || values.store) {
  const command = ["node bench/steering/failover-time.ts", ...process.argv.slice(2)].join(" ");
  storeResults("failover-time", command, { failover: { pops: POPS, rows } });
}
