// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the listening sockets of an answering thread in step with the machine's addresses, which
 * may come and go.
 *
 * The socket of an address that is gone stays open, so it answers as soon as the address is back.
 * Such sockets are closed only if there are many, as with temporary IPv6 addresses.
 */
import { parentPort } from "node:worker_threads";
import { reasonOf } from "../src/base/common/reason.ts";
import type { ListenAddress } from "../src/base/system/address.ts";
import { includesAddress } from "../src/base/system/address.ts";
import type { OpenSocket, ReaderSockets, SocketRole } from "../src/runtime/dataplane/threads.ts";
import { logLine, writeStderr } from "../src/runtime/telemetry/stderr.ts";

/** How many sockets of vanished addresses stay open, for each role. */
const UNUSED_MAX = 32;

export interface HeldSocket extends OpenSocket {
  /** Null if the socket can only be closed together with all others. */
  readonly close: (() => void) | null;
}

export interface SocketSet {
  add(socket: HeldSocket): void;
  list(): readonly OpenSocket[];
  /**
   * Opens the missing sockets of `wanted`, and reports all sockets to the main thread, which
   * retries after a failure.
   */
  follow(
    role: SocketRole,
    wanted: readonly ListenAddress[],
    open: (address: ListenAddress) => Promise<HeldSocket>,
  ): void;
  /** Closes all that can be closed, and opens no more. */
  close(): void;
}

export function createSocketSet(
  post = (message: ReaderSockets): void => parentPort?.postMessage(message),
): SocketSet {
  const held = new Set<HeldSocket>();
  let isClosed = false;
  // Calls of `follow` run one after the other.
  let queue = Promise.resolve();
  let lastFailure = "";

  const list = (): readonly OpenSocket[] => [...held].map(({ close: _, ...socket }) => socket);
  const drop = (sockets: readonly HeldSocket[]): void => {
    for (const socket of sockets) {
      socket.close?.();
      held.delete(socket);
    }
  };

  const noteFailure = ({ host, port }: ListenAddress, error: unknown): void => {
    const reason = reasonOf(error);
    if (reason !== lastFailure)
      writeStderr(logLine("error", { host, port, reason }, "cannot listen"));
    lastFailure = reason;
  };

  return {
    add: (socket) => held.add(socket),
    list,
    follow(role, wanted, open) {
      queue = queue.then(async () => {
        const socketsOfRole = [...held].filter((socket) => socket.role === role);
        const unused = socketsOfRole.filter(
          (socket) => socket.close !== null && !includesAddress(wanted, socket),
        );
        drop(unused.slice(0, -UNUSED_MAX));

        for (const address of wanted.filter(
          (candidate) => !includesAddress(socketsOfRole, candidate),
        )) {
          if (isClosed) break;
          await open(address).then(
            (socket) => held.add(socket),
            (error) => noteFailure(address, error),
          );
        }

        if (isClosed) drop([...held]);
        else post({ kind: "sockets", sockets: list() });
      });
    },
    close() {
      isClosed = true;
      drop([...held]);
    },
  };
}
