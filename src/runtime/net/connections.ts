// SPDX-License-Identifier: Apache-2.0
/**
 * Opens and pools connections to other name servers, over TCP or TLS. Each thread keeps those that
 * it has just used for its next queries (RFC 7766 §6.2.1, RFC 9103 §6.3).
 *
 * The side that closes a connection cannot reuse its port for a minute. With one connection per
 * query, Linux's 28,000 ports would be used up after as many zones.
 *
 * A connection carries one query at a time. Not every server interleaves transfers, and a large zone
 * would delay the queries behind it.
 *
 * Invariants
 *   same peer     A connection is reused only for the same address, source address, TLS name and
 *                 content of the CA file and of the client certificate.
 *   strict TLS    The certificate must be valid for the name (RFC 9103 §9.3.2). A server need not select
 *                 `dot` by ALPN, although §7.1 says so: older versions of NSD do not.
 *   ports return  Only a connection that has been idle is closed in the ordinary way. All others are
 *                 reset, which frees their ports at once.
 */

import { hash } from "node:crypto";
import { connect, type Socket } from "node:net";
import { connect as connectTls, createSecureContext, type SecureContext } from "node:tls";
import { createCache } from "../../base/common/cache.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { resetSocket } from "../../base/common/reset.ts";
import { readRegular } from "../../base/system/file.ts";
import { expectServerName, markTrustAnchors } from "../../base/system/tls-peer.ts";
import type { ServerAddress } from "../../steering/resource/server-address.ts";
import type { Remote } from "../../steering/resource/types.ts";
import { systemAuthorities } from "./authorities.ts";
import { PEM_SIZE_MAX } from "./tls-files.ts";

/** Short, because a server has few connections for all its clients: PowerDNS has 20. */
const IDLE_MS = 2000;
/** Idle connections to all servers together. */
const IDLE_MAX = 64;
/** For this long, no connection is kept to a server that has ignored a second query. */
const SINGLE_USE_MS = 60_000;

export interface Route {
  /** Equal for routes that may share a connection. */
  readonly key: string;
  readonly address: ServerAddress;
  /** The local address to connect from; null lets the system choose. */
  readonly source: string | null;
  readonly tls: RouteTls | null;
}

/** The TLS name, and the contents of the PEM files. */
interface RouteTls {
  readonly hostname: string;
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
}

export interface Connection {
  readonly route: Route;
  /** The socket that carries DNS messages. */
  readonly stream: Socket;
  /** The same socket, or with TLS the one below it. */
  readonly tcp: Socket;
}

interface IdleConnection {
  readonly connection: Connection;
  /** The message id of the last query. */
  readonly id: number;
  readonly remove: () => void;
}

/** The pool, oldest first. */
const idleConnections: IdleConnection[] = [];
/** Keys of the routes whose connections are not reused. */
const singleUse = new Set<string>();

/**
 * Builds the route to one address of a remote. Returns a message if one of its TLS files cannot be
 * read.
 */
export function buildConnectionRoute(
  { source, tls }: Remote,
  address: ServerAddress,
): Route | string {
  const tlsFiles = tls && readTls(tls);
  if (typeof tlsFiles === "string") return tlsFiles;

  const digests = [tlsFiles?.ca, tlsFiles?.cert].map((pem) => pem && hash("sha256", pem));
  const identity = tlsFiles && [tlsFiles.hostname, ...digests];
  const key = JSON.stringify([address.host, address.port, source, identity]);
  return { key, address, source, tls: tlsFiles };
}

function readTls({ hostname, ca, own }: NonNullable<Remote["tls"]>): RouteTls | string {
  const contents: Record<string, Buffer> = {};
  for (const [option, file] of Object.entries({ ca, cert: own?.certificate, key: own?.key })) {
    if (!file) continue;
    const pem = readRegular(file, PEM_SIZE_MAX);
    if (typeof pem === "string") return `${file}: ${pem}`;
    contents[option] = Buffer.from(pem);
  }
  return { hostname, ...contents };
}

/**
 * Takes a connection from the pool: the most recently used one, so that spare ones expire. Its last
 * query had a different id from `id`, so a late message cannot be mistaken for the new answer.
 */
export function takePooledConnection({ key }: Route, id: number): Connection | null {
  const entry = idleConnections.findLast(
    (candidate) =>
      candidate.connection.route.key === key &&
      candidate.id !== id &&
      candidate.connection.stream.writable,
  );
  if (entry === undefined) return null;

  entry.remove();
  entry.connection.stream.ref();
  return entry.connection;
}

/**
 * Puts a connection into the pool after the query with this id has been answered completely. It
 * does not keep the thread alive.
 */
export function poolConnection(connection: Connection, id: number): void {
  const { route, stream } = connection;
  if (singleUse.has(route.key) || stream.destroyed) {
    resetConnection(connection);
    return;
  }

  const remove = (): void => {
    clearTimeout(timer);
    stream.off("data", discard).off("close", discard);
    idleConnections.splice(idleConnections.indexOf(entry), 1);
  };
  const discard = (): void => {
    remove();
    resetConnection(connection);
  };
  const timer = setTimeout(() => {
    remove();
    stream.destroy();
  }, IDLE_MS).unref();

  const entry: IdleConnection = { connection, id, remove };
  stream.on("data", discard).on("close", discard).unref();

  if (idleConnections.push(entry) <= IDLE_MAX) return;
  const oldest = idleConnections[0]!;
  oldest.remove();
  resetConnection(oldest.connection);
}

export function resetConnection({ stream, tcp }: Connection): void {
  if (!tcp.destroyed) resetSocket(tcp, stream);
  stream.destroy();
}

/**
 * Stops reusing connections on this route for SINGLE_USE_MS. It is for a server that answers only
 * the first query of a connection, but leaves the connection open.
 */
export function disableConnectionReuse({ key }: Route): void {
  if (singleUse.has(key)) return;
  singleUse.add(key);
  setTimeout(() => singleUse.delete(key), SINGLE_USE_MS).unref();

  for (const entry of idleConnections.filter(({ connection }) => connection.route.key === key)) {
    entry.remove();
    resetConnection(entry.connection);
  }
}

/** Opens a connection. Resolves when it can be written to, or to an error message. */
export function openServerConnection(
  route: Route,
  connectMs: number,
  signal: AbortSignal | undefined,
): Promise<Connection | string> {
  const { address, source, tls } = route;
  return new Promise((resolve) => {
    let connection: Connection;
    try {
      const secureContext = tls === null ? null : provideSecureContext(tls);
      const local = source === null ? {} : { localAddress: source };
      const { host, port } = address;
      const tcp = connect({ host, port, ...local, noDelay: true }).on("error", () => {});
      const secure = tls && secureContext && { ...expectServerName(tls.hostname), secureContext };
      const stream = secure ? connectTls({ socket: tcp, ALPNProtocols: ["dot"], ...secure }) : tcp;
      connection = { route, stream, tcp };
    } catch (error) {
      resolve(reasonOf(error));
      return;
    }

    const { stream } = connection;
    const finish = (reason: string | null): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", onAbort);
      stream.off("error", onError).on("error", () => {});
      if (reason !== null) resetConnection(connection);
      resolve(reason ?? connection);
    };
    const onAbort = (): void => finish("the request was cancelled");
    const onError = (error: Error): void => finish(reasonOf(error));
    const timer = setTimeout(finish, connectMs, "the connection timed out");

    signal?.addEventListener("abort", onAbort);
    stream
      .on("error", onError)
      .once(tls === null ? "connect" : "secureConnect", () => finish(null));
  });
}

/**
 * Contexts that trust the system's authorities, by the digest of the client certificate ("" for
 * none). Each renewal of a client certificate leaves an unused context behind.
 */
const systemContexts = createCache<SecureContext>(16);

/**
 * Contexts with the system's authorities are cached, because creating one costs more than a
 * handshake.
 */
function provideSecureContext({ hostname: _, ...files }: RouteTls): SecureContext {
  if (files.ca !== undefined) {
    return createSecureContext({ minVersion: "TLSv1.3", ...files, ca: markTrustAnchors(files.ca) });
  }

  const id = files.cert === undefined ? "" : hash("sha256", files.cert);
  if (!systemContexts.has(id)) {
    const options = { minVersion: "TLSv1.3", ...systemAuthorities(), ...files } as const;
    systemContexts.set(id, createSecureContext(options));
  }
  return systemContexts.get(id)!;
}
