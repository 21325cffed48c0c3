// SPDX-License-Identifier: Apache-2.0
/**
 * The outgoing TLS connection from this server to another one of a Raft cluster. It carries Raft
 * messages and requests, asks for the other server's status every second, and reconnects whenever
 * it ends. listener.ts handles the incoming connections.
 */

import { connect, type SecureContext, type TLSSocket } from "node:tls";
import { computeBackoff } from "../../base/common/backoff.ts";
import { encodeFrame, receiveFrames, sendFrame } from "../../runtime/net/frames.ts";
import { createPending, Disconnected } from "../../runtime/net/pending.ts";
import { expectMember } from "../../runtime/net/tls-files.ts";
import type { Message } from "../../state/raft/types.ts";
import type { FollowHello } from "../follow/frames.ts";
import { NOT_LISTED, type Roster, readCertificateKey } from "../identity/roster.ts";
import { PROTOCOL } from "../protocol.ts";
import { everySecond } from "../thread/pulse.ts";
import type { ClusterServer } from "./servers.ts";

/** Optional fields of the `hello` frame. */
export interface Greeting {
  /** The new address of the caller (moves.ts). */
  readonly movedTo?: string;
  /** The caller cannot accept connections, and only asks for the status (C4 of peers.ts). */
  readonly isDeaf?: true;
}

/** The messages between servers. */
export type Frame =
  | ({ readonly kind: "hello"; readonly protocol: number; readonly name: string } & Greeting)
  | { readonly kind: "raft"; readonly message: Message }
  | { readonly kind: "ask"; readonly id: number; readonly question: unknown }
  /** A request that needs no reply. */
  | { readonly kind: "tell"; readonly question: unknown }
  | {
      readonly kind: "answer";
      readonly id: number;
      readonly value: unknown;
      readonly error: string;
    }
  /** The first frame of a follower (../publish/followers.ts). */
  | FollowHello
  /** Refuses a caller that is not a server of this cluster, or no longer is. */
  | { readonly kind: "stranger"; readonly recoveredTerm: number };

/** The id of the answer that refuses a `hello` or a `follow`. No request has it. */
export const GREETING_ID = 0;
/** The most octets in a frame. An entry, or a piece of a file, has far fewer. */
export const FRAME_MAX = 16 * 1024 * 1024;
/** A connection on which nothing arrives for this long counts as dead, even if writes succeed. */
export const SILENCE_MS = 5000;
/** The most octets queued in a socket. Beyond that messages are dropped, and Raft resends them. */
const WAITING_MAX = 4 * 1024 * 1024;
const RECONNECT_MS = { min: 100, max: 2000 } as const;
/**
 * Error codes of an untrusted certificate. Their messages are replaced, because they recommend
 * options of Node.js.
 */
const UNTRUSTED = /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)/;

export interface Link {
  readonly server: ClusterServer;
  /** Sends a request and returns the reply. Rejects if there is no connection, or it ends first. */
  ask(question: unknown): Promise<unknown>;
  /**
   * Sends a request that needs no reply. Returns false if it was dropped. Otherwise it arrives, or
   * the connection ends.
   */
  tell(question: unknown): boolean;
  /** Sends a Raft message. It is dropped without a connection, or if the socket is full. */
  send(message: Message): void;
  /**
   * Reconnects without waiting for the next attempt, because that server has just connected to this
   * one.
   */
  callNow(): void;
  close(): void;
}

export interface LinkOptions {
  /** The name of this server. */
  readonly name: string;
  /** The question that is asked every second (C3 of peers.ts). */
  readonly statusQuestion: unknown;
  readonly greeting?: () => Greeting;
  /** Throws if the certificate of this server is unusable. */
  readonly context: () => SecureContext;
  readonly roster?: Roster | undefined;
  /** Called with each new problem with a certificate or with TLS. */
  readonly onTrouble: (name: string, text: string) => void;
  /** Gets each answer to `statusQuestion`, and null when the server cannot be reached any more. */
  readonly onStatus: (name: string, status: unknown) => void;
  /**
   * Called when that server does not recognise this one as a member of its cluster. `recoveredTerm`
   * is the term of that cluster's last recovery; 0 for none.
   */
  readonly onRefused: (name: string, recoveredTerm: number) => void;
}

/**
 * Returns a check whether nothing has arrived for too long; call it every second. A socket timeout
 * would be reset with each message, which costs as much as the message itself, and writes would
 * reset it too.
 */
export function watchSilence(socket: TLSSocket): () => boolean {
  let { bytesRead } = socket;
  let since = performance.now();
  return () => {
    if (socket.bytesRead === bytesRead) return performance.now() - since > SILENCE_MS;
    ({ bytesRead } = socket);
    since = performance.now();
    return false;
  };
}

export function createLink(server: ClusterServer, options: LinkOptions): Link {
  const { name, address } = server;
  const { context, onStatus, onRefused } = options;
  const pending = createPending();
  const unreachable = `${name} cannot be reached`;
  // The latest socket, also during its handshake.
  let latestSocket: TLSSocket | null = null;
  /** The same socket once it is ready for frames. */
  let socket: TLSSocket | null = null;
  // The timer of the next attempt; null while a connection is open or being opened.
  let timer: NodeJS.Timeout | null = null;
  let failures = 0;
  let isClosed = false;
  const encodeMessage = createFramer();
  let trouble = "";

  const onDisconnected = (): void => {
    // Another link to that server may have replaced this one.
    if (!isClosed) onStatus(name, null);
    pending.rejectAll(new Disconnected(unreachable));
  };

  const ask = (question: unknown): Promise<unknown> =>
    socket?.writable
      ? pending.request((id) => sendFrame(socket!, { kind: "ask", id, question }))
      : Promise.reject(new Disconnected(unreachable));

  const pollStatus = (): void => {
    ask(options.statusQuestion).then(
      (status) => {
        failures = 0;
        onStatus(name, status);
      },
      () => {},
    );
  };

  const openConnection = (): void => {
    timer = null;
    let opened: TLSSocket;
    try {
      const { address: host, port } = address;
      const secureContext = context();
      opened = connect({
        host,
        port,
        ...expectMember(name),
        secureContext,
        minVersion: "TLSv1.3",
      });
    } catch (error) {
      reportTrouble((error as Error).message);
      scheduleReconnect();
      return;
    }

    latestSocket = opened;
    let stopPolling = (): void => {};
    opened.setNoDelay(true);
    opened.setTimeout(SILENCE_MS, () => opened.destroy());

    opened.on("secureConnect", () => {
      // With a roster, the other server must be listed with this key, and as a voter (`true`).
      if (
        options.roster?.accepts(name, readCertificateKey(opened.getPeerX509Certificate()), true) ===
        false
      ) {
        reportTrouble(NOT_LISTED);
        return void opened.destroy();
      }

      // The timeout was for the handshake. From here on `watchSilence` takes over.
      opened.setTimeout(0);
      socket = opened;
      trouble = "";
      sendFrame(opened, {
        kind: "hello",
        protocol: PROTOCOL,
        name: options.name,
        ...options.greeting?.(),
      } satisfies Frame);

      pollStatus();
      const isSilent = watchSilence(opened);
      stopPolling = everySecond(() => (isSilent() ? opened.destroy() : pollStatus()));
    });

    opened.on("error", (error) => reportTrouble(describeCertificateError(error)));
    opened.on("close", () => {
      stopPolling();
      socket = null;
      onDisconnected();
      scheduleReconnect();
    });

    receiveFrames(opened, FRAME_MAX, (value) => {
      const frame = value as Frame;
      if (frame.kind === "stranger") onRefused(name, frame.recoveredTerm);
      if (frame.kind === "answer") pending.settle(frame);
    });
  };

  const reportTrouble = (text: string): void => {
    if (text === "" || text === trouble) return;
    trouble = text;
    options.onTrouble(name, text);
  };

  const scheduleReconnect = (): void => {
    if (isClosed) return;
    failures += 1;
    timer = setTimeout(openConnection, computeBackoff(failures, RECONNECT_MS));
  };

  openConnection();
  return {
    server,
    ask,
    tell: (question) => sendIfFree(socket, encodeFrame({ kind: "tell", question } satisfies Frame)),
    send: (message) => void sendIfFree(socket, encodeMessage(message)),
    callNow(): void {
      if (timer === null || isClosed) return;
      clearTimeout(timer);
      openConnection();
    },
    close(): void {
      isClosed = true;
      if (timer !== null) clearTimeout(timer);
      latestSocket?.destroy();
    },
  };
}

function sendIfFree(socket: TLSSocket | null, frame: Buffer): boolean {
  if (!socket?.writable || socket.writableLength >= WAITING_MAX) return false;
  socket.write(frame);
  return true;
}

/**
 * Returns an encoder of Raft messages. In an idle cluster, the heartbeats that need no reply are
 * the same object, so it is encoded only once.
 */
function createFramer(): (message: Message) => Buffer {
  let last: { readonly message: Message; readonly octets: Buffer } | null = null;
  return (message) => {
    if (last?.message === message) return last.octets;
    const octets = encodeFrame({ kind: "raft", message } satisfies Frame);
    if (message.kind === "append" && message.quiet) last = { message, octets };
    return octets;
  };
}

/**
 * Describes an error of a certificate or of TLS. Returns "" for any other error, because an
 * unreachable server is not worth a message.
 */
export function describeCertificateError({ code = "", message }: NodeJS.ErrnoException): string {
  if (UNTRUSTED.test(code)) return "neither its certificate nor its authority is in the file `ca`";
  return /CERT|TLS|SSL/.test(code) ? message : "";
}
