// SPDX-License-Identifier: Apache-2.0
/**
 * How much of what was written to a socket its peer has not acknowledged.
 *
 * Writes do not show whether a slow client reads: Linux buffers up to 4 MiB, and reports room only
 * when a third of that is free. Node.js cannot ask a socket, so without the addon the list of all
 * sockets is read.
 */
import { fstatSync, readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { socketDescriptor } from "../../../base/system/descriptors.ts";

/** Begins a round of questions. Each gives octets, or null if a later round has to ask again. */
export type SendQueues = () => (socket: Socket) => number | null;

/** The list may be long. Reading it takes at most one part in so many of the thread's time. */
const TIME_PARTS = 20;

/** `ofDescriptor` is the function of the addon. */
export function createSendQueues(ofDescriptor?: (descriptor: number) => number): SendQueues {
  if (ofDescriptor !== undefined) return () => (socket) => ofDescriptor(socketDescriptor(socket));
  let nextAt = 0;
  return () => {
    let byInode: ReadonlyMap<number, number> | null = null;
    return (socket) => {
      const descriptor = socketDescriptor(socket);
      if (descriptor < 0) return 0;
      if (byInode === null) {
        const since = performance.now();
        if (since < nextAt) return null;
        byInode = new Map([...queuesIn("/proc/self/net/tcp"), ...queuesIn("/proc/self/net/tcp6")]);
        nextAt = since + TIME_PARTS * (performance.now() - since);
      }
      return byInode.get(fstatSync(descriptor).ino) ?? 0;
    };
  };
}

/** Inode and `tx_queue` of the sockets that have one; none if the file cannot be read. */
function queuesIn(file: string): (readonly [number, number])[] {
  try {
    const rows = readFileSync(file, "latin1").matchAll(
      / (?!0{8})(\w{8}):\w{8}(?: +\S+){4} +(\d+)/g,
    );
    return [...rows].map(([, queue, inode]) => [Number(inode), Number.parseInt(queue!, 16)]);
  } catch {
    return [];
  }
}
