// SPDX-License-Identifier: Apache-2.0
/** Requests of each protocol on streams as octets, for clients that do what no library would. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { framed } from "../daemon-client.ts";

export const PROTOCOLS = ["tcp", "dot", "http/1.1", "h2"] as const;
export type Protocol = (typeof PROTOCOLS)[number];

type Listeners = Readonly<Record<"tcp" | "tls" | "https", readonly BoundAddress[]>>;

export interface Client {
  readonly socket: Socket;
  /** Below TLS. */
  readonly raw: Socket;
  /** Sends messages in one write. */
  ask(...messages: readonly Uint8Array[]): void;
  /** All that it has read. */
  received(): Buffer;
  readonly ended: Promise<"end" | "reset">;
}

/** RFC 9113 §4.1. */
export function http2Frame(type: number, flags: number, id: number, ...payload: number[]): Buffer {
  const frame = Buffer.from([0, 0, 0, type, flags, 0, 0, 0, 0, ...payload]);
  frame.writeUIntBE(payload.length, 0, 3);
  frame.writeUInt32BE(id, 5);
  return frame;
}

/** With windows of 1 GiB, so that only the socket holds answers back. */
const PREFACE = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  http2Frame(4, 0, 0, 0, 4, 64, 0, 0, 0),
  http2Frame(8, 0, 0, 64, 0, 0, 0),
]);

function requestOf(protocol: Protocol, message: Uint8Array, id: number): Buffer {
  if (protocol === "tcp" || protocol === "dot") return framed(message);
  const path = `/dns-query?dns=${Buffer.from(message).toString("base64url")}`;
  if (protocol === "http/1.1") return Buffer.from(`GET ${path} HTTP/1.1\r\nHost: t\r\n\r\n`);
  // RFC 7541: GET and https from the static table, then authority and a path of under 127 octets.
  return http2Frame(1, 5, id, 0x82, 0x87, 1, 1, 116, 4, path.length, ...Buffer.from(path));
}

/** It keeps its side open after the server's end. `header` is sent first, before or inside TLS. */
export async function openClient(
  server: Listeners,
  protocol: Protocol,
  { localAddress = "127.0.0.1", header = "", isInside = false } = {},
): Promise<Client> {
  const [at] = server[protocol === "tcp" ? "tcp" : protocol === "dot" ? "tls" : "https"];
  const raw = connect({ ...at!, localAddress, noDelay: true, allowHalfOpen: true }).unref();
  await once(raw, "connect");
  // A server that refuses the address may have reset the connection already.
  if (!isInside)
    await new Promise<void>((resolve, reject) => {
      raw.on("error", reject).write(header, (error) => (error ? reject(error) : resolve()));
    });
  const socket =
    protocol === "tcp"
      ? raw
      : connectTls({ socket: raw, rejectUnauthorized: false, ALPNProtocols: [protocol] });
  const ended = new Promise<"end" | "reset">((resolve) => {
    socket.on("end", () => resolve("end"));
    for (const one of [raw, socket]) one.on("error", () => resolve("reset"));
  });
  if (socket !== raw) await Promise.race([once(socket, "secureConnect"), ended]).catch(() => {});
  const chunks: Buffer[] = [];
  socket.on("data", (chunk) => chunks.push(chunk));
  if (isInside) socket.write(header);
  if (protocol === "h2") socket.write(PREFACE);
  let asked = 0;
  return {
    socket,
    raw,
    ended,
    received: () => Buffer.concat(chunks),
    ask(...messages) {
      socket.write(Buffer.concat(messages.map((one) => requestOf(protocol, one, 2 * asked++ + 1))));
    },
  };
}

export function timesIn(octets: Buffer, text: string): number {
  return octets.toString("latin1").split(text).length - 1;
}
