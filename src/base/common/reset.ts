// SPDX-License-Identifier: Apache-2.0
/**
 * Closes a TCP connection with RST. Use this instead of `resetAndDestroy`: libuv refuses a reset while a
 * FIN is being sent, and Node.js then never closes the socket. Its descriptor leaks, and its thread can
 * no longer end, so a stop or an upgrade would wait forever.
 */

interface Stream {
  readonly writableEnded: boolean;
  readonly writableFinished: boolean;
  readonly writableLength: number;
}

interface TcpSocket extends Stream {
  readonly connecting: boolean;
  destroy(): unknown;
  resetAndDestroy(): unknown;
}

/** `outer` is the stream that writes to the socket, such as TLS. It sends the FIN itself. */
export function resetSocket(socket: TcpSocket, outer: Stream = socket): void {
  // A reset would wait until the connection is made.
  if (socket.connecting || isSendingFin(socket) || isSendingFin(outer)) socket.destroy();
  else socket.resetAndDestroy();
}

function isSendingFin({ writableEnded, writableFinished, writableLength }: Stream): boolean {
  return writableEnded && !writableFinished && writableLength === 0;
}
