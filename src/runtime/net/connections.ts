// SPDX-License-Identifier: Apache-2.0
/**
 * Connections to other name servers, over TCP or TLS. Each thread keeps those that it has just used for
 * its next queries (RFC 7766 §6.2.1, RFC 9103 §6.3).
 *
 * The side that closes a connection cannot use its port for a minute. With a connection for each
 * query, Linux's 28,000 ports are gone after as many zones.
 *
 * A connection carries one query at a time. Not every server interleaves transfers, and a large zone
 * would delay the queries behind it.
 *
 * Invariants
 *   same peer     A connection is reused only for the same address, source address, TLS name and
 *                 content of the CA file and of the client certificate.
 *   strict TLS    The certificate must be valid for the name (RFC 9103 §9.3.2).
 *   ports return  Only a connection that has been idle is closed in the ordinary way. All others are
 *                 reset, which frees their ports at once.
 */
import { hash } from "node:crypto";
import { connect, type Socket } from "node:net";
import { connect as connectTls, createSecureContext, type SecureContext } from "node:tls";
import { reasonOf } from "../../base/common/reason.ts";
import { resetSocket } from "../../base/common/reset.ts";
import { readRegular } from "../../base/system/file.ts";
import type { ServerAddress } from "../../steering/resource/server-address.ts";
import type { Remote } from "../../steering/resource/types.ts";
import { systemAuthorities } from "./authorities.ts";
import { PEM_SIZE_MAX } from "./tls-files.ts";

/** Short, because a server has few connections for all its clients: PowerDNS has 20. */
const IDLE_MS = 2000;
/** Idle connections to all servers together. */
const IDLE_MAX = 64;
/** So long no connection is kept to a server that has ignored a second query. */
const SINGLE_USE_MS = 60_000;

/** Everything that decides who is at each end of a connection. */
export interface Route {
  /** Equal for routes that may share a connection. */
  readonly key: string;
  readonly address: ServerAddress;
  readonly source: string | null;
  readonly tls: RouteTls | null;
}

/** The contents of the files. */
interface RouteTls {
  readonly hostname: string;
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
}

export interface Connection {
  readonly route: Route;
  /** For messages. */
  readonly stream: Socket;
  /** The same, or the socket below TLS. */
  readonly tcp: Socket;
}

interface Idle {
  readonly connection: Connection;
  /** Of the last query. */
  readonly id: number;
  /** Takes it off the list. */
  readonly remove: () => void;
}

/** The oldest first. */
const idle: Idle[] = [];
/** Keys of routes. */
const singleUse = new Set<string>();

/** A text says why a file of its TLS cannot be read. */
export function routeTo({ source, tls }: Remote, address: ServerAddress): Route | string {
  const read = tls && readTls(tls);
  if (typeof read === "string") return read;

  const digests = [read?.ca, read?.cert].map((pem) => pem && hash("sha256", pem));
  const identity = read && [read.hostname, ...digests];
  const key = JSON.stringify([address.host, address.port, source, identity]);
  return { key, address, source, tls: read };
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
 * The connection that was used last, so that spare ones expire. Its last query had another id than
 * `id`, so a late message cannot pass for the new answer.
 */
export function takeKept({ key }: Route, id: number): Connection | null {
  const found = idle.findLast(
    (one) => one.connection.route.key === key && one.id !== id && one.connection.stream.writable,
  );
  if (found === undefined) return null;
  found.remove();
  found.connection.stream.ref();
  return found.connection;
}

/** Keeps a connection whose query with this id is answered completely. It keeps no thread alive. */
export function keep(connection: Connection, id: number): void {
  const { route, stream } = connection;
  if (singleUse.has(route.key) || stream.destroyed) {
    reset(connection);
    return;
  }
  const remove = (): void => {
    clearTimeout(timer);
    stream.off("data", discard).off("close", discard);
    idle.splice(idle.indexOf(entry), 1);
  };
  const discard = (): void => {
    remove();
    reset(connection);
  };
  const timer = setTimeout(() => {
    remove();
    stream.destroy();
  }, IDLE_MS).unref();
  const entry: Idle = { connection, id, remove };
  stream.on("data", discard).on("close", discard).unref();
  if (idle.push(entry) <= IDLE_MAX) return;
  const oldest = idle[0]!;
  oldest.remove();
  reset(oldest.connection);
}

export function reset({ stream, tcp }: Connection): void {
  if (!tcp.destroyed) resetSocket(tcp, stream);
  stream.destroy();
}

/** The server answers only the first query of a connection, and leaves it open. */
export function useOnce({ key }: Route): void {
  if (singleUse.has(key)) return;
  singleUse.add(key);
  setTimeout(() => singleUse.delete(key), SINGLE_USE_MS).unref();
  for (const one of idle.filter(({ connection }) => connection.route.key === key)) {
    one.remove();
    reset(one.connection);
  }
}

/** A new connection that is ready to be written to, or why there is none. */
export function open(
  route: Route,
  connectMs: number,
  signal: AbortSignal | undefined,
): Promise<Connection | string> {
  const { address, source, tls } = route;
  return new Promise((resolve) => {
    let connection: Connection;
    try {
      const secureContext = tls === null ? null : contextOf(tls);
      const local = source === null ? {} : { localAddress: source };
      const { host, port } = address;
      const tcp = connect({ host, port, ...local, noDelay: true }).on("error", () => {});
      const secure = tls && secureContext && { servername: tls.hostname, secureContext };
      const stream = secure ? connectTls({ socket: tcp, ALPNProtocols: ["dot"], ...secure }) : tcp;
      connection = { route, stream, tcp };
    } catch (error) {
      resolve(reasonOf(error));
      return;
    }
    const { stream } = connection;
    const end = (reason: string | null): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", onAbort);
      stream.off("error", onError).on("error", () => {});
      if (reason !== null) reset(connection);
      resolve(reason ?? connection);
    };
    const onAbort = (): void => end("the request was cancelled");
    const onError = (error: Error): void => end(reasonOf(error));
    const timer = setTimeout(end, connectMs, "the connection timed out");
    signal?.addEventListener("abort", onAbort);
    stream.on("error", onError).once(tls === null ? "connect" : "secureConnect", () => end(null));
  });
}

/** By the digest of the client certificate; "" for none. */
const ofSystem = new Map<string, SecureContext>();
/** Each renewal of a client certificate leaves one behind. */
const SYSTEM_CONTEXTS_MAX = 16;

/** That of the system is made once: it costs more than a handshake. */
function contextOf({ hostname: _, ...files }: RouteTls): SecureContext {
  if (files.ca !== undefined) return createSecureContext({ minVersion: "TLSv1.3", ...files });

  const id = files.cert === undefined ? "" : hash("sha256", files.cert);
  if (!ofSystem.has(id)) {
    if (ofSystem.size >= SYSTEM_CONTEXTS_MAX) ofSystem.clear();
    const options = { minVersion: "TLSv1.3", ...systemAuthorities(), ...files } as const;
    ofSystem.set(id, createSecureContext(options));
  }
  return ofSystem.get(id)!;
}
