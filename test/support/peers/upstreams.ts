// SPDX-License-Identifier: Apache-2.0
/** An upstream resolver of a test: a UDP socket that answers as the test says. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import { composeMessage } from "../../../src/dns/protocol/compose.ts";
import { Class, Type } from "../../../src/dns/protocol/iana.ts";
import { isMessage, type Message, readMessage } from "../../../src/dns/protocol/message.ts";
import type { ServerAddress } from "../../../src/steering/resource/server-address.ts";

/** A part of the answer, or null for silence. */
export type Behaviour = (query: Message, count: number) => Partial<Message> | null;

/** A with the TTL 60 and an address whose last octet is `last`. */
export const addressAnswer = (last: number): Behaviour => {
  return ({ questions }) => {
    const rdata = Uint8Array.of(192, 0, 2, last);
    const record = { owner: questions[0]!.name, type: Type.A, class: Class.IN, ttl: 60, rdata };
    return { answers: [record] };
  };
};

export async function startUpstream(
  t: TestContext,
  behaviour: Behaviour,
): Promise<ServerAddress & { readonly queries: Message[]; behave(next: Behaviour): void }> {
  let now = behaviour;
  const queries: Message[] = [];
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  t.after(() => socket.close());
  socket.on("message", (octets, from) => {
    const query = readMessage(octets);
    if (!isMessage(query)) return;
    queries.push(query);
    const parts = now(query, queries.length);
    if (parts === null) return;
    const edns = query.edns === null ? null : { ...query.edns, options: [] };
    socket.send(composeMessage({ ...query, qr: true, ra: true, edns, ...parts }), from.port);
  });
  const { port } = socket.address() as AddressInfo;
  return {
    ...{ host: "127.0.0.1", port, queries },
    behave(next) {
      now = next;
    },
  };
}
