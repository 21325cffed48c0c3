// SPDX-License-Identifier: Apache-2.0
/**
 * Sets up a new connection that Node.js serves: reads the PROXY header of a load balancer, checks
 * the client's limits, performs the TLS handshake, and passes the stream on to plain DNS, HTTP/1.1
 * or HTTP/2. A listener's "role" names its transport, and whether it expects a PROXY header. The
 * "native pump" is the addon's C++ loop, which serves connections without Node.js where it can.
 */
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import { resetSocket } from "../../src/base/common/reset.ts";
import { COUNTER_HTTPS_ACCEPTED, COUNTER_TCP_LIMITED } from "../../src/base/layout/gen/counters.ts";
import { TRANSPORT_HTTPS, TRANSPORT_TCP, TRANSPORT_TLS } from "../../src/base/layout/gen/enums.ts";
import { writeAddress } from "../../src/base/system/address.ts";
import { STREAM_ROLES, type StreamRole } from "../../src/runtime/dataplane/stream/native-pump.ts";
import type { StreamSettings, TlsReport } from "../../src/runtime/dataplane/threads.ts";
import { type DnsContext, serveFrames } from "./dns.ts";
import { createHttp1 } from "./http1.ts";
import { serveHttp2 } from "./http2.ts";
import { acceptBalancer, consumeProxyHeader } from "./proxy.ts";
import { createTls, type Tls } from "./tls.ts";
import type { Connection } from "./tracked-connection.ts";

/** ALPN, in the order of preference (RFC 7858 §3.2, RFC 9103 §8.1). */
const DOT_PROTOCOLS = ["dot"];
const HTTPS_PROTOCOLS = ["h2", "http/1.1"];
/** The first octet of a handshake (RFC 8446 §5.1). No PROXY header begins with it. */
const TLS_HANDSHAKE = 22;

export interface Acceptors {
  accept(role: StreamRole, socket: Socket): void;
  /** Continues with a load balancer's connection whose PROXY header has not been read. */
  serveProxied(connection: Connection): void;
  serveHttp1(connection: Connection, stream: Duplex): void;
  /** Sets up TLS when the settings first have it. */
  prepare(settings: StreamSettings): void;
  /**
   * Whether the native pump, if there is one, can serve a role. For TLS it needs the libraries of
   * Node.js.
   */
  isForPump(role: StreamRole): boolean;
  /**
   * Reads the certificate again, and takes new keys for session tickets. Returns null if there is
   * no TLS, or if the same certificate was read without a problem.
   */
  reloadTls(ticketKeys: Uint8Array): TlsReport | null;
}

/** STREAM_ROLES lists the three transports, and then the same three with a PROXY header. */
export function transportOf(role: StreamRole): number {
  return [TRANSPORT_TCP, TRANSPORT_TLS, TRANSPORT_HTTPS][STREAM_ROLES.indexOf(role) % 3]!;
}

export function createAcceptors(
  context: DnsContext,
  settings: StreamSettings,
  firstTicketKeys: Uint8Array,
): Acceptors {
  const { httpsPath, proxyAllow } = settings;
  let ticketKeys = firstTicketKeys;
  let tls: Tls | null = null;
  let http1: Acceptors["serveHttp1"] | null = null;

  const prepare = ({ tls: files }: StreamSettings): void => {
    if (files !== null) tls ??= createTls(files, httpsPath, ticketKeys, context);
  };

  const serveHttp1: Acceptors["serveHttp1"] = (connection, stream) => {
    http1 ??= createHttp1(context, httpsPath);
    http1(connection, stream);
  };

  // Performs the TLS handshake, and then calls `onSecure`.
  const secure = (connection: Connection, onSecure: typeof serveSecure): void => {
    const protocols = connection.transport === TRANSPORT_TLS ? DOT_PROTOCOLS : HTTPS_PROTOCOLS;
    tls?.secure(connection, protocols, (stream) => onSecure(connection, stream));
  };

  // Serves a connection after its handshake, by its transport and the protocol that ALPN chose.
  const serveSecure = (connection: Connection, stream: TLSSocket): void => {
    if (connection.transport === TRANSPORT_HTTPS) context.count(COUNTER_HTTPS_ACCEPTED);
    if (connection.transport === TRANSPORT_TLS) serveFrames(context, connection, stream);
    else if (stream.alpnProtocol === "h2") serveHttp2(context, httpsPath, connection, stream);
    else serveHttp1(connection, stream);
  };

  const serve = (connection: Connection): void => {
    if (connection.transport === TRANSPORT_TCP) serveFrames(context, connection, connection.socket);
    else secure(connection, serveSecure);
  };

  // The PROXY header may come before the TLS handshake (HAProxy) or after it, inside TLS (dnsdist).
  // The first octet shows which.
  const serveProxied = (connection: Connection): void =>
    peekFirstOctet(connection.socket, (firstOctet) => {
      if (connection.transport === TRANSPORT_TCP || firstOctet !== TLS_HANDSHAKE) {
        return consumeProxyHeader(context, connection, () => serve(connection));
      }
      secure(connection, (_, stream) =>
        consumeProxyHeader(context, connection, () => serveSecure(connection, stream)),
      );
    });

  prepare(settings);
  return {
    accept(role, socket) {
      if (!role.startsWith("proxy")) return admitDirect(context, socket, transportOf(role), serve);
      const connection = acceptBalancer(context, proxyAllow, socket, transportOf(role));
      if (connection !== null) serveProxied(connection);
    },
    serveProxied,
    serveHttp1,
    prepare,
    isForPump(role) {
      const transport = transportOf(role);
      if (transport === TRANSPORT_TCP) return true;
      if (tls?.isInPump !== true) return false;
      return transport === TRANSPORT_TLS || context.pump!.sessions.hasHttp2();
    },
    reloadTls(keys) {
      ticketKeys = keys;
      if (tls === null) return null;

      const oldFingerprint = tls.fingerprint;
      const refusal = tls.reload(keys);
      if (refusal === null && tls.fingerprint === oldFingerprint) return null;
      return { kind: "tls", fingerprint: tls.fingerprint, refusal };
    },
  };
}

/** Calls `onOctet` with the first octet, which stays in the socket. */
function peekFirstOctet(socket: Socket, onOctet: (first: number) => void): void {
  socket.once("data", (chunk: Buffer) => {
    socket.pause().unshift(chunk);
    onOctet(chunk[0]!);
  });
}

/** Admits a new connection, unless its client has used up its processor time or its connections. */
function admitDirect(
  { time, count, connections }: DnsContext,
  socket: Socket,
  transport: number,
  serve: (connection: Connection) => void,
): void {
  // The time from `begin` to `end` is charged to the client. `may` checks that it has time left.
  const since = time.begin();
  const client = new Uint8Array(16);
  const family = writeAddress(socket.remoteAddress ?? "", client, 0);
  if (!time.may({ client, family })) {
    count(COUNTER_TCP_LIMITED);
    socket.on("error", () => {});
    resetSocket(socket);
    return;
  }

  const connection = connections.open(socket, transport);
  const port = socket.remotePort ?? 0;
  if (connections.identify(connection, client, family, port)) serve(connection);
  time.end(connection, since);
}
