// SPDX-License-Identifier: Apache-2.0
/** Actions of clients over TCP, TLS, HTTPS and a load balancer, polite ones and others. */
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import packet from "dns-packet";
import { STREAM_PORTS } from "../files.ts";
import { eventually, forAll, type Objection } from "../patience.ts";
import type { Row } from "../row.ts";
import { running, type World } from "../world.ts";

type Way = keyof typeof STREAM_PORTS;

const WAYS = Object.keys(STREAM_PORTS) as Way[];
const WAIT_MS = 3000;
const RUDE_CLIENTS = 12;

const query = (type: string) => ({
  type: "query",
  questions: [{ name: type === "TXT" ? "version.calm.example" : "calm.example", type }],
});

function dial(host: string, way: Way): { socket: Socket; raw: Socket } {
  const raw = connect({ host, port: STREAM_PORTS[way] });
  const ALPNProtocols = [way === "https" ? "h2" : "dot"];
  const isPlain = way === "tcp" || way === "proxy";
  const socket = isPlain
    ? raw
    : connectTls({ socket: raw, rejectUnauthorized: false, ALPNProtocols });
  for (const one of [raw, socket]) one.on("error", () => {});
  if (way === "proxy") socket.write("PROXY TCP4 192.0.2.1 192.0.2.2 4000 53\r\n");
  return { socket, raw };
}

async function askOver(host: string, way: Way): Promise<Objection> {
  const { socket, raw } = dial(host, way);
  const signal = AbortSignal.timeout(WAIT_MS);
  try {
    let stream: NodeJS.ReadWriteStream = socket;
    if (way === "https") {
      const session = connectHttp2(`https://${host}`, { createConnection: () => socket });
      const dns = packet.encode(query("TXT")).toString("base64url");
      stream = session.on("error", () => {}).request({ ":path": `/dns-query?dns=${dns}` });
      stream.on("error", () => {});
    } else socket.write(packet.streamEncode(query("TXT")));
    const [octets] = await once(stream, "data", { signal });
    const { answers, rcode } = packet.decode(way === "https" ? octets : octets.subarray(2));
    return answers.length === 1 ? null : `${host} answers ${rcode} over ${way}`;
  } catch (error) {
    return `${host} does not answer over ${way}: ${(error as Error).message}`;
  } finally {
    raw.destroy();
  }
}

/** At once if nothing is broken, and again after the troubles. */
async function expectAnswers(world: World): Promise<void> {
  const check = () =>
    eventually("D4", "a bystander's zone is served over all transports", () =>
      forAll(running(world), ({ host }) => forAll(WAYS, (way) => askOver(host.v4, way))),
    );
  if (world.broken.size === 0) await check();
  world.repairs.push(check);
}

export const streamActions: readonly Row[] = [
  {
    name: "ask over all transports",
    async run(world) {
      await expectAnswers(world);
      return true;
    },
  },
  {
    name: "leave connections unfinished",
    async run(world, dice) {
      const server = dice.pick(running(world));
      if (server === undefined) return false;
      const frame = packet.streamEncode(query("TXT"));
      const streams = [
        Buffer.alloc(0),
        frame.subarray(0, 7),
        Buffer.alloc(500, 9),
        packet.streamEncode(query("AXFR")),
        Buffer.concat(Array(3000).fill(frame)),
      ];
      for (let i = 0; i < RUDE_CLIENTS; i++) {
        const { socket, raw } = dial(server.host.v4, dice.pick(WAYS));
        socket.pause().write(dice.pick(streams));
        if (dice.chance(0.3)) socket.end();
        // Unread answers make it a reset.
        world.endings.push(() => void raw.destroy());
      }
      await expectAnswers(world);
      return true;
    },
  },
];
