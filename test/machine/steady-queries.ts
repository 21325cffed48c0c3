// SPDX-License-Identifier: Apache-2.0
/**
 * Sends queries at a fixed rate while a script runs, and prints a QueryCount as JSON. No query is repeated.
 * It imports nothing of the tree, so that a guest can run it.
 *
 *   node steady-queries.ts --server 192.0.2.53 --name www.example.org --rate 2000 'systemctl restart azimuth'
 *
 * Two options keep chance out of a test:
 *   --waiting-max N   sends nothing while so many queries wait, so that a slow start overflows no socket
 *   --kill PID        kills that process before the script, at a moment when no query is inside it
 */
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";

export interface QueryCount {
  readonly sent: number;
  readonly lost: number;
  /** Answers with an error, or without a record. */
  readonly wrong: number;
  readonly longestDelayMs: number;
  /** Queries per second that were really sent. */
  readonly rate: number;
}

const PORTS = 16;
const IDS = 65_536;
/** Queries go on for so long before and after the script. Milliseconds. */
const MARGIN_MS = 300;
/** Node.js reads at most 32 datagrams of a socket in one turn, so more would pile up answers. */
const BURST_MAX = 16 * PORTS;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    server: { type: "string", default: "127.0.0.1" },
    name: { type: "string", default: "example.org" },
    rate: { type: "string", default: "2000" },
    "waiting-max": { type: "string", default: "Infinity" },
    "patience-secs": { type: "string", default: "30" },
    kill: { type: "string" },
  },
});
const [perMs, waitingMax] = [Number(values.rate) / 1000, Number(values["waiting-max"])];

const query = composeQuery(values.name);
const sentAt = new Float64Array(PORTS * IDS);
const sockets = Array.from({ length: PORTS }, (_, port) => openSocket(port));
const count = { sent: 0, answered: 0, wrong: 0, longestDelayMs: 0 };

const startedAt = performance.now();
let isHeld = false;
let timer = setTimeout(sendDue);
await pause(MARGIN_MS);
if (values.kill !== undefined) await killBetweenQueries(Number(values.kill));
const script = spawn("sh", ["-ec", positionals[0]!], { stdio: ["ignore", "ignore", "inherit"] });
const [code] = await once(script, "exit");
await pause(MARGIN_MS);
clearTimeout(timer);

const rate = Math.round((1000 * count.sent) / (performance.now() - startedAt));
await waitUntil(() => count.answered === count.sent);
const { sent, answered, wrong, longestDelayMs } = count;
const result: QueryCount = { sent, lost: sent - answered, wrong, longestDelayMs, rate };
console.log(JSON.stringify(result));
process.exit(code ?? 1);

/** For type A, with EDNS as resolvers send it. */
function composeQuery(name: string): Buffer {
  const labels = name.split(".").flatMap((label) => [label.length, ...Buffer.from(label)]);
  const head = [0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 1];
  const opt = [0, 0, 41, 4, 208, 0, 0, 0, 0, 0, 0];
  return Buffer.from([...head, ...labels, 0, 0, 1, 0, 1, ...opt]);
}

/** Not connected: there an ICMP error would make the next query fail too. */
function openSocket(port: number) {
  const socket = createSocket({
    type: "udp4",
    recvBufferSize: 4 * 2 ** 20,
    lookup: (host, _options, done) => done(null, host, 4),
  });
  return socket.on("message", (answer) => {
    const slot = answer.readUInt16BE(0) * PORTS + port;
    if (sentAt[slot] === 0) return;

    count.answered += 1;
    count.longestDelayMs = Math.max(count.longestDelayMs, performance.now() - sentAt[slot]!);
    if ((answer[3]! & 15) !== 0 || answer.readUInt16BE(6) === 0) count.wrong += 1;
    sentAt[slot] = 0;
  });
}

function sendDue(): void {
  const now = performance.now();
  const due = Math.floor((now - startedAt) * perMs);
  const end = isHeld ? 0 : Math.min(due, count.sent + BURST_MAX, count.answered + waitingMax);
  for (; count.sent < end; count.sent += 1) {
    const slot = count.sent % sentAt.length;
    const message = Buffer.from(query);
    message.writeUInt16BE(Math.floor(slot / PORTS), 0);
    sentAt[slot] = now;
    sockets[slot % PORTS]!.send(message, 53, values.server);
  }
  timer = setTimeout(sendDue);
}

/** A thread that is killed can still take a query from its socket, until it has ended. */
async function killBetweenQueries(pid: number): Promise<void> {
  isHeld = true;
  await waitUntil(() => count.answered === count.sent);
  process.kill(pid, "SIGKILL");
  await waitUntil(() => countThreads(pid) <= 1);
  isHeld = false;
}

function countThreads(pid: number): number {
  try {
    return readdirSync(`/proc/${pid}/task`).length;
  } catch {
    return 0;
  }
}

async function waitUntil(isDone: () => boolean): Promise<void> {
  const deadline = performance.now() + 1000 * Number(values["patience-secs"]);
  while (!isDone() && performance.now() < deadline) await pause(1);
}
