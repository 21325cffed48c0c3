// SPDX-License-Identifier: Apache-2.0
/**
 * Overloads. Each server begins with the drill's network in its saved list of regular resolvers. It is
 * stopped for a moment while its socket fills, so which queries it drops does not depend on time.
 */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import packet from "dns-packet";
import { REGULARS_FILE } from "../files.ts";
import { DRILL } from "../network.ts";
import { eventually, type Objection } from "../patience.ts";
import type { Row } from "../row.ts";
import { api, type Server, signal } from "../server.ts";
import { running } from "../world.ts";

/** In the network of the mock endpoints. */
const UNKNOWN_CLIENT = "198.51.100.254";
const REGULAR_QUERIES = 20;
/** A server answers about 500 queries in turn, and keeps the 4,096 newest. */
const FLOOD = { before: 1000, after: 4500 };
/** A server's default. With less the system would drop the queries. */
const BUFFER_SIZE = 4 << 20;
const WAIT_MS = 3000;

async function openClient(address: string): Promise<Socket> {
  const socket = createSocket({ type: "udp4", recvBufferSize: BUFFER_SIZE }).bind(0, address);
  await once(socket, "listening");
  return socket;
}

/** How many of the regular queries are answered; null if the system has no room for the flood. */
async function overload(server: Server): Promise<number | null> {
  const [regular, unknown] = [await openClient(DRILL.v4), await openClient(UNKNOWN_CLIENT)];
  const send = async (from: Socket, name: string, count: number) => {
    const query = packet.encode({ type: "query", questions: [{ name, type: "SOA" }] });
    for (let i = 0; i < count; i++) {
      await new Promise((sent) => from.send(query, 53, server.host.v4, sent));
    }
  };
  let answered = 0;
  regular.on("message", () => answered++);
  try {
    if (regular.getRecvBufferSize() < 2 * BUFFER_SIZE) return null;
    signal(server, "SIGSTOP");
    await send(unknown, "absent.calm.example", FLOOD.before);
    await send(regular, "calm.example", REGULAR_QUERIES);
    await send(unknown, "absent.calm.example", FLOOD.after);
    signal(server, "SIGCONT");
    for (let ms = 0; ms < WAIT_MS && answered < REGULAR_QUERIES; ms += 50) await pause(50);
    return answered;
  } finally {
    for (const socket of [regular, unknown]) socket.close();
  }
}

async function prefersRegulars(server: Server): Promise<Objection> {
  // A trouble has taken its state folder.
  if (!existsSync(join(server.state, REGULARS_FILE.name))) return null;
  const { status, text } = await api(server, "GET", "/api/v1/status");
  if (status !== 200) return `${server.name}: ${text}`;
  // Without the addon, and in versions that have no priority.
  if (JSON.parse(text).overload?.refusal !== null) return null;
  const answered = (await overload(server)) ?? REGULAR_QUERIES;
  return answered === REGULAR_QUERIES ? null : `${server.name} has answered ${answered}`;
}

export const overloadActions: readonly Row[] = [
  {
    name: "overload a server",
    async run(world, dice) {
      const server = dice.pick(running(world));
      if (server === undefined || (await overload(server)) === null) return false;
      world.repairs.push(() =>
        eventually("D5", "regular resolvers are answered in an overload", () =>
          prefersRegulars(server),
        ),
      );
      return true;
    },
  },
];
