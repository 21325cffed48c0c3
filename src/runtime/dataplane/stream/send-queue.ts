// SPDX-License-Identifier: Apache-2.0
/**
 * Finds how many octets written to a socket its peer has not yet acknowledged. This shows whether a
 * slow client is still reading.
 *
 * Writes do not show that: Linux buffers up to 4 MiB, and reports room only when a third of it is
 * free. Node.js cannot query a socket's send queue, so without the addon the list of all sockets is
 * read from /proc.
 */
import { fstatSync, readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { socketDescriptor } from "../../../base/system/descriptors.ts";

/**
 * Starts a round of lookups, which share one reading of /proc. Each returns octets, or null if it
 * must be repeated in a later round.
 */
export type SendQueues = () => (socket: Socket) => number | null;

/**
 * The list of sockets may be long, so reading it may take only 1/TIME_PARTS of the thread's time.
 */
const TIME_PARTS = 20;

/** `readUnacknowledged` is the addon's function, if there is an addon. */
export function createSendQueues(readUnacknowledged?: (descriptor: number) => number): SendQueues {
  if (readUnacknowledged !== undefined)
    return () => (socket) => readUnacknowledged(socketDescriptor(socket));

  let nextReadAt = 0;
  return () => {
    let byInode: ReadonlyMap<number, number> | null = null;
    return (socket) => {
      const descriptor = socketDescriptor(socket);
      if (descriptor < 0) return 0;

      if (byInode === null) {
        const startedAt = performance.now();
        if (startedAt < nextReadAt) return null;
        byInode = new Map([
          ...readSendQueues("/proc/self/net/tcp"),
          ...readSendQueues("/proc/self/net/tcp6"),
        ]);
        nextReadAt = startedAt + TIME_PARTS * (performance.now() - startedAt);
      }
      return byInode.get(fstatSync(descriptor).ino) ?? 0;
    };
  };
}

/**
 * Returns the inode and `tx_queue` of each socket with a non-empty queue, or nothing if the file
 * cannot be read.
 */
function readSendQueues(file: string): (readonly [number, number])[] {
  try {
    const rows = readFileSync(file, "latin1").matchAll(
      / (?!0{8})(\w{8}):\w{8}(?: +\S+){4} +(\d+)/g,
    );
    return [...rows].map(([, queue, inode]) => [Number(inode), Number.parseInt(queue!, 16)]);
  } catch {
    return [];
  }
}
