// SPDX-License-Identifier: Apache-2.0
/**
 * Holds the server's certificate and performs the TLS handshakes of DNS over TLS (RFC 7858) and
 * over HTTPS (RFC 8484).
 *
 * A certificate is replaced between two handshakes, and open connections keep the old one. A new
 * certificate that cannot be used changes nothing.
 */
import type { TLSSocket } from "node:tls";
import { COUNTER_TLS_ACCEPTED, COUNTER_TLS_FAILED } from "../../src/base/layout/gen/counters.ts";
import { TRANSPORT_TLS } from "../../src/base/layout/gen/enums.ts";
import { isHelloWhole } from "../../src/runtime/dataplane/stream/client-hello.ts";
import { loadCertificate } from "../../src/runtime/dataplane/stream/native-sessions.ts";
import { type LoadedTls, loadTls, type TlsFiles, tls } from "../../src/runtime/net/tls-files.ts";
import type { DnsContext } from "./dns.ts";
import type { Connection } from "./tracked-connection.ts";

/**
 * The ticket keys encrypt session tickets. So many of their first octets are for Node.js, and the
 * rest is for the addon.
 */
const NODE_KEYS_SIZE = 48;

export interface Tls {
  /** The fingerprint of the certificate in force. */
  readonly fingerprint: string;
  /**
   * Whether the native pump, the addon's C++ loop for connections, has loaded the certificate too.
   */
  readonly isInPump: boolean;
  /**
   * Reads the files again. Returns null on success, or the reason why the previous certificate
   * stays in force.
   */
  reload(ticketKeys: Uint8Array): string | null;
  /** Waits for a handshake. `onSecure` is called when it is done; else the stream is closed. */
  secure(
    connection: Connection,
    protocols: readonly string[],
    onSecure: (stream: TLSSocket) => void,
  ): void;
}

/**
 * `time` charges the processor time between `begin` and `end` to a client, and `time.may` checks
 * that the client has time left.
 */
export type TlsContext = Pick<DnsContext, "count" | "time" | "connections" | "pump">;

/**
 * Throws an error for the operator if the files cannot be used, since there is no earlier
 * certificate to keep.
 */
export function createTls(
  files: TlsFiles,
  httpsPath: string,
  ticketKeys: Uint8Array,
  context: TlsContext,
): Tls {
  const { time, pump } = context;
  let loaded: LoadedTls = throwIfUnusable(loadWithTickets(files, ticketKeys));
  const isInPump =
    pump !== null &&
    loadCertificate(pump.sessions, loaded, httpsPath, ticketKeys.subarray(NODE_KEYS_SIZE));

  return {
    isInPump,
    get fingerprint() {
      return loaded.fingerprint;
    },
    reload(keys) {
      const next = loadWithTickets(files, keys);
      if (typeof next === "string") return next;
      if (
        isInPump &&
        !loadCertificate(pump.sessions, next, httpsPath, keys.subarray(NODE_KEYS_SIZE))
      ) {
        return `${files.certificate} cannot be used by the addon`;
      }
      loaded = next;
      return null;
    },
    secure(connection, protocols, onSecure) {
      awaitClientHello(context, connection, () => {
        const since = time.begin();
        handshake(context, loaded, connection, protocols, onSecure);
        // TLS processes the buffered ClientHello in a tick that is already queued, so the
        // measurement ends after that.
        process.nextTick(() => time.end(connection, since));
      });
    },
  };
}

/**
 * Reads the files, and makes a TLS context with the ticket keys. A string result is the reason for
 * a failure.
 */
function loadWithTickets(files: TlsFiles, keys: Uint8Array): LoadedTls | string {
  const loaded = loadTls(files);
  if (typeof loaded === "string") return loaded;
  const ticketKeys = Buffer.from(keys.subarray(0, NODE_KEYS_SIZE));
  return { ...loaded, context: tls().createSecureContext({ ...loaded.options, ticketKeys }) };
}

/**
 * Calls `onHello` when the whole ClientHello has arrived, unless the client has used up its
 * processor time.
 */
function awaitClientHello(
  { count, time, connections }: TlsContext,
  connection: Connection,
  onHello: () => void,
) {
  const { socket } = connection;
  let buffered: Buffer = Buffer.alloc(0);
  const fail = (): void => count(COUNTER_TLS_FAILED);

  const onReadable = (): void => {
    const since = time.begin();
    const chunk: Buffer | null = socket.read();
    if (chunk === null) return;
    buffered = buffered.length === 0 ? chunk : Buffer.concat([buffered, chunk]);
    const isWhole = isHelloWhole(buffered);
    time.end(connection, since);
    if (!isWhole) return;

    socket.removeListener("readable", onReadable);
    socket.removeListener("close", fail);
    if (!time.may(connection)) {
      connections.dismiss(connection);
      return;
    }

    // Put the ClientHello back, for TLS to read.
    socket.unshift(buffered);
    onHello();
  };
  socket.on("readable", onReadable);
  socket.once("close", fail);
}

function handshake(
  { count, time }: TlsContext,
  { context: secureContext, options }: LoadedTls,
  connection: Connection,
  protocols: readonly string[],
  onSecure: (stream: TLSSocket) => void,
): void {
  const { socket } = connection;
  const stream = new (tls().TLSSocket)(socket, {
    isServer: true,
    secureContext,
    // HTTPS carries no transfers, and a browser would ask its user to choose a certificate.
    requestCert: options.ca !== undefined && connection.transport === TRANSPORT_TLS,
    /** A client without a trusted certificate may still connect. */
    rejectUnauthorized: false,
    ALPNProtocols: [...protocols],
  });

  let isDone = false;
  // Server side: the handshake is finished, and what ALPN agreed on is known.
  stream.once("secure", () => {
    const since = time.begin();
    isDone = true;
    count(COUNTER_TLS_ACCEPTED);
    // As tls.Server does when it hands a socket out; a session of HTTP/2 waits for it.
    Object.assign(stream, { secureConnecting: false });
    // A client that has closed its side still gets its answers.
    stream.allowHalfOpen = true;
    connection.stream = stream;
    onSecure(stream);
    time.end(connection, since);
  });

  stream.on("error", () => stream.destroy());
  stream.once("close", () => {
    if (!isDone) count(COUNTER_TLS_FAILED);
    socket.destroy();
  });
}

function throwIfUnusable(loaded: LoadedTls | string): LoadedTls {
  if (typeof loaded === "string") throw new Error(`the certificate cannot be used: ${loaded}`);
  return loaded;
}
