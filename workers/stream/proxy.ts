// SPDX-License-Identifier: Apache-2.0
/**
 * Listeners for load balancers, which send the address of the client in a header (proxy-header.ts
 * reads it).
 *
 * Invariants
 *   H1  Data from unlisted addresses is ignored: the sender of a header can claim any client
 *       address.
 *   H2  A header comes first and once. Without one, or with a malformed one, there is no answer.
 *   H3  An answer goes back to the load balancer, without a header.
 */

import type { RemoteInfo, Socket as UdpSocket } from "node:dgram";
import type { Socket } from "node:net";
import { resetSocket } from "../../src/base/common/reset.ts";
import {
  COUNTER_DROPPED_PORT,
  COUNTER_PROXY_ACCEPTED,
  COUNTER_PROXY_MALFORMED,
  COUNTER_PROXY_REFUSED,
} from "../../src/base/layout/gen/counters.ts";
import { TRANSPORT_UDP } from "../../src/base/layout/gen/enums.ts";
import { UDP_SIZE_MAX } from "../../src/base/layout/limits.ts";
import type { ListenAddress } from "../../src/base/system/address.ts";
import { writeAddress } from "../../src/base/system/address.ts";
import { createDatagramAsker } from "../../src/runtime/dataplane/slow-link.ts";
import {
  PROXY_HEADER_SIZE_MAX,
  type ProxyClient,
  readProxyHeader,
} from "../../src/runtime/dataplane/stream/proxy-header.ts";
import { contains, type Prefix } from "../../src/steering/geo/prefix.ts";
import { bindUdpSocket } from "../udp/dgram.ts";
import type { DnsContext } from "./dns.ts";
import type { Connection } from "./tracked-connection.ts";

/** The first octet ("P") of a version 1 header, which is allowed only on streams. */
const PROXY_V1_FIRST_OCTET = 0x50;

/** Whether an address is in one of the networks. */
export function isAllowed(allow: readonly Prefix[], address: string): boolean {
  const octets = new Uint8Array(16);
  const family = writeAddress(address, octets, 0);
  const addressOctets = family === 4 ? octets.subarray(0, 4) : octets;
  return allow.some((prefix) => contains(prefix, addressOctets));
}

/**
 * Accepts a connection if it comes from a listed load balancer, which counts as the client until
 * the header arrives.
 */
export function acceptBalancer(
  { connections, count }: DnsContext,
  allow: readonly Prefix[],
  socket: Socket,
  transport: number,
): Connection | null {
  const remoteAddress = socket.remoteAddress ?? "";
  if (remoteAddress === "" || !isAllowed(allow, remoteAddress)) {
    count(COUNTER_PROXY_REFUSED);
    socket.on("error", () => {});
    resetSocket(socket);
    return null;
  }

  const connection = connections.open(socket, transport);
  const { octets: client, family, port } = addressToClient(remoteAddress, socket.remotePort ?? 0);
  connections.makeRoom();
  return Object.assign(connection, { client, family, port });
}

/**
 * Reads the PROXY header, and calls `serve` with the stream paused if the client is within its
 * limits.
 */
export function consumeProxyHeader(
  context: DnsContext,
  connection: Connection,
  serve: () => void,
): void {
  const { connections, time, count } = context;
  const { socket, stream } = connection;
  let buffered: Uint8Array = new Uint8Array(0);
  const onEnd = (): void => void stream.end();

  const onData = (chunk: Uint8Array): void => {
    buffered = buffered.length === 0 ? chunk : Buffer.concat([buffered, chunk]);
    const header = readProxyHeader(buffered);
    if (header.kind === "more" && buffered.length < PROXY_HEADER_SIZE_MAX) return;

    stream.off("data", onData).off("end", onEnd);
    if (header.kind !== "header") {
      count(COUNTER_PROXY_MALFORMED);
      socket.destroy();
      return;
    }

    count(COUNTER_PROXY_ACCEPTED);
    // A header that names no client leaves the load balancer as the client.
    const { octets, family, port } = header.client ?? { ...connection, octets: connection.client };
    if (!connections.identify(connection, octets, family, port)) return;
    // The client has used up its processor time.
    if (!time.may(connection)) {
      connections.dismiss(connection);
      return;
    }

    stream.pause().unshift(buffered.subarray(header.size));
    serve();
  };
  stream.on("data", onData).on("end", onEnd).resume();
}

function addressToClient(address: string, port: number): ProxyClient {
  const octets = new Uint8Array(16);
  return { family: writeAddress(address, octets, 0), octets, port };
}

/** Binds one address for datagrams with a header. Rejects if it cannot be bound. */
export function listenProxyUdp(
  context: DnsContext,
  allow: readonly Prefix[],
  address: ListenAddress,
): Promise<UdpSocket> {
  // The 0 keeps the system's buffer sizes.
  return bindUdpSocket(address, 0, (socket, message, from) =>
    onDatagram(context, allow, socket, message, from),
  );
}

function onDatagram(
  { answerer, slow, count }: DnsContext,
  allow: readonly Prefix[],
  socket: UdpSocket,
  message: Uint8Array,
  from: RemoteInfo,
): void {
  // Port 0 cannot be answered.
  if (from.port === 0 || !isAllowed(allow, from.address)) {
    count(from.port === 0 ? COUNTER_DROPPED_PORT : COUNTER_PROXY_REFUSED);
    return;
  }

  const header = readProxyHeader(message);
  if (header.kind !== "header" || message[0] === PROXY_V1_FIRST_OCTET) {
    count(COUNTER_PROXY_MALFORMED);
    return;
  }

  count(COUNTER_PROXY_ACCEPTED);
  const {
    octets: client,
    family,
    port,
  } = header.client ?? addressToClient(from.address, from.port);
  const send = (octets: Uint8Array): void => {
    if (octets.length > 0) socket.send(octets, from.port, from.address, () => {});
  };
  // A message larger than the answerer's buffer (its "slot") is truncated, and the parser then
  // finds it incomplete.
  const size = Math.min(message.length - header.size, UDP_SIZE_MAX);
  const asker = { client, family, port, transport: TRANSPORT_UDP };

  answerer.begin();
  let answer = answerer.answer(asker, message, header.size, size);
  // A "slow" request goes to the transfer thread, which replies later. The id 0 means that it was
  // not accepted.
  if (answerer.isSlow()) {
    const requestId = slow.ask(answerer.question(), createDatagramAsker(send));
    answer = requestId === 0 ? answerer.refuse() : null;
  }
  // Copy the answer, because the slot is reused before the datagram is sent.
  if (answer !== null) send(Buffer.from(answer));
  answerer.end();
}
