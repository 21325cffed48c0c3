// SPDX-License-Identifier: Apache-2.0
/**
 * Accepts the HTTP/2 connections of the API's port, limits their number, and hands them to the gRPC
 * service.
 *
 * The service and its library are imported for the first connection, because most servers never
 * get one.
 */
import type { Socket } from "node:net";
import type { GrpcOptions } from "./call.ts";
import type { GrpcService, SocketEnds } from "./service.ts";

export interface GrpcServer {
  /** Takes a connection that speaks HTTP/2, after its TLS handshake if it has one. */
  accept(socket: Socket): void;
  /** Closes all connections. */
  close(): void;
}

export function createGrpcServer(options: GrpcOptions): GrpcServer {
  /** The open connections, the oldest first. */
  const sockets = new Map<string, Socket>();
  let service: Promise<GrpcService> | null = null;

  const load = async (): Promise<GrpcService> => {
    const { createGrpcService } = await import("./service.ts");
    return createGrpcService(options, (ends) => sockets.get(connectionId(ends)));
  };
  const drop = (id: string): void => {
    sockets.get(id)?.destroy();
    sockets.delete(id);
  };

  return {
    accept(socket) {
      const id = connectionId(socket);
      // A connection that was reset may have the same id as its successor.
      drop(id);
      sockets.set(id, socket);
      socket.on("error", () => socket.destroy());
      // An HTTP server leaves a socket half open, and the library would keep its calls and their unsent replies.
      socket.once("end", () => socket.destroy());
      socket.once("close", () => sockets.get(id) === socket && sockets.delete(id));
      if (sockets.size > options.connectionsMax) drop(sockets.keys().next().value!);

      service ??= load();
      service
        .then(({ serve }) => socket.destroyed || serve(socket))
        .catch((error) => {
          socket.destroy();
          options.onFailure(error, "");
        });
    },
    close() {
      for (const id of sockets.keys()) drop(id);
    },
  };
}

const connectionId = ({ localAddress, remoteAddress, remotePort }: SocketEnds): string =>
  `${localAddress} ${remoteAddress} ${remotePort}`;
