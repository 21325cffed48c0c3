// SPDX-License-Identifier: Apache-2.0
/**
 * Watches the addresses of the machine while the server runs, makes the threads bind new ones, and
 * reports which are served. It polls, because Node.js has no event for a change of addresses.
 */
import type { BoundAddress } from "../../base/system/address.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { ListeningReport } from "../../runtime/threads/messages.ts";
import type { Listeners } from "./listeners.ts";
import type { ReaderThreads } from "./threads/readers.ts";

/** The longest delay until a new address is served. A poll costs less than a millisecond. */
const POLL_MS = 2000;

export interface ListenerWatch {
  /** Returns the result of the last poll. */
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
      let previous = report();
      const check = (): void => {
        if (isClosed) return;
        const current = report();
        readers.listen(listeners.addresses(), listeners.streams);
        if (JSON.stringify(current) !== JSON.stringify(previous)) {
          logChange(log, previous, current);
          onChange();
        }
        previous = current;
        schedulePoll();
      };

      // If the update fails for lack of a free descriptor, the addresses stay as they are.
      const schedulePoll = (): void => {
        timer = setTimeout(() => listeners.update().then(check, schedulePoll), POLL_MS).unref();
      };
      schedulePoll();
    },
    close() {
      isClosed = true;
      clearTimeout(timer);
    },
  };
}

function logChange(log: Log, previous: ListeningReport, current: ListeningReport): void {
  const without = (texts: readonly string[], others: readonly string[]) =>
    texts.filter((text) => !others.includes(text));
  for (const reason of without(current.missing, previous.missing)) log.error(reason);
  const [added, removed] = [
    without(current.listen, previous.listen),
    without(previous.listen, current.listen),
  ];
  if (added.length + removed.length > 0)
    log.info({ added, removed }, "the addresses that the server listens on have changed");
}

function addressText({ host, port }: BoundAddress): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
