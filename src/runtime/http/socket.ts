// SPDX-License-Identifier: Apache-2.0
/**
 * Checks whether the path of a Unix socket is free, stale or in use.
 *
 * A server that was killed leaves its socket file behind, and binding to it fails. Removing it
 * without a check could cut off a running server. So a connection is tried first, and the file is
 * removed only if no server accepts it. Anything that is not a socket is left alone.
 *
 * unix(7): `sun_path` has 108 bytes, the last of which is a zero.
 */
import { lstatSync, unlinkSync } from "node:fs";
import { connect } from "node:net";

/** Name of the control socket in the state folder. */
export const CONTROL_SOCKET_NAME = "control.sock";

/** In octets. The system would silently truncate a longer path. */
export const SOCKET_PATH_MAX = 107;

/** Makes the path free to bind, or rejects with an error whose message is for people. */
export async function freeSocketPath(path: string): Promise<void> {
  const size = new TextEncoder().encode(path).length;
  if (size > SOCKET_PATH_MAX) {
    throw new Error(
      `the path of the control socket has ${size} bytes, but the maximum is ${SOCKET_PATH_MAX}: ${path}`,
    );
  }

  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return;
  if (!stats.isSocket()) throw new Error(`${path} exists and is not a socket`);
  if (await isListening(path)) throw new Error(`another server listens on ${path}`);
  unlinkSync(path);
}

/** Whether a process accepts connections; rejects if that cannot be found out. */
function isListening(path: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ECONNREFUSED" || error.code === "ENOENT") resolve(false);
      else
        reject(new Error(`cannot find out if another server listens on ${path}: ${error.message}`));
    });
  });
}
