// SPDX-License-Identifier: Apache-2.0
/** Sends one DNS query to a server over UDP, from a new socket, and waits for the reply. */
import { createSocket, type SocketOptions } from "node:dgram";
import { isIP } from "node:net";
import { clearDeadline, setDeadline } from "../../base/system/deadlines.ts";

interface Server {
  readonly host: string;
  readonly port: number;
}

export interface AskOptions {
  /**
   * Decides whether a datagram is the answer; others are ignored. By default the first one is
   * accepted.
   */
  readonly accepts?: (reply: Uint8Array) => boolean;
  /** The query is sent once more after that time, since datagrams get lost. */
  readonly againMs?: number;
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
  { host, port }: Server,
  query: Uint8Array,
  waitMs: number,
  { accepts = () => true, againMs = waitMs }: AskOptions,
  done: (reply: Uint8Array | null) => void,
): void {
  const socket = createSocket(SOCKETS[isIP(host)]!);
  let isOver = false;
  const finish = (reply: Uint8Array | null): void => {
    if (isOver) return;
    isOver = true;
    clearDeadline(deadline);
    socket.close();
    done(reply);
  };
  const fail = (): void => finish(null);

  let isConnected = false;
  const send = (): void => {
    if (isConnected && !isOver) socket.send(query);
  };
  const sendAgain = (): void => {
    deadline = setDeadline(waitMs - againMs, fail);
    send();
  };
  let deadline = againMs < waitMs ? setDeadline(againMs, sendAgain) : setDeadline(waitMs, fail);

  socket.on("message", (reply) => {
    if (!isOver && accepts(reply)) finish(reply);
  });
  socket.on("error", fail);
  // A callback of `connect` would also be called after a failure, when `send` throws.
  socket.on("connect", () => {
    isConnected = true;
    send();
  });
  socket.connect(port, host);
}
