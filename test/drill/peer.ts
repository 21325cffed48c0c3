// SPDX-License-Identifier: Apache-2.0
/** A mock name server. It is a primary and a resolver for its zones, and takes every NOTIFY. */
import { createSocket } from "node:dgram";
import { createServer, type Socket } from "node:net";
import packet from "dns-packet";
import { exchange } from "./dns.ts";

export interface PeerZone {
  readonly serial: number;
  /** Refresh, retry and expire, in seconds. */
  readonly timers: readonly [number, number, number];
  /** Of its records; 1 unless given. */
  readonly ttl?: number;
  readonly records: readonly { name: string; type: string; data: string }[];
  /** The records that differ from those of an earlier serial; without it IXFR gets the whole zone. */
  readonly changedSince?: (serial: number) => { removed: object[]; added: object[] };
}

export interface Peer {
  mode: "well" | "dead" | "silent" | "slow";
  /** How it ends a connection at its second query; null if it answers. */
  hangsUp: "close" | "reset" | "midway" | null;
  readonly zones: Map<string, PeerZone>;
  /** Zones for which a NOTIFY has come. */
  readonly notified: Set<string>;
  /** Sends a NOTIFY, and repeats it for a minute unless it is answered. */
  notify(server: string, zone: string): Promise<void>;
}

const SLOW_MS = 2500;
const NOTIFY_ROUNDS = 30;
const OPCODE_NOTIFY = 4 << 11;
const REFUSED = 5;
const NXDOMAIN = 3;

/** Starts a mock name server on UDP and TCP that can be made slow, silent or dead. */
export function startPeer(address: string): Peer {
  const peer: Peer = {
    mode: "well",
    hangsUp: null,
    zones: new Map(),
    notified: new Set(),
    async notify(server, name) {
      const flags = OPCODE_NOTIFY | packet.AUTHORITATIVE_ANSWER;
      const message = { flags, questions: [{ name, type: "SOA" }] };
      for (let round = 0; round < NOTIFY_ROUNDS; round++) {
        if ((await exchange(server, message, address)) !== null) return;
      }
    },
  };
  const serve = (request: Buffer, send: (reply: object) => void) => {
    if (peer.mode === "dead" || peer.mode === "silent") return;
    const reply = replyTo(peer, packet.decode(request));
    setTimeout(send, peer.mode === "slow" ? SLOW_MS : 0, reply);
  };
  const udp = createSocket("udp4").bind(53, address);
  udp.on("message", (request, from) => {
    serve(request, (reply) => udp.send(packet.encode(reply), from.port, from.address, () => {}));
  });
  createServer((socket) => {
    socket.on("error", () => {});
    if (peer.mode === "dead") return void socket.resetAndDestroy();
    let queries = 0;
    onMessages(socket, (request) => {
      queries += 1;
      const how = queries > 1 ? peer.hangsUp : null;
      if (peer.mode === "dead" || how === "reset") socket.resetAndDestroy();
      else if (how === "close") socket.end();
      else if (how === "midway") serve(request, (reply) => socket.end(firstHalf(reply)));
      else serve(request, (reply) => socket.write(packet.streamEncode(reply)));
    });
  }).listen(53, address);
  return peer;
}

/** A transfer without its last SOA, or a part of another answer. */
function firstHalf(reply: { answers?: object[] }): Buffer {
  const { answers = [] } = reply;
  if (answers.length < 2) return packet.streamEncode(reply).subarray(0, 10);
  return packet.streamEncode({ ...reply, answers: answers.slice(0, -1) });
}

function onMessages(socket: Socket, handle: (message: Buffer) => void): void {
  let rest = Buffer.alloc(0);
  socket.on("data", (part) => {
    rest = Buffer.concat([rest, part]);
    while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE()) {
      const end = 2 + rest.readUInt16BE();
      handle(rest.subarray(2, end));
      rest = rest.subarray(end);
    }
  });
}

function replyTo(peer: Peer, { id, opcode, questions, authorities }): object {
  const name = questions[0].name.toLowerCase();
  const { type } = questions[0];
  const flags = packet.AUTHORITATIVE_ANSWER | packet.RECURSION_AVAILABLE;
  const reply = { id, type: "response", flags, questions };
  if (opcode === "NOTIFY") {
    peer.notified.add(name);
    return { ...reply, flags: OPCODE_NOTIFY | packet.AUTHORITATIVE_ANSWER };
  }
  const apex = [...peer.zones.keys()].find((one) => `.${name}`.endsWith(`.${one}`));
  if (apex === undefined) return { ...reply, flags: REFUSED };
  const { serial, timers, records, ttl = 1, changedSince } = peer.zones.get(apex)!;
  const [refresh, retry, expire] = timers;
  const data = { mname: "ns.invalid", rname: "admin.invalid", serial, refresh, retry, expire };
  const soa = { name: apex, type: "SOA", ttl: 1, data: { ...data, minimum: 1 } };
  const all = [{ name: apex, type: "NS", data: "ns.invalid" }, ...records].map((record) => {
    return { ...record, ttl };
  });
  const have = type === "IXFR" ? authorities[0].data.serial : serial;
  if (changedSince !== undefined && have < serial) {
    const { removed, added } = changedSince(have);
    const old = { ...soa, data: { ...soa.data, serial: have } };
    return { ...reply, answers: [soa, old, ...removed, soa, ...added, soa] };
  }
  // The whole zone is a valid answer to IXFR too (RFC 1995 §4).
  if (type === "AXFR" || type === "IXFR") return { ...reply, answers: [soa, ...all, soa] };
  const answers = [soa, ...all].filter((record) => record.name === name && record.type === type);
  if (answers.length > 0) return { ...reply, answers };
  return { ...reply, flags: flags | NXDOMAIN, authorities: [soa] };
}
