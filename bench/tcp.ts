// SPDX-License-Identifier: Apache-2.0
/**
 * The processor time of a query over TCP, beside other servers: with a new connection for each query, and
 * on kept connections with one query at a time. Each server has one worker on one processor, and 32
 * clients have the other one. They are written in JavaScript, so no server is saturated.
 *
 *   node bench/tcp.ts [rounds]        saved in bench/results
 */
import { connect } from "node:net";
import { join } from "node:path";
import { composeQuery } from "../src/dns/compose.ts";
import { inFolder, interleave, logLine, median, round, storeResults, tableText } from "./kit.ts";
import { hostName } from "./load/questions.ts";
import type { PeerServer } from "./peers/kinds.ts";
import { begin, configure, makeReady, probedAddress, type Ready } from "./peers/life.ts";
import { bindTo, treeCpuMs } from "./peers/process.ts";
import { allServers, whyNot } from "./peers/servers/all.ts";
import { QUICK } from "./peers/workloads.ts";
import { compileProgram } from "./server.ts";

const ROUNDS = Number(process.argv[2] ?? 3);
const SERVERS = ["azimuth-native", "azimuth-ts", "gdnsd", "nsd", "knot"];
const CLIENTS = 32;
const LOADS = {
  "a new connection for each query, µs": { connections: 250, queries: 1 },
  "32 kept connections, µs": { connections: 1, queries: 2500 },
} as const;

/** Of each client. */
interface Load {
  readonly connections: number;
  readonly queries: number;
}

const frames = Array.from({ length: 1000 }, (_, i) => {
  const query = composeQuery({ name: hostName(i), type: "A", id: i });
  return Buffer.concat([Buffer.of(0, query.length), query]);
});
let opened = 0;

/** Rejects unless each answer is a whole one with a record. */
function converse(port: number, queries: number): Promise<void> {
  opened += 1;
  // From many networks, as resolvers are.
  const localAddress = `127.1.${opened % 250}.${1 + (opened % 199)}`;
  return new Promise((resolve, reject) => {
    let left = queries;
    const ask = (): void => void socket.write(frames[(opened + left) % frames.length]!);
    const socket = connect({ host: "127.0.0.1", port, localAddress, noDelay: true }, ask);
    let answer: Buffer = Buffer.alloc(0);
    socket.on("data", (chunk: Buffer) => {
      answer = answer.length === 0 ? chunk : Buffer.concat([answer, chunk]);
      if (answer.length < 2 || answer.length < 2 + answer.readUInt16BE(0)) return;
      if (answer.readUInt16BE(8) !== 1) socket.destroy(new Error("an answer has no record"));
      else if (--left > 0) ask();
      else socket.destroy();
      answer = Buffer.alloc(0);
    });
    socket.on("error", reject);
    socket.on("close", () => (left === 0 ? resolve() : reject(new Error("the server has closed"))));
  });
}

async function microsOf(pid: number, port: number, { connections, queries }: Load) {
  const before = treeCpuMs(pid);
  const client = async (): Promise<void> => {
    for (let i = 0; i < connections; i += 1) await converse(port, queries);
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  return (1000 * (treeCpuMs(pid) - before)) / (CLIENTS * connections * queries);
}

async function measure(server: PeerServer, ready: Ready): Promise<readonly number[]> {
  return inFolder(async (folder) => {
    logLine(server.name);
    const instance = await configure(server, ready, folder);
    const { running, asker } = await begin(instance, probedAddress(instance));
    try {
      bindTo(running.pid, "0");
      // Until then a server may still compile or save.
      await new Promise((resolve) => setTimeout(resolve, 2500));
      await microsOf(running.pid, instance.port, { connections: 30, queries: 10 });
      const micros: number[] = [];
      for (const load of Object.values(LOADS)) {
        micros.push(await microsOf(running.pid, instance.port, load));
      }
      return micros;
    } finally {
      asker.close();
      await running.stop();
    }
  });
}

await inFolder(async (folder) => {
  const ready = makeReady(folder, "W1", QUICK);
  const servers = allServers(compileProgram(join(folder, "program"))).filter(
    (server) => SERVERS.includes(server.name) && whyNot(server) === null,
  );
  bindTo(process.pid, "1");
  const sides = servers.map((server) => [server.name, () => measure(server, ready)] as const);
  const rounds = await interleave(Object.fromEntries(sides), ROUNDS);
  const rows = Object.keys(LOADS).map((load, i) => [
    load,
    ...Object.values(rounds).map((all) => round(median(all.map((one) => one[i]!)), 1)),
  ]);
  const table = { title: "A query over TCP", head: ["", ...Object.keys(rounds)], rows };
  console.log(tableText(table));
  storeResults("tcp", `node bench/tcp.ts ${ROUNDS}`, { table, rounds });
});
