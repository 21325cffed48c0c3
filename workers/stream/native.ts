// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the native pump (the addon's C++ loop for TCP, TLS and HTTPS) to the stream thread. When
 * the pump hands a connection over, for example for a zone transfer,
 * this file continues it in JavaScript. The "kernel" is the code that answers a query.
 */
import { Socket } from "node:net";
import {
  COUNTER_HTTPS_ACCEPTED,
  COUNTER_TLS_ACCEPTED,
  COUNTER_TLS_FAILED,
} from "../../src/base/layout/gen/counters.ts";
import { TRANSPORT_HTTPS } from "../../src/base/layout/gen/enums.ts";
import { Opcode } from "../../src/dns/protocol/iana.ts";
import { loadNative } from "../../src/runtime/dataplane/native.ts";
import {
  hasRoomAsSecondary,
  type SecondaryLimit,
} from "../../src/runtime/dataplane/stream/admission.ts";
import {
  openStreamPump,
  STREAM_ROLES,
  type StreamPump,
} from "../../src/runtime/dataplane/stream/native-pump.ts";
import { countTurn, type Reader } from "../boot.ts";
import { type Acceptors, transportOf } from "./accept.ts";
import type { StreamAnswerer } from "./answer.ts";
import { type DnsContext, type StreamHandover, serveFrames } from "./dns.ts";
import { resumeHttp2 } from "./http2.ts";
import { SessionStream } from "./session.ts";
import type { Connection } from "./tracked-connection.ts";

const NOTHING = new Uint8Array(0);

export interface PumpParts {
  readonly answerer: StreamAnswerer;
  /** Renews the settings of the kernel. */
  readonly follow: () => void;
  /** The connection limit of clients that may transfer zones. */
  readonly secondaries: SecondaryLimit;
  /** These two are created after the pump, and so are reached through functions. */
  readonly context: () => DnsContext;
  readonly acceptors: () => Acceptors;
}

/** Opens the pump. Returns null unless the server uses the native kernel and the native pump. */
export function openPump(reader: Reader, parts: PumpParts): StreamPump | null {
  const { data, memory, answerer, kernel } = reader;
  const addon = data.dataPlane.pump === "native" ? loadNative().addon : null;
  if (addon === null || kernel === null) return null;

  const { slab } = parts.answerer;
  // Answers the query that the pump has put into the slab, its one packet slot, from the table at
  // `root`.
  const answerSampled = (root: number): void => {
    answerer.root = root;
    answerer.answer(slab, 0);
  };

  const memories = { ...memory, kernel, slab: slab.u8, admitted: data.admitted };
  const settings = { ...data.tcp, reader: data.reader, balancers: data.streams.proxyAllow };
  const pump: StreamPump | null = openStreamPump(addon, memories, settings, {
    turn() {
      pump!.run(parts.context().connections.size);
      countTurn(reader);
    },
    follow: parts.follow,
    /**
     * An answerer that samples queries has no `native`. The pump must then call it through
     * JavaScript, and not the kernel directly.
     */
    ...(answerer.native === null && { answer: answerSampled }),
    isSecondary: (client, family, inUse) =>
      hasRoomAsSecondary(parts.secondaries, client, family, inUse),
    makeRoom: () => parts.context().connections.makeRoom(),
    passSlow: (connection) => passUpdate(parts.context(), connection),
    socketOf: (fd) => new Socket({ fd, allowHalfOpen: false, readable: true, writable: true }),
    handOver(
      socket,
      index,
      session,
      client,
      family,
      port,
      ageMs,
      idleMs,
      unsent,
      unread,
      isSlow,
      awaited,
    ) {
      const context = parts.context();
      const role = STREAM_ROLES[index]!;
      const asker = { client, family, port, transport: transportOf(role) };
      // The client behind a load balancer is not known yet, and so is not counted towards its
      // limit.
      const history = { ageMs, idleMs, counted: !role.startsWith("proxy") };
      const connection = context.connections.adopt(socket, asker, history);

      const handover = { unsent, unread, isSlow, awaited };
      // Plain TCP goes on as it is. Direct TLS and HTTPS go on in the pump's TLS session. A
      // connection from a load balancer starts again at its PROXY header.
      if (role === "tcp") serveFrames(context, connection, socket, handover);
      else if (history.counted)
        serveSession(parts, data.streams.httpsPath, connection, session, handover);
      else {
        socket.unshift(unread);
        parts.acceptors().serveProxied(connection);
      }
    },
  });
  return pump;
}

/** Passes the answerer's request on if it is an UPDATE, and returns its id; otherwise 0. */
function passUpdate({ answerer, slow, pump }: DnsContext, connection: number): number {
  const question = answerer.question();
  // The opcode is in octet 2 of the header.
  if (((question.octets[2]! >> 3) & 15) !== Opcode.UPDATE) return 0;

  const id: number = slow.ask(question, {
    reply: (octets) => pump!.reply(connection, id, octets),
    lost: () => pump!.giveUp(connection, id),
  });
  return id;
}

/**
 * Continues a TLS connection from the pump. Its handshake may still be under way, if the socket had
 * no room for the certificate.
 */
function serveSession(
  parts: PumpParts,
  httpsPath: string,
  connection: Connection,
  session: number,
  { unsent, unread, isSlow }: Required<StreamHandover>,
): void {
  const context = parts.context();
  const { pump, limits, time, count } = context;
  const { socket } = connection;
  socket.allowHalfOpen = true;
  const stream = new SessionStream(pump!.sessions, session, socket, limits.queuedOctetsMax);
  connection.stream = stream;

  let isSecure = stream.protocol !== "handshake";
  // Does something only for HTTP/2, whose requests come from the addon and not as plain text.
  let takeRequests = (): void => {};
  const serve = (isFirstSlow: boolean): void => {
    if (stream.protocol === "h2") {
      takeRequests = resumeHttp2(context, httpsPath, connection, stream, isFirstSlow);
    } else if (stream.protocol === "http/1.1") parts.acceptors().serveHttp1(connection, stream);
    // The empty write completes when the client has read what the pump left unsent.
    else serveFrames(context, connection, stream, { unsent: NOTHING, isSlow: isFirstSlow });
  };
  const proceed = (plain: Uint8Array): void => {
    takeRequests();
    stream.proceed(plain);
  };

  socket.on("data", (wire: Buffer) => {
    if (!stream.writable) return;
    const since = time.begin();
    const plain = stream.open(wire);
    time.end(connection, since);
    if (!isSecure && stream.protocol !== "handshake") {
      isSecure = true;
      count(COUNTER_TLS_ACCEPTED);
      if (connection.transport === TRANSPORT_HTTPS) count(COUNTER_HTTPS_ACCEPTED);
      serve(false);
    }
    proceed(plain);
  });

  // If the input ends during the handshake, end our side too. The handshake then counts as failed.
  stream.once("end", () => isSecure || stream.end());
  stream.once("close", () => isSecure || count(COUNTER_TLS_FAILED));
  stream.send(unsent);
  if (isSecure) serve(isSlow);
  proceed(unread);
}
