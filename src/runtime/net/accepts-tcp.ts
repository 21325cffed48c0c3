// SPDX-License-Identifier: Apache-2.0
/** Tries whether a server can be reached, before others are told its address. */
import { once } from "node:events";
import { connect } from "node:net";

export async function acceptsTcp(host: string, port: number, timeoutMs: number): Promise<boolean> {
  const socket = connect({ host, port, signal: AbortSignal.timeout(timeoutMs) });
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.on("error", () => {}).destroy();
  }
}
