// SPDX-License-Identifier: Apache-2.0
/**
 * Serves TLS and plain HTTP on one port. The first byte distinguishes them: every TLS handshake
 * begins with 22, and no HTTP method does. HTTP/2 begins with its own method, or is negotiated in
 * the handshake. Clients that support both versions get HTTP/1.1.
 *
 * There is only one HTTP server, so limits and shutdown are the same for both. It gets plain
 * connections at once, and TLS connections after their handshake.
 *
 * Invariants
 *   S1  Connections that are not identified yet have a separate limit in number and time. A new one
 *       replaces the oldest.
 *   S2  A new certificate is used for new connections. Open connections keep the old one.
 *
 * RFC 8446 §5.1; RFC 9112 §3.
 */
import type { Server } from "node:http";
import type { Socket } from "node:net";
import { createServer, type TlsOptions, type Server as TlsServer } from "node:tls";
import { rawReply } from "../../runtime/http/problem.ts";

export interface SecureOptions {
  /** Certificate, key and authorities; the same record until one of them changes. */
  readonly tls: () => TlsOptions;
  /** Whether plain HTTP is served as well, or only gets a hint to use TLS. */
  readonly plain: boolean;
  /**
   * Gets the first octets of a request that was answered with this hint, and the address of its
   * sender.
   */
  readonly onPlainRefused?: (octets: Buffer, peer: string) => void;
  /** Gets connections that use HTTP/2. */
  readonly http2: (socket: Socket) => void;
  /** Limits of the connections that are not identified yet: their number, and their time. */
  readonly waitingMax: number;
  readonly waitMs: number;
}

/** First octet of a record with a handshake. */
const HANDSHAKE = 22;
/** The start of the preface of an HTTP/2 connection without TLS (RFC 9113 §3.4). */
const PREFACE = "PRI ";
/** In the order in which the server chooses. */
const ALPNProtocols = ["http/1.1", "h2"];

/** Adds TLS to `server`. The returned function closes connections that have not reached it yet. */
export function acceptTls(server: Server, options: SecureOptions): () => void {
  // The HTTP server's own listeners, and those that were added to count connections.
  const httpListeners = server.listeners("connection") as ((socket: Socket) => void)[];
  const passToHttp = (socket: Socket): void => {
    for (const listener of httpListeners) listener.call(server, socket);
  };
  server.removeAllListeners("connection");

  const waiting = new Map<string, Socket>();
  let inUse: { readonly options: TlsOptions; readonly server: TlsServer } | null = null;
  const currentTlsServer = (): TlsServer => {
    const wanted = options.tls();
    if (inUse?.options !== wanted) {
      const tlsServer = createServer({
        ...wanted,
        ALPNProtocols,
        handshakeTimeout: options.waitMs,
      });
      tlsServer.on("secureConnection", (socket) => {
        waiting.delete(connectionId(socket));
        if (socket.alpnProtocol === "h2") options.http2(socket);
        else passToHttp(socket);
      });
      // A client that refuses the certificate, or supports no allowed version.
      tlsServer.on("tlsClientError", (_, socket) => socket.destroy());
      inUse = { options: wanted, server: tlsServer };
    }
    return inUse.server;
  };

  server.on("connection", (socket: Socket) => {
    const id = connectionId(socket);
    waiting.set(id, socket);
    const timer = setTimeout(() => socket.destroy(), options.waitMs);
    socket.once("close", () => {
      clearTimeout(timer);
      waiting.delete(id);
    });
    socket.on("error", () => socket.destroy());

    socket.once("readable", () => {
      const octets = socket.read() as Buffer | null;
      // The end of a connection that never sent anything.
      if (octets === null) return void socket.destroy();

      // The TLS server has the same limit for the handshake.
      clearTimeout(timer);
      if (octets[0] === HANDSHAKE) {
        socket.unshift(octets);
        currentTlsServer().emit("connection", socket);
        return;
      }

      waiting.delete(id);
      if (options.plain) {
        socket.unshift(octets);
        const isHttp2 = octets.toString("latin1", 0, PREFACE.length) === PREFACE;
        if (isHttp2) options.http2(socket);
        else passToHttp(socket);
      } else {
        options.onPlainRefused?.(octets, socket.remoteAddress ?? "");
        socket.end(
          rawReply(400, "This address speaks HTTPS only. Use https:// instead of http://."),
        );
      }
    });

    if (waiting.size <= options.waitingMax) return;
    for (const [, oldest] of waiting) return void oldest.destroy();
  });

  return () => {
    for (const [, socket] of waiting) socket.destroy();
  };
}

/**
 * It is the same for a TCP connection and for the TLS socket on top of it, which are two objects in
 * Node.
 */
const connectionId = ({ remoteAddress, remotePort }: Socket): string =>
  `${remoteAddress} ${remotePort}`;
