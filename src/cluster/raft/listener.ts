// SPDX-License-Identifier: Apache-2.0
/**
 * Accepts the incoming connections ("calls") of the cluster port: from other servers, from
 * followers, and from callers that want to enrol. The invariants C1 to C4 are in peers.ts.
 */

import { createServer, type SecureContext, type TLSSocket } from "node:tls";
import { createCloser } from "../../base/system/close-server.ts";
import { receiveFrames, sendFrame } from "../../runtime/net/frames.ts";
import { checkMemberIdentity } from "../../runtime/net/tls-files.ts";
import { refuseAddress } from "../../runtime/threads/claim.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";
import type { Message } from "../../state/raft/types.ts";
import { NO_CLUSTER_PORT } from "../../state/revision/revision.ts";
import type { FollowerFrame } from "../follow/frames.ts";
import { readCertificateKey, type WithRoster } from "../identity/roster.ts";
import { type OtherVersions, PROTOCOL } from "../protocol.ts";
import { FOLLOWERS_MAX, type FollowerBoard } from "../publish/followers.ts";
import { everySecond } from "../thread/pulse.ts";
import {
  FRAME_MAX,
  type Frame,
  GREETING_ID,
  type LinkOptions,
  SILENCE_MS,
  watchSilence,
} from "./link.ts";
import type { Listener } from "./ports.ts";
import type { RefusedCaller } from "./shut-out.ts";

/** Enough for all servers and followers, and a bound on strangers that never finish a handshake. */
const CALLERS_MAX = 256 + FOLLOWERS_MAX;

export interface PeersOptions extends Pick<LinkOptions, "name" | "statusQuestion" | "onTrouble"> {
  readonly cluster: WithRoster<RaftCluster>;
  /** Gets callers without a valid certificate. Without it they are refused. */
  readonly onEnrol?: ((socket: TLSSocket) => void) | undefined;
  /** Called when a voter of the roster connects that Raft does not know yet. */
  readonly onNewVoter?: (name: string) => void;
  readonly otherVersions?: OtherVersions | undefined;
  /** A caller with a valid certificate was refused. */
  readonly onRefusedCaller?: (caller: RefusedCaller) => void;
  /**
   * `movedTo` returns the new address of this server, and `onMoved` gets that of a caller
   * (moves.ts).
   */
  readonly movedTo?: () => string | undefined;
  readonly onMoved?: (name: string, address: string) => void;
  /** Gets each new result of `portTrouble`. */
  readonly onPortTrouble?: (trouble: string) => void;
  readonly onMessage: (message: Message) => void;
  /** A server of the cluster has opened a connection. */
  readonly onCall?: (name: string) => void;
  /**
   * Called when the latest connection from a server has ended, most likely together with its
   * process.
   */
  readonly onLeft: (name: string) => void;
  /** Answers a request of another server. The message of a thrown error is sent as the reply. */
  readonly onQuestion: (name: string, question: unknown) => Promise<unknown>;
  readonly onFollower: FollowerBoard["add"];
  /**
   * The term of the last recovery, which is sent to refused servers (succession.ts); 0 if there was
   * none.
   */
  readonly recoveredTerm?: () => number;
  /** Called when a server has refused this one, with the term of its last recovery. */
  readonly onRecovered?: (name: string, recoveredTerm: number) => void;
}

export type ListenerOptions = Omit<PeersOptions, "cluster" | "statusQuestion" | "onTrouble"> & {
  readonly cluster: WithRoster<Pick<RaftCluster, "listen">>;
};

/**
 * Listens for connections of other servers, of followers, and of callers that want to enrol.
 * `isKnown` returns whether a name is that of a server of the cluster.
 */
export async function listenToPeers(
  context: () => SecureContext,
  options: ListenerOptions,
  isKnown: (name: string) => boolean,
  callers = new Map<string, TLSSocket>(),
): Promise<Listener> {
  /** All connections, each with a check whether it should be closed. */
  const sockets = new Map<TLSSocket, () => boolean>();
  const server = createServer({
    minVersion: "TLSv1.3",
    handshakeTimeout: SILENCE_MS,
    requestCert: true,
    rejectUnauthorized: options.onEnrol === undefined,
    // The certificate is provided only here. So a renewed one is used for the next connection, and
    // a client that names no server gets none.
    SNICallback: (_, done) => done(null, context()),
  });
  server.maxConnections = CALLERS_MAX;
  server.on("tlsClientError", () => {});
  const closeServer = createCloser(server);

  server.on("secureConnection", (socket) => {
    socket.on("error", () => {});
    socket.on("close", () => sockets.delete(socket));
    if (socket.authorized) {
      const isSilent = watchSilence(socket);
      const isRemoved = receiveCalls(socket, options, callers, isKnown);
      sockets.set(socket, () => isSilent() || isRemoved());
    } else {
      // A caller without a valid certificate may only enrol. `onEnrol` limits its time.
      sockets.set(socket, () => false);
      options.onEnrol!(socket);
    }
  });

  const { address: host, port, family } = options.cluster.listen;
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen({ host, port, ipv6Only: family === 6 && host !== "::" }, () => resolve());
  })
    .catch((error) => refuseAddress({ host, port, family }, "TCP, node.cluster", error))
    .catch((error: Error) => {
      const message = `${error.message}. \`azimuth move ADDRESS\` gives this server another one`;
      throw Object.assign(new Error(message), { code: NO_CLUSTER_PORT });
    });

  const stopPolling = everySecond(() => {
    for (const [socket, isOver] of sockets) if (isOver()) socket.destroy();
  });
  return {
    dismissStrangers() {
      for (const [caller, socket] of callers) if (!isKnown(caller)) dismiss(socket, options);
    },
    close() {
      stopPolling();
      return closeServer();
    },
  };
}

function dismiss(socket: TLSSocket, { recoveredTerm }: ListenerOptions): void {
  sendFrame(socket, { kind: "stranger", recoveredTerm: recoveredTerm?.() ?? 0 } satisfies Frame);
  socket.end();
}

function refuseProtocol(socket: TLSSocket): void {
  const error = "it runs another version of Azimuth: upgrade the remaining servers";
  sendFrame(socket, { kind: "answer", id: GREETING_ID, value: null, error } satisfies Frame);
  socket.end();
}

/**
 * Handles the frames of one incoming connection. `callers` has the latest connection of each
 * server. Returns a check whether the caller has been removed from the roster.
 */
function receiveCalls(
  socket: TLSSocket,
  options: ListenerOptions,
  callers: Map<string, TLSSocket>,
  isKnown: (name: string) => boolean,
): () => boolean {
  const { roster } = options.cluster;
  // Whether the roster accepts the caller. True before its first frame, and without a roster.
  let isListed = (): boolean => true;
  const { name, onMessage, onCall, onLeft, onQuestion, onFollower } = options;
  // The name of the calling server, once its `hello` is accepted.
  let caller = "";
  // Set once a follower is accepted. It then gets all further frames.
  let onFollowerFrame: ReturnType<FollowerBoard["add"]> = null;

  socket.setNoDelay(true);
  socket.on("close", () => {
    if (callers.get(caller) !== socket) return;
    callers.delete(caller);
    onLeft(caller);
  });

  // Handles the first frame: `follow` from a follower, or `hello` from a server. Either must have a
  // certificate for its name.
  const greet = (frame: Extract<Frame, { kind: "hello" | "follow" }>): void => {
    const ownsName = checkMemberIdentity(frame.name, socket.getPeerCertificate()) === undefined;
    const key = readCertificateKey(socket.getPeerX509Certificate());
    isListed = () => roster?.accepts(frame.name, key, frame.kind === "hello") ?? true;
    const refused = { name: frame.name, key, isVoter: frame.kind === "hello" };
    if (frame.name === name || !ownsName) return void socket.destroy();

    if (isListed()) options.otherVersions?.greeted(frame);
    if (frame.protocol !== PROTOCOL) return void refuseProtocol(socket);

    if (frame.kind === "follow") {
      if (!isListed()) options.onRefusedCaller?.(refused);
      onFollowerFrame = isListed() ? onFollower(socket, frame) : null;
      if (onFollowerFrame === null) socket.destroy();
      return;
    }

    if (!isKnown(frame.name) || !isListed()) {
      // Listed but unknown to Raft: a voter that has just joined.
      if (isListed() && !frame.isDeaf) options.onNewVoter?.(frame.name);
      options.onRefusedCaller?.(refused);
      dismiss(socket, options);
      return;
    }

    caller = frame.name;
    // A caller that cannot listen gets answers, but does not replace another connection (C4).
    if (frame.isDeaf) return;

    // This connection replaces any older one from the same server (C2).
    callers.get(caller)?.destroy();
    callers.set(caller, socket);
    if (typeof frame.movedTo === "string") options.onMoved?.(caller, frame.movedTo);
    onCall?.(caller);
  };

  receiveFrames(socket, FRAME_MAX, (value) => {
    const frame = value as Frame;
    // The caller has been refused, so its remaining frames are ignored.
    if (!socket.writable) return;
    if (typeof value !== "object" || value === null) {
      socket.destroy();
      return;
    }

    if (onFollowerFrame !== null) onFollowerFrame(value as FollowerFrame);
    else if (frame.kind === "hello" || frame.kind === "follow") greet(frame);
    else if (caller === "") socket.destroy();
    else if (frame.kind === "raft") onMessage(frame.message);
    else if (frame.kind === "tell") onQuestion(caller, frame.question).catch(() => {});
    else if (frame.kind === "ask")
      void sendAnswer(socket, frame, onQuestion(caller, frame.question));
  });
  return () => !isListed();
}

async function sendAnswer(
  socket: TLSSocket,
  { id }: Extract<Frame, { kind: "ask" }>,
  work: Promise<unknown>,
): Promise<void> {
  let reply: Frame;
  try {
    reply = { kind: "answer", id, value: await work, error: "" };
  } catch (error) {
    reply = { kind: "answer", id, value: null, error: (error as Error).message };
  }
  if (socket.writable) sendFrame(socket, reply);
}
