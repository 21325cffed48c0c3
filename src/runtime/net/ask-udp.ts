// SPDX-License-Identifier: Apache-2.0
/** Sends one DNS query to a server over UDP, from a new socket, and waits for the reply. */
import { createSocket } from "node:dgram";

export interface AskOptions {
  /**
   * Decides whether a datagram is the answer; others are ignored. By default the first one is
   * accepted.
   */
  readonly accepts?: (reply: Uint8Array) => boolean;
  /** The query is sent once more after that time, since datagrams get lost. */
  readonly againMs?: number;
}

/**
 * Resolves to the answer, or to null after `waitMs`. An error of the network, such as a closed port
 * or an address without a route, gives null at once. Never rejects.
 */
export function askUdp(
  { host, port }: { readonly host: string; readonly port: number },
  query: Uint8Array,
  waitMs: number,
  { accepts = () => true, againMs }: AskOptions = {},
): Promise<Uint8Array | null> {
  return new Promise((resolve) => {
    const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
    const finish = (reply: Uint8Array | null): void => {
      clearTimeout(timer);
      clearTimeout(resendTimer);
      socket.removeAllListeners();
      // An error that is still on its way must not end the process.
      socket.on("error", () => {});
      socket.close();
      resolve(reply);
    };

    const send = (): void => socket.send(query);
    const timer = setTimeout(finish, waitMs, null);
    let resendTimer: NodeJS.Timeout | undefined;

    socket.on("message", (reply) => {
      if (accepts(reply)) finish(reply);
    });
    socket.once("error", () => finish(null));
    // A callback of `connect` would also be called after a failure, when `send` throws.
    socket.once("connect", () => {
      send();
      if (againMs !== undefined) resendTimer = setTimeout(send, againMs);
    });
    socket.connect(port, host);
  });
}
