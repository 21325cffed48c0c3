// SPDX-License-Identifier: Apache-2.0
/**
 * Manages the connections between the servers of a Raft cluster, over TLS 1.3 with a certificate on
 * both sides. It keeps an outgoing link (link.ts) to each other server, and accepts incoming
 * connections ("calls") from servers and followers (listener.ts).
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
import type { TLSSocket } from "node:tls";
import { createTlsContextCache } from "../../runtime/net/authorities.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";
import type { Message } from "../../state/raft/types.ts";
import { createLink, type Greeting, type Link } from "./link.ts";
import { listenToPeers, type PeersOptions } from "./listener.ts";
import { createPorts, type Listener } from "./ports.ts";
import type { ClusterServer } from "./servers.ts";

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
