// SPDX-License-Identifier: Apache-2.0
/** Stops a server that listens on a socket. */
import type { Server, Socket } from "node:net";

/**
 * Returns the function that closes a server and all its connections. `server.close` waits for them,
 * and TLS and HTTPS servers do not list those that are still in their handshake.
 */
export function createCloser(server: Server): () => Promise<void> {
  const sockets = new Set<Socket>();
  server.on("connection", (socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
  });
  return () =>
    new Promise((resolve) => {
      server.close(() => resolve());
      for (const socket of sockets) socket.destroy();
    });
}
