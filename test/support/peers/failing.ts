// SPDX-License-Identifier: Apache-2.0
/** Peers that fail in each way, and some that work, for a namespace that has only loopback (netns.ts). */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { composeMessage } from "../../../src/dns/protocol/compose.ts";
import { Opcode, typeText } from "../../../src/dns/protocol/iana.ts";
import { nameToText } from "../../../src/dns/protocol/names.ts";
import { framed, parse } from "../daemon-client.ts";
import { recordOf } from "../zones/transfers.ts";

/** Each fails so on every port. Only the silent one needs `listenSilently`. */
export const FAILING = {
  unrouted4: "192.0.2.1",
  unrouted6: "2001:db8::1",
  closed: "127.0.0.2",
  silent: "127.0.0.3",
} as const;

async function listen(
  t: TestContext,
  { host, port }: { host: string; port: number },
  reply: (query: Uint8Array) => Uint8Array | null,
): Promise<Socket[]> {
  const udp = createSocket(host.includes(":") ? "udp6" : "udp4").bind(port, host);
  udp.on("message", (query, from) => {
    const octets = reply(query);
    if (octets !== null) udp.send(octets, from.port, from.address);
  });

  const sockets: Socket[] = [];
  const tcp = createServer((socket) => {
    sockets.push(socket);
    socket.on("error", () => {});
    socket.on("data", (chunk) => {
      const octets = reply(chunk.subarray(2));
      if (octets !== null) socket.write(framed(octets));
    });
  }).listen(port, host);

  t.after(() => {
    for (const socket of sockets) socket.destroy();
    tcp.close();
    udp.close();
  });
  await Promise.all([once(udp, "listening"), once(tcp, "listening")]);
  return sockets;
}

/** Takes datagrams and connections, and sends nothing. Returns the growing list of connections. */
export function listenSilently(t: TestContext, port: number): Promise<Socket[]> {
  return listen(t, { host: FAILING.silent, port }, () => null);
}

/**
 * Resolver, parent, primary and secondary in one. `records` has the answers by question, such as
 * `a.test. A`. Returns the growing set of requests, in which `NOTIFY` or `UPDATE` may replace the type.
 */
export async function serveRecords(
  t: TestContext,
  addresses: readonly { host: string; port: number }[],
  records: Readonly<Record<string, readonly string[]>>,
): Promise<ReadonlySet<string>> {
  const requests = new Set<string>();
  const reply = (octets: Uint8Array): Uint8Array => {
    const query = parse(new Uint8Array(octets));
    const { name, type } = query.questions[0]!;
    const kind = { [Opcode.NOTIFY]: "NOTIFY", [Opcode.UPDATE]: "UPDATE" }[query.opcode];
    const request = `${nameToText(name).toLowerCase()} ${kind ?? typeText(type)}`;
    requests.add(request);

    const answers = (records[request] ?? []).map(recordOf);
    const rest = { authorities: [], additionals: [], edns: null };
    return composeMessage({ ...query, qr: true, aa: true, ra: true, answers, ...rest });
  };
  for (const address of addresses) await listen(t, address, reply);
  return requests;
}
