// SPDX-License-Identifier: Apache-2.0
/** Sends one query to a server over UDP, from a port of its own. */
import { createSocket } from "node:dgram";

export interface AskOptions {
  /** Whether a reply is the answer; others are ignored. The first one is if this is not given. */
  readonly accepts?: (reply: Uint8Array) => boolean;
  /** The query is sent once more after that time, since datagrams get lost. */
  readonly againMs?: number;
}

/** The answer; null without one in time. A closed port fails at once. */
export function askUdp(
  { host, port }: { readonly host: string; readonly port: number },
  query: Uint8Array,
  waitMs: number,
  { accepts = () => true, againMs }: AskOptions = {},
): Promise<Uint8Array | null> {
  return new Promise((resolve) => {
    const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
    const end = (reply: Uint8Array | null): void => {
      clearTimeout(timer);
      clearTimeout(again);
      socket.removeAllListeners();
      // An error that is still on its way must not end the process.
      socket.on("error", () => {});
      socket.close();
      resolve(reply);
    };
    const send = (): void => socket.send(query);
    const timer = setTimeout(end, waitMs, null);
    const again = againMs === undefined ? undefined : setTimeout(send, againMs);
    socket.on("message", (reply) => {
      if (accepts(reply)) end(reply);
    });
    socket.once("error", () => end(null));
    socket.connect(port, host, send);
  });
}
