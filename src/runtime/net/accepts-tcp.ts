// SPDX-License-Identifier: Apache-2.0
/** Tests whether a server accepts TCP connections, before its address is given to other servers. */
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
