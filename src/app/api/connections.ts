// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps a connection free for the next client. When there are too many, it closes the one that has
 * waited longest for its client: for the rest of a request, for another request, or for the client
 * to read a reply.
 *
 * `maxConnections` of the server is not used because it refuses new clients. So a few hundred
 * incomplete requests would make the health check of a healthy server fail.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";

export function boundConnections(server: Server, connectionsMax: number): void {
  /**
   * The last reply of each connection, or null before its first. The most recently active
   * connection is last.
   */
  const replies = new Map<Socket, ServerResponse | null>();
  server.on("connection", (socket: Socket) => {
    replies.set(socket, null);
    socket.once("close", () => replies.delete(socket));
    if (replies.size <= connectionsMax) return;

    for (const [candidate, reply] of replies) {
      // A route is still working for this connection. The new connection itself ends the search at
      // the latest.
      if (reply !== null && !reply.writableEnded) continue;
      replies.delete(candidate);
      candidate.destroy();
      return;
    }
  });

  server.on("request", ({ socket }: IncomingMessage, reply: ServerResponse) => {
    if (replies.delete(socket)) replies.set(socket, reply);
  });
}
