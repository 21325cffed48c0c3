// SPDX-License-Identifier: Apache-2.0
/** A DNS client that shares no code with the product. */
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect, isIPv6 } from "node:net";
import packet from "dns-packet";

export interface Answer {
  /** "TIMEOUT" without an answer. */
  readonly rcode: string;
  /** Addresses, texts with their strings joined, or the serial. */
  readonly values: readonly string[];
  readonly ttl: number;
}

const TRIES = 3;
const TRY_MS = 700;

/** Sends a message over UDP until an answer comes. */
export function exchange(address: string, message: object, source?: string) {
  const bytes = packet.encode({ type: "query", id: randomInt(65_536), ...message });
  const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
  return new Promise((resolve) => {
    let tries = 0;
    const send = () => {
      if (tries++ === TRIES) end(null);
      else socket.send(bytes, 53, address, () => {});
    };
    const timer = setInterval(send, TRY_MS);
    const end = (reply: object | null) => {
      clearInterval(timer);
      socket.close();
      resolve(reply);
    };
    socket.once("message", (reply) => end(packet.decode(reply)));
    socket.bind(0, source, send);
  });
}

/** `client` is the address of the client subnet. */
export async function ask(
  address: string,
  name: string,
  type: string,
  client?: string,
): Promise<Answer> {
  const options = client ? [{ code: "CLIENT_SUBNET", ip: client, sourcePrefixLength: 24 }] : [];
  const reply = await exchange(address, {
    flags: packet.RECURSION_DESIRED,
    questions: [{ name, type }],
    additionals: [{ name: ".", type: "OPT", udpPayloadSize: 1232, options }],
  });
  if (reply === null) return { rcode: "TIMEOUT", values: [], ttl: 0 };
  const values = reply.answers.map(({ data }) => {
    return type === "TXT" ? data.join("") : String(data.serial ?? data);
  });
  return { rcode: reply.rcode, values: values.sort(), ttl: reply.answers[0]?.ttl ?? 0 };
}

/** The answer in one word or a few: its values, or else why it has none. */
export function show({ rcode, values }: Answer): string {
  if (values.length > 0) return values.join(", ");
  return rcode === "NOERROR" ? "NODATA" : rcode;
}

export async function askText(address: string, name: string): Promise<string> {
  return show(await ask(address, name, "TXT"));
}

const TRANSFER_MS = 5000;

/** All records of a zone by AXFR, as sorted lines; null if the transfer fails. */
export async function transfer(address: string, name: string): Promise<string[] | null> {
  const socket = connect({ host: address, port: 53, signal: AbortSignal.timeout(TRANSFER_MS) });
  socket.write(packet.streamEncode({ type: "query", id: 1, questions: [{ name, type: "AXFR" }] }));
  const records = [];
  let rest = Buffer.alloc(0);
  try {
    for await (const chunk of socket) {
      rest = Buffer.concat([rest, chunk]);
      while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE()) {
        const { rcode, answers } = packet.streamDecode(rest);
        if (rcode !== "NOERROR") return null;
        rest = rest.subarray(2 + rest.readUInt16BE());
        records.push(...answers);
      }
      if (records.length < 2 || records.at(-1).type !== "SOA") continue;
      const textOf = ({ type, data }) => (type === "TXT" ? data.join("") : JSON.stringify(data));
      return records.map((one) => `${one.name} ${one.ttl} ${one.type} ${textOf(one)}`).sort();
    }
  } catch {
    // The caller tries again.
  }
  return null;
}
