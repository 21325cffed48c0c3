// SPDX-License-Identifier: Apache-2.0
/**
 * Client networks that ask Azimuth where to go, keep the answer for its TTL, and load the machine that
 * it names. What the machines report is the sum of the clients that they have.
 */
import { createSocket, type Socket } from "node:dgram";
import { composeQuery } from "../../src/dns/protocol/compose.ts";

/** Client networks of each country, and how many requests per second one of them sends. */
const COUNTRIES = {
  DE: { prefix: "85.214", networks: 200, requests: 19 },
  GB: { prefix: "86.130", networks: 100, requests: 12 },
  PL: { prefix: "83.0", networks: 50, requests: 12 },
  US: { prefix: "8.8", networks: 100, requests: 12 },
} as const;

type Country = keyof typeof COUNTRIES;

interface Client {
  readonly country: Country;
  readonly query: Uint8Array;
  /** IPv4 address that it uses; "" before the first answer. */
  at: string;
}

export interface Clients {
  /** Requests per second by IPv4 address of the machines. */
  loads(): ReadonlyMap<string, number>;
  /** Changes how much a country asks for; false if there are no clients of it. */
  crowd(country: string, factor: number): boolean;
  close(): void;
}

/** Each asks once in `ttlMs`, evenly spread. */
export function startClients(port: number, name: string, ttlMs: number): Clients {
  const factors = new Map<string, number>();
  const clients: Client[] = Object.entries(COUNTRIES).flatMap(([country, { prefix, networks }]) =>
    Array.from({ length: networks }, (_, i) => {
      const query = composeQuery({ name, type: "A", ecs: `${prefix}.${i}.0/24` });
      return { country: country as Country, query, at: "" };
    }),
  );
  // The id of a message says whose it is.
  for (const [id, { query }] of clients.entries()) {
    new DataView(query.buffer, query.byteOffset).setUint16(0, id);
  }
  const socket: Socket = createSocket("udp4");
  socket.on("message", (answer) => {
    const client = clients[answer.readUInt16BE(0)];
    // The one record of the answer ends before the OPT record with its client subnet (RFC 7871).
    const address = addressIn(answer);
    if (client !== undefined && address !== null) client.at = address;
  });
  let next = 0;
  const timer = setInterval(() => {
    const { query } = clients[next]!;
    next = (next + 1) % clients.length;
    socket.send(query, port, "127.0.0.1");
  }, ttlMs / clients.length);
  return {
    loads() {
      const loads = new Map<string, number>();
      for (const { at, country } of clients) {
        const requests = COUNTRIES[country].requests * (factors.get(country) ?? 1);
        if (at !== "") loads.set(at, (loads.get(at) ?? 0) + requests);
      }
      return loads;
    },
    crowd(country, factor) {
      if (!(country in COUNTRIES)) return false;
      factors.set(country, factor);
      return true;
    },
    close() {
      clearInterval(timer);
      socket.close();
    },
  };
}

/** Data of the first A record: it follows type, class, TTL and the length 4. */
function addressIn(answer: Buffer): string | null {
  if (answer.readUInt16BE(6) === 0) return null;
  const at = answer.indexOf(Buffer.from([0, 1, 0, 1]), answer.indexOf(0, 12) + 5);
  return at < 0 ? null : answer.subarray(at + 10, at + 14).join(".");
}
