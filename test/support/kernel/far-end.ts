// SPDX-License-Identifier: Apache-2.0
/**
 * The other end of a pair of virtual interfaces, as a process: an interface sends back only where the
 * far one has a program, too. Ours has no doors there, so it passes everything.
 *
 * Reads orders, one JSON of {host, port, query, forMs} a line. Writes the answer in hexadecimal, or an
 * empty line after five tries; with `forMs` a JSON of a FloodReport after so long a load.
 *
 *   node test/support/kernel/far-end.ts <interface>
 */
import { createSocket, type RemoteInfo } from "node:dgram";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { loadNative } from "../../../src/runtime/dataplane/native.ts";
import { loadXdp } from "../../../src/runtime/dataplane/xdp/program.ts";
import { seenMemory } from "./xdp.ts";

/** What came back of a load. */
export interface FloodReport {
  readonly answered: number;
  /** Different answers in hexadecimal, without their ids. */
  readonly answers: readonly string[];
}

const TRY_MS = 1000;
/** Queries that are under way at once, and after how long one is taken for lost. */
const FLOOD = { outstanding: 64, patienceMs: 50 } as const;

const { addon } = loadNative();
const seen = seenMemory(addon!);
if (typeof seen === "string") throw new Error(seen);
const program = loadXdp(addon!, seen.maps, seen.memory.shared, 1232);
if (typeof program === "string") throw new Error(program);
const index = Number(readFileSync(`/sys/class/net/${process.argv[2]}/ifindex`, "utf8"));
const link = program.attach(index, "native");
if (typeof link === "string") throw new Error(link);

async function ask(host: string, port: number, message: Uint8Array): Promise<string> {
  const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
  try {
    for (let i = 0; i < 5; i += 1) {
      const { promise, resolve } = Promise.withResolvers<Buffer | null>();
      socket.once("message", (answer: Buffer, from: RemoteInfo) =>
        resolve(from.port === port ? answer : null),
      );
      socket.send(message, port, host);
      const timer = setTimeout(() => resolve(null), TRY_MS);
      const answer = await promise;
      clearTimeout(timer);
      if (answer !== null) return answer.toString("hex");
    }
    return "";
  } finally {
    socket.close();
  }
}

/** Asks the same again and again: each answer brings the next query on its way. */
async function flood(
  host: string,
  port: number,
  message: Uint8Array,
  forMs: number,
): Promise<FloodReport> {
  const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
  const answers = new Set<string>();
  let answered = 0;
  const send = (): void => socket.send(message, port, host);
  socket.on("message", (answer) => {
    answered += 1;
    answers.add(answer.toString("hex", 2));
    send();
  });
  const end = Date.now() + forMs;
  while (Date.now() < end) {
    const before = answered;
    if (before === 0) for (let i = 0; i < FLOOD.outstanding; i += 1) send();
    await pause(FLOOD.patienceMs);
    // All were lost.
    if (answered === before && before !== 0) send();
  }
  socket.removeAllListeners("message");
  socket.close();
  return { answered, answers: [...answers] };
}

console.log("ready");
for await (const line of createInterface(process.stdin)) {
  // What options carry was octets before it was JSON.
  const { host, port, query, forMs } = JSON.parse(line, (key, value) =>
    key === "data" ? Uint8Array.from(Object.values(value)) : value,
  );
  const message = composeQuery(query);
  console.log(
    forMs === undefined
      ? await ask(host, port, message)
      : JSON.stringify(await flood(host, port, message, forMs)),
  );
}
process.exit(0);
