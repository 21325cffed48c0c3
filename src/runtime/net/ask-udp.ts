// SPDX-License-Identifier: Apache-2.0
/** Sends one DNS query to a server over UDP, from a new socket, and waits for the reply. */
import { createSocket, type SocketOptions } from "node:dgram";
import { isIP } from "node:net";
import { clearDeadline, setDeadline } from "../../base/system/deadlines.ts";

interface Server {
  readonly host: string;
  readonly port: number;
}

/** Gets null after an error of the network. */
export type OnDatagram = (datagram: Uint8Array | null) => void;

/** Opens a connected socket with a random port. It never calls `onDatagram` before it returns. */
export type OpenSocket = (
  server: Server,
  onDatagram: OnDatagram,
) => { send(query: Uint8Array): void; close(): void };

export interface AskOptions {
  /**
   * Decides whether a datagram is the answer; others are ignored. By default the first one is
   * accepted.
   */
  readonly accepts?: (reply: Uint8Array) => boolean;
  /** The query is sent once more after that time, since datagrams get lost. */
  readonly againMs?: number;
  readonly open?: OpenSocket | undefined;
}

/** The default lookup takes a turn for `bind` and one for `connect`, even for an address. */
const keepAddress =
  (family: number): NonNullable<SocketOptions["lookup"]> =>
  (address, _, done) =>
    done(null, address, family);

/** By the family of the host. 0 is that of a name. */
const SOCKETS: Readonly<Record<number, SocketOptions>> = {
  0: { type: "udp4" },
  4: { type: "udp4", lookup: keepAddress(4) },
  6: { type: "udp6", lookup: keepAddress(6) },
};

/**
 * Resolves to the answer, or to null after `waitMs`. An error of the network, such as a closed port
 * or an address without a route, gives null at once. Never rejects.
 */
export function askUdp(
  server: Server,
  query: Uint8Array,
  waitMs: number,
  options: AskOptions = {},
): Promise<Uint8Array | null> {
  return new Promise((resolve) => sendUdpQuery(server, query, waitMs, options, resolve));
}

/** Works as `askUdp`, with a callback. */
export function sendUdpQuery(
  server: Server,
  query: Uint8Array,
  waitMs: number,
  { accepts = () => true, againMs = waitMs, open = openDgramSocket }: AskOptions,
  done: (reply: Uint8Array | null) => void,
): void {
  let isOver = false;
  const receive: OnDatagram = (reply) => {
    if (isOver || (reply !== null && !accepts(reply))) return;
    isOver = true;
    clearDeadline(deadline);
    socket.close();
    done(reply);
  };
  const fail = (): void => receive(null);
  const sendAgain = (): void => {
    deadline = setDeadline(waitMs - againMs, fail);
    socket.send(query);
  };

  const socket = open(server, receive);
  let deadline = againMs < waitMs ? setDeadline(againMs, sendAgain) : setDeadline(waitMs, fail);
  socket.send(query);
}

export const openDgramSocket: OpenSocket = ({ host, port }, onDatagram) => {
  const socket = createSocket(SOCKETS[isIP(host)]!);
  let state: "connecting" | "connected" | "closed" = "connecting";
  let waiting: Uint8Array | null = null;

  socket.on("message", onDatagram);
  socket.on("error", () => queueMicrotask(() => onDatagram(null)));
  // A callback of `connect` would also be called after a failure, when `send` throws.
  socket.on("connect", () => {
    if (state === "closed") return;
    state = "connected";
    if (waiting !== null) socket.send(waiting);
  });
  socket.connect(port, host);

  return {
    send(query) {
      if (state === "connected") socket.send(query);
      else waiting = query;
    },
    close() {
      state = "closed";
      socket.close();
    },
  };
};
