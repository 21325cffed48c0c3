// SPDX-License-Identifier: Apache-2.0
/**
 * The connection from this server to another one of the cluster. It is opened again whenever it
 * ends.
 */
import { connect, type SecureContext, type TLSSocket } from "node:tls";
import { encodeFrame, receiveFrames, sendFrame } from "../../runtime/net/frames.ts";
import { createPending, Disconnected } from "../../runtime/net/pending.ts";
import { checkMemberIdentity } from "../../runtime/net/tls-files.ts";
import type { Message } from "../../state/raft/types.ts";
import type { FollowHello } from "../follow/frames.ts";
import { keyIn, NOT_LISTED, type Roster } from "../identity/roster.ts";
import { everySecond } from "../thread/pulse.ts";
import type { ClusterServer } from "./servers.ts";

/** Earlier versions ignore both. */
export interface Greeting {
  /** The new address of the caller (moves.ts). */
  readonly movedTo?: string;
  /** The caller takes no calls, and only asks for the status (C4 of peers.ts). */
  readonly isDeaf?: true;
}

/** The messages between servers. */
export type Frame =
  | ({ readonly kind: "hello"; readonly protocol: number; readonly name: string } & Greeting)
  | { readonly kind: "raft"; readonly message: Message }
  | { readonly kind: "ask"; readonly id: number; readonly question: unknown }
  /** A question that needs no answer. Earlier versions ignore it. */
  | { readonly kind: "tell"; readonly question: unknown }
  | {
      readonly kind: "answer";
      readonly id: number;
      readonly value: unknown;
      readonly error: string;
    }
  /** The caller belongs to no cluster, and follows this one (followers.ts). */
  | FollowHello
  /** The caller is no server of this cluster, or is one no more. Earlier versions give no term. */
  | { readonly kind: "stranger"; readonly recoveredTerm?: number };

/** Raised when servers could no longer understand each other. */
export const PROTOCOL = 1;
/** Octets: an entry, or a piece of a file, has far less. */
export const FRAME_MAX = 16 * 1024 * 1024;
/** A connection on which nothing arrives for so long has ended, whatever is sent. Milliseconds. */
export const SILENCE_MS = 5000;
/** Octets that may wait in a connection before messages are dropped; they are sent again anyway. */
const WAITING_MAX = 4 * 1024 * 1024;
const AGAIN_MS = { min: 100, max: 2000 } as const;
/** Codes for which Node.js recommends options of its own. */
const UNTRUSTED = /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)/;

export interface Link {
  readonly server: ClusterServer;
  ask(question: unknown): Promise<unknown>;
  /** False if it was dropped. Otherwise it arrives, or the connection ends. */
  tell(question: unknown): boolean;
  send(message: Message): void;
  /** Does not wait for the next try: that server has called, so it can be reached. */
  callNow(): void;
  close(): void;
}

export interface LinkOptions {
  /** Of this server. */
  readonly name: string;
  /** The question that is asked every second (C3 of peers.ts). */
  readonly statusQuestion: unknown;
  readonly greeting?: () => Greeting;
  /** Throws what is wrong with the certificate. */
  readonly context: () => SecureContext;
  readonly roster?: Roster | undefined;
  readonly onTrouble: (name: string, text: string) => void;
  /** Gets each answer to `statusQuestion`, and null when the server cannot be reached any more. */
  readonly onStatus: (name: string, status: unknown) => void;
  /** That server does not take this one for a server of its cluster. */
  readonly onRefused: (name: string, recoveredTerm: number) => void;
}

/**
 * Checks whether nothing has arrived for too long; to be asked every second. A timeout of the socket would be
 * set anew with each message, which takes as long as the message, and would count what is sent.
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
  let calling: TLSSocket | null = null;
  /** The same when it can be used. */
  let socket: TLSSocket | null = null;
  let timer: NodeJS.Timeout | null = null;
  let againMs: number = AGAIN_MS.min;
  let isClosed = false;
  const frameOf = createFramer();
  let trouble = "";

  const gone = (): void => {
    // Another link to that server may have replaced this one.
    if (!isClosed) onStatus(name, null);
    pending.rejectAll(new Disconnected(unreachable));
  };
  const ask = (question: unknown): Promise<unknown> =>
    socket?.writable
      ? pending.request((id) => sendFrame(socket!, { kind: "ask", id, question }))
      : Promise.reject(new Disconnected(unreachable));
  const poll = (): void => {
    ask(options.statusQuestion).then(
      (status) => {
        againMs = AGAIN_MS.min;
        onStatus(name, status);
      },
      () => {},
    );
  };
  const call = (): void => {
    timer = null;
    let own: TLSSocket;
    try {
      const { address: host, port } = address;
      const secureContext = context();
      own = connect({
        host,
        port,
        servername: name,
        checkServerIdentity: checkMemberIdentity,
        secureContext,
        minVersion: "TLSv1.3",
      });
    } catch (error) {
      notify((error as Error).message);
      again();
      return;
    }
    calling = own;
    let stopPolling = (): void => {};
    own.setNoDelay(true);
    own.setTimeout(SILENCE_MS, () => own.destroy());
    own.on("secureConnect", () => {
      if (options.roster?.accepts(name, keyIn(own.getPeerX509Certificate()), true) === false) {
        notify(NOT_LISTED);
        return void own.destroy();
      }
      own.setTimeout(0);
      socket = own;
      trouble = "";
      sendFrame(own, {
        kind: "hello",
        protocol: PROTOCOL,
        name: options.name,
        ...options.greeting?.(),
      } satisfies Frame);
      poll();
      const isSilent = watchSilence(own);
      stopPolling = everySecond(() => (isSilent() ? own.destroy() : poll()));
    });
    own.on("error", (error) => notify(certificateTrouble(error)));
    own.on("close", () => {
      stopPolling();
      socket = null;
      gone();
      again();
    });
    receiveFrames(own, FRAME_MAX, (value) => {
      const frame = value as Frame;
      if (frame.kind === "stranger") onRefused(name, frame.recoveredTerm ?? 0);
      if (frame.kind === "answer") pending.settle(frame);
    });
  };
  const notify = (text: string): void => {
    if (text === "" || text === trouble) return;
    trouble = text;
    options.onTrouble(name, text);
  };
  const again = (): void => {
    if (isClosed) return;
    timer = setTimeout(call, againMs);
    againMs = Math.min(againMs * 2, AGAIN_MS.max);
  };
  call();
  return {
    server,
    ask,
    tell: (question) => sendIfFree(socket, encodeFrame({ kind: "tell", question } satisfies Frame)),
    send: (message) => void sendIfFree(socket, frameOf(message)),
    callNow(): void {
      if (timer === null || isClosed) return;
      clearTimeout(timer);
      call();
    },
    close(): void {
      isClosed = true;
      if (timer !== null) clearTimeout(timer);
      calling?.destroy();
    },
  };
}

function sendIfFree(socket: TLSSocket | null, frame: Buffer): boolean {
  if (!socket?.writable || socket.writableLength >= WAITING_MAX) return false;
  socket.write(frame);
  return true;
}

/** At rest the heartbeats that want no reply are the same value, and are encoded once. */
function createFramer(): (message: Message) => Buffer {
  let last: { readonly message: Message; readonly octets: Buffer } | null = null;
  return (message) => {
    if (last?.message === message) return last.octets;
    const octets = encodeFrame({ kind: "raft", message } satisfies Frame);
    if (message.kind === "append" && message.quiet) last = { message, octets };
    return octets;
  };
}

/** That a server is not there is nothing new, and gives ""; that it has a wrong certificate is. */
export function certificateTrouble({ code = "", message }: NodeJS.ErrnoException): string {
  if (UNTRUSTED.test(code)) return "neither its certificate nor its authority is in the file `ca`";
  return /CERT|TLS|SSL/.test(code) ? message : "";
}
