// SPDX-License-Identifier: Apache-2.0
/**
 * Follows the addresses of the machine while the server runs: has the threads bind new ones, and
 * reports what is served. It polls, because Node.js has no event for a change of addresses.
 */
import type { BoundAddress } from "../../base/system/address.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { ListeningReport } from "../../runtime/threads/messages.ts";
import type { Listeners } from "./listeners.ts";
import type { ReaderThreads } from "./threads/readers.ts";

/** The longest that a new address waits. A poll costs less than a millisecond. */
const POLL_MS = 2000;

export interface ListenerWatch {
  /** What was found last. */
  report(): ListeningReport;
  /** Begins to poll; to be called when all threads have bound their sockets. */
  start(readers: Pick<ReaderThreads, "listen">, onChange: () => void): void;
  close(): void;
}

export function createListenerWatch(listeners: Listeners, log: Log): ListenerWatch {
  let timer: NodeJS.Timeout | undefined;
  let isClosed = false;
  const report = (): ListeningReport => ({
    listen: listeners.addresses().udp.map(addressText),
    missing: listeners.missing(),
  });
  for (const reason of listeners.missing()) log.error(reason);
  if (listeners.absent.length > 0) {
    const absent = listeners.absent.join(", ");
    log.warn(`this machine does not have the addresses ${absent}; the others are served`);
  }
  return {
    report,
    start(readers, onChange) {
      let before = report();
      const check = (): void => {
        if (isClosed) return;
        const now = report();
        readers.listen(listeners.addresses(), listeners.streams);
        if (JSON.stringify(now) !== JSON.stringify(before)) {
          logChange(log, before, now);
          onChange();
        }
        before = now;
        wait();
      };
      // Without a free descriptor the addresses stay as they are.
      const wait = (): void => {
        timer = setTimeout(() => listeners.update().then(check, wait), POLL_MS).unref();
      };
      wait();
    },
    close() {
      isClosed = true;
      clearTimeout(timer);
    },
  };
}

function logChange(log: Log, before: ListeningReport, now: ListeningReport): void {
  const without = (all: readonly string[], others: readonly string[]) =>
    all.filter((one) => !others.includes(one));
  for (const reason of without(now.missing, before.missing)) log.error(reason);
  const [added, removed] = [without(now.listen, before.listen), without(before.listen, now.listen)];
  if (added.length + removed.length > 0)
    log.info({ added, removed }, "the addresses that the server listens on have changed");
}

function addressText({ host, port }: BoundAddress): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
