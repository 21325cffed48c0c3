// SPDX-License-Identifier: Apache-2.0
/**
 * Runs an `icmp` probe: sends an echo request and waits for its reply (RFC 792, RFC 4443 §4).
 *
 * All attempts of an address family share one socket, which is open only while one of them waits. A reply
 * is recognised by its random data, so neither a late one nor that of another program counts.
 *
 * A timer polls the socket. The kernel timestamps each packet, so the round trip includes neither
 * the polling delay nor the other work of the prober.
 */
import { randomBytes } from "node:crypto";
import type { ProbeTarget } from "../../health/types.ts";
import {
  blockedResult,
  type IcmpSocket,
  type OpenIcmp,
  type ProbeRunner,
  runProbeAttempt,
  type Settle,
} from "../probe.ts";

const TYPES = { 4: { request: 8, reply: 0 }, 6: { request: 128, reply: 129 } } as const;
const HEADER_SIZE = 8;
const DATA_SIZE = 16;
/** Half of the shortest `timeoutMs`. */
const READ_INTERVAL_MS = 5;
/** Packets that are read at a time. A flood of replies must not stall the other probes. */
const READ_MAX = 2048;

type Family = ProbeTarget["family"];

interface SharedSocket {
  readonly family: Family;
  readonly socket: IcmpSocket;
  readonly timer: NodeJS.Timeout;
  /** The attempts that await a reply, by the data of their request in hex. */
  readonly waiting: Map<string, Settle>;
}

export function startPings(open: OpenIcmp): ProbeRunner["run"] {
  const socketsByFamily = new Map<Family, SharedSocket>();
  const openShared = (family: Family): SharedSocket | string | Error => {
    const socket = open(family);
    if (typeof socket === "string" || socket instanceof Error) return socket;
    const timer = setInterval(() => readReplies(shared), READ_INTERVAL_MS);
    const shared: SharedSocket = { family, socket, timer, waiting: new Map() };
    socketsByFamily.set(family, shared);
    return shared;
  };

  return async ({ address, family, probe }) => {
    // Makes room in the socket's buffer when many attempts begin at once.
    if (socketsByFamily.has(family)) readReplies(socketsByFamily.get(family)!);
    const shared = socketsByFamily.get(family) ?? openShared(family);
    if (typeof shared === "string") return blockedResult(shared);

    return runProbeAttempt(probe.timeoutMs, (settle) => {
      if (shared instanceof Error) throw shared;
      const request = buildEchoRequest(family);
      const data = request.toString("hex", HEADER_SIZE);
      shared.waiting.set(data, settle);
      settle.asked({ reused: false });
      const error = shared.socket.send(address, request);
      if (error !== null) settle.broken(error);

      return () => {
        shared.waiting.delete(data);
        if (shared.waiting.size > 0) return;
        clearInterval(shared.timer);
        shared.socket.close();
        socketsByFamily.delete(family);
      };
    });
  };
}

function readReplies({ family, socket, waiting }: SharedSocket): void {
  for (let count = 0; count < READ_MAX && waiting.size > 0; count += 1) {
    const packet = socket.receive();
    if (packet === null) return;
    const { message, ageMs } = packet;
    if (message[0] !== TYPES[family].reply) continue;
    waiting.get(Buffer.from(message).toString("hex", HEADER_SIZE))?.passed("echo reply", ageMs);
  }
}

/** Identifier and sequence number are random too. A ping socket replaces the identifier. */
function buildEchoRequest(family: Family): Buffer {
  const request = randomBytes(HEADER_SIZE + DATA_SIZE).fill(0, 0, 4);
  request[0] = TYPES[family].request;
  // The system computes the checksum of ICMPv6, which covers the addresses (RFC 3542 §3.1).
  if (family === 4) request.writeUInt16BE(checksum(request), 2);
  return request;
}

/** RFC 1071, for an even number of octets. */
function checksum(octets: Buffer): number {
  let sum = 0;
  for (let offset = 0; offset < octets.length; offset += 2) sum += octets.readUInt16BE(offset);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return sum ^ 0xffff;
}
