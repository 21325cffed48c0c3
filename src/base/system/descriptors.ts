// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the file descriptors of sockets that Node.js has opened, so that a new process can take
 * them over in an upgrade. Node.js has no documented way to do this. If a version changes the
 * undocumented one, the result is -1, and the socket is not handed over.
 */
import type { Socket } from "node:dgram";
import type { Server, Socket as TcpSocket } from "node:net";

interface Handle {
  readonly fd?: number;
}

export function datagramDescriptor(socket: Socket): number {
  const symbol = Object.getOwnPropertySymbols(socket).find(
    ({ description }) => description === "state symbol",
  );
  const state = (socket as unknown as Record<symbol, { readonly handle?: Handle | null }>)[symbol!];
  return state?.handle?.fd ?? -1;
}

export function socketDescriptor(socket: Server | TcpSocket): number {
  return (socket as unknown as { readonly _handle?: Handle | null })._handle?.fd ?? -1;
}
