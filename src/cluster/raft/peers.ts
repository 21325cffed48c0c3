// SPDX-License-Identifier: Apache-2.0
/**
 * Manages the connections between the servers of a Raft cluster, over TLS 1.3 with a certificate on
 * both sides. It keeps an outgoing link (link.ts) to each other server, and accepts incoming
 * connections ("calls") from servers and followers.
 *
 * Each server opens a connection to every other server for its own messages, and uses the
 * connections of the others only for replies. So the servers need not agree which one connects, and
 * a new connection does not depend on the old one.
 *
 * Invariants
 *   C1  The name of a server is accepted only with a certificate for it from the cluster's
 *       authority. With a roster (../identity) the key must be listed there too.
 *   C2  Only the latest connection from a server is used: once it is open, no message of an older
 *       one is accepted. Bootstrapping a cluster depends on this (run.ts).
 *   C3  A server is asked for its status every second. One that does not answer counts as
 *       unreachable, even if its connection is open.
 *   C4  A server that cannot listen only asks for statuses, from which it learns its new address.
 *       It may be a backup that was restored on a spare machine, and must not displace the original
 *       through C2.
 */
import { createServer, type SecureContext, type TLSSocket } from "node:tls";
import { createTlsContextCache } from "../../runtime/net/authorities.ts";
import { receiveFrames, sendFrame } from "../../runtime/net/frames.ts";
import { checkMemberIdentity } from "../../runtime/net/tls-files.ts";
import { refuseAddress } from "../../runtime/threads/claim.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";
import type { Message } from "../../state/raft/types.ts";
import { NO_CLUSTER_PORT } from "../../state/revision/revision.ts";
import type { FollowerFrame } from "../follow/frames.ts";
import { readCertificateKey, type WithRoster } from "../identity/roster.ts";
import { FOLLOWERS_MAX, type FollowerBoard } from "../publish/followers.ts";
import { everySecond } from "../thread/pulse.ts";
import {
  createLink,
  FRAME_MAX,
  type Frame,
  type Greeting,
  type Link,
  type LinkOptions,
  PROTOCOL,
  SILENCE_MS,
  watchSilence,
} from "./link.ts";
import { createPorts, type Listener } from "./ports.ts";
import type { ClusterServer } from "./servers.ts";
import type { RefusedCaller } from "./shut-out.ts";

/** Enough for all servers and followers, and a bound on strangers that never finish a handshake. */
const CALLERS_MAX = 256 + FOLLOWERS_MAX;

export interface Peers {
  /** Sends a message to the server of that name, if it can be reached. */
  send(name: string, message: Message): void;
  /** Rejects if it cannot be reached, or refuses. */
  ask(name: string, question: unknown): Promise<unknown>;
  /** Sends a request that needs no reply; see `Link`. */
  tell(name: string, question: unknown): boolean;
  /** Asks all that can be reached; the answers are ignored. */
  askAll(question: unknown): void;
  /** Connects to these servers from now on, and to no others. */
  follow(servers: readonly ClusterServer[]): void;
  /** The last status of each server that can be reached. */
  readonly statuses: ReadonlyMap<string, unknown>;
  /** When each other server last became reachable or unreachable. UNIX time in milliseconds. */
  readonly since: ReadonlyMap<string, number>;
  /** The problem with the certificates of servers that cannot be reached. */
  readonly troubles: ReadonlyMap<string, string>;
  /** Servers that do not recognise this one as a member. */
  readonly refusedBy: ReadonlySet<string>;
  /** Why this server cannot accept connections; "" if it can. */
  portTrouble(): string;
  close(): Promise<void>;
}

export interface PeersOptions extends Pick<LinkOptions, "name" | "statusQuestion" | "onTrouble"> {
  readonly cluster: WithRoster<RaftCluster>;
  /** Gets callers without a valid certificate. Without it they are refused. */
  readonly onEnrol?: ((socket: TLSSocket) => void) | undefined;
  /** Called when a voter of the roster connects that Raft does not know yet. */
  readonly onNewVoter?: (name: string) => void;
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

/** The options for incoming connections. */
export type ListenerOptions = Omit<PeersOptions, "cluster" | "statusQuestion" | "onTrouble"> & {
  readonly cluster: WithRoster<Pick<RaftCluster, "listen">>;
};

/** Rejects if the certificate cannot be used. */
export async function openPeers(options: PeersOptions): Promise<Peers> {
  const { cluster, name } = options;
  const findTlsContext = createTlsContextCache();
  const { ca, certificate, key } = cluster.files;

  const context = () => {
    const secureContext = findTlsContext(ca, certificate, key);
    if (typeof secureContext === "string") throw new Error(secureContext);
    return secureContext;
  };
  // Fail now if the certificate is unusable.
  context();

  const board = createStatusBoard();
  const { statuses, since, refusedBy, troubles, onStatus } = board;
  const onRefused = (peer: string, recoveredTerm: number): void => {
    board.onRefused(peer);
    options.onRecovered?.(peer, recoveredTerm);
  };

  const links = new Map<string, Link>();
  const onTrouble = (peer: string, text: string): void => {
    troubles.set(peer, text);
    options.onTrouble(peer, text);
  };
  const onCall = (caller: string): void => {
    links.get(caller)?.callNow();
    options.onCall?.(caller);
  };

  // The latest incoming connection of each server (C2).
  const callers = new Map<string, TLSSocket>();
  const listenAt = (address: RaftCluster["listen"]): Promise<Listener> => {
    const listening = { ...options, onCall, cluster: { ...cluster, listen: address } };
    return listenToPeers(context, listening, (caller) => links.has(caller), callers);
  };
  const ports = createPorts(name, cluster, listenAt, (trouble) => {
    options.onPortTrouble?.(trouble);
    // Reconnect, because the `hello` frame states whether this server can listen.
    const servers = Array.from(links.values(), (link) => link.server);
    for (const link of [...links.values()]) dropLink(link);
    follow(servers);
  });

  const greeting = (): Greeting => {
    if (ports.trouble() !== "") return { isDeaf: true };
    const movedTo = options.movedTo?.();
    return movedTo === undefined ? {} : { movedTo };
  };
  // A server that cannot listen sends nothing but its requests for statuses (C4).
  const findLink = (to: string) => (ports.trouble() === "" ? links.get(to) : undefined);

  const dropLink = (link: Link): void => {
    links.delete(link.server.name);
    link.close();
    board.forget(link.server.name);
  };

  // Keeps a link to each of these servers except this one, and closes all other connections to
  // servers.
  const follow = (servers: readonly ClusterServer[]): void => {
    const wanted = new Map(servers.map((server) => [server.name, server]));
    wanted.delete(name);

    for (const link of [...links.values()]) {
      const next = wanted.get(link.server.name);
      if (next === undefined || !isSameAddress(next, link.server)) dropLink(link);
    }

    for (const server of wanted.values()) {
      if (links.has(server.name)) continue;
      since.set(server.name, Date.now());
      links.set(
        server.name,
        createLink(server, {
          ...options,
          roster: cluster.roster,
          context,
          greeting,
          onStatus,
          onRefused,
          onTrouble,
        }),
      );
    }

    ports.dismissStrangers();
  };

  await ports.update(cluster.servers);
  follow(cluster.servers);
  return {
    statuses,
    since,
    refusedBy,
    troubles,
    portTrouble: ports.trouble,
    follow(servers) {
      follow(servers);
      void ports.update(servers);
    },
    send: (to, message) => findLink(to)?.send(message),
    ask: (to, question) =>
      findLink(to)?.ask(question) ?? Promise.reject(new Error(`${to} is unknown`)),
    tell: (to, question) => findLink(to)?.tell(question) ?? false,
    askAll(question) {
      for (const to of links.keys())
        findLink(to)
          ?.ask(question)
          .catch(() => {});
    },
    async close() {
      for (const link of links.values()) link.close();
      await ports.close();
    },
  };
}

/** The state of each other server, by name. */
function createStatusBoard() {
  const statuses = new Map<string, unknown>();
  const since = new Map<string, number>();
  const refusedBy = new Set<string>();
  const troubles = new Map<string, string>();

  const onStatus = (peer: string, status: unknown): void => {
    if (statuses.has(peer) !== (status !== null)) since.set(peer, Date.now());
    if (status === null) statuses.delete(peer);
    else {
      statuses.set(peer, status);
      for (const names of [refusedBy, troubles]) names.delete(peer);
    }
  };
  const onRefused = (peer: string): void => void refusedBy.add(peer);
  const forget = (name: string): void => {
    for (const names of [statuses, since, refusedBy, troubles]) names.delete(name);
  };

  return { statuses, since, refusedBy, troubles, onStatus, onRefused, forget };
}

function isSameAddress({ address: a }: ClusterServer, { address: b }: ClusterServer): boolean {
  return a.address === b.address && a.port === b.port;
}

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
    close: () =>
      new Promise((resolve) => {
        stopPolling();
        server.close(() => resolve());
        for (const socket of sockets.keys()) socket.destroy();
      }),
  };
}

/** Tells a caller that it is no server of this cluster, and ends the connection. */
function dismiss(socket: TLSSocket, { recoveredTerm }: ListenerOptions): void {
  sendFrame(socket, { kind: "stranger", recoveredTerm: recoveredTerm?.() ?? 0 } satisfies Frame);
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
    if (frame.protocol !== PROTOCOL || frame.name === name || !ownsName) {
      socket.destroy();
      return;
    }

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
