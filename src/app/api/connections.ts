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

interface Connection {
  /** Its last reply, or null before the first. */
  reply: ServerResponse | null;
  /** The number of its last event: its opening, or a request. */
  activity: number;
}

export function boundConnections(server: Server, connectionsMax: number): void {
  // A request only changes its entry. Reordering the map would keep the garbage collector busy.
  const connections = new Map<Socket, Connection>();
  let events = 0;

  server.on("connection", (socket: Socket) => {
    events += 1;
    connections.set(socket, { reply: null, activity: events });
    socket.once("close", () => connections.delete(socket));
    if (connections.size <= connectionsMax) return;

    // If a route is still working for each of the others, the new connection itself is closed.
    let [oldest, oldestActivity] = [socket, events];
    for (const [candidate, { reply, activity }] of connections) {
      const isWaiting = reply === null || reply.writableEnded;
      if (isWaiting && activity < oldestActivity) [oldest, oldestActivity] = [candidate, activity];
    }
    connections.delete(oldest);
    oldest.destroy();
  });

  server.on("request", ({ socket }: IncomingMessage, reply: ServerResponse) => {
    const connection = connections.get(socket);
    if (connection === undefined) return;
    events += 1;
    connection.reply = reply;
    connection.activity = events;
  });
}
