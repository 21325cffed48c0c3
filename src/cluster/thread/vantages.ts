// SPDX-License-Identifier: Apache-2.0
/**
 * Exchanges the probe results of each server (its "vantage") between the servers of a cluster, and
 * reports those of the others to the main thread. They are not part of the log, because they are
 * outdated after some seconds and constantly replaced.
 *
 * A change is pushed to all other servers at once. It is also part of the status that they request
 * every second, which covers servers that were not connected.
 */
import type { VantageReport, Vantages } from "../../steering/health/types.ts";
import type { DatedVantage, ServerStatus } from "./status.ts";

export interface VantageBoard {
  /** The probe results of this server. */
  own(): DatedVantage | null;
  /** Takes new probe results of this server, and pushes them to the others. */
  change(report: VantageReport): void;
  /** Takes probe results that another server has pushed. */
  take(name: string, report: DatedVantage): void;
  /** Notifies the main thread if the reports of the others have changed. */
  poll(): void;
}

export interface VantageOptions {
  /** The number of servers in the cluster, including this one. */
  readonly count: () => number;
  /** The status of each other reachable server, by name. */
  readonly statuses: () => ReadonlyMap<string, ServerStatus>;
  readonly sendAll: (report: DatedVantage) => void;
  readonly notify: (vantages: Vantages) => void;
}

export function createVantageBoard(options: VantageOptions): VantageBoard {
  const pushedReports = new Map<string, DatedVantage>();
  let own: DatedVantage | null = null;
  let lastNotified = "";

  const poll = (): void => {
    const statuses = options.statuses();
    // Drop a pushed report once the status has it. Otherwise it would hide later ones after its
    // server's clock was set back.
    for (const [name, { atMs }] of pushedReports) {
      if (!statuses.has(name) || statuses.get(name)?.vantage?.atMs === atMs)
        pushedReports.delete(name);
    }

    const reports = [...statuses].flatMap(([name, { vantage = null }]) => {
      const pushed = pushedReports.get(name) ?? null;
      const newest = (pushed?.atMs ?? 0) > (vantage?.atMs ?? 0) ? pushed : vantage;
      if (newest === null) return [];
      const { atMs: _, ...report } = newest;
      return [{ ...report, name }];
    });

    const vantages = { servers: options.count(), reports };
    const text = JSON.stringify(vantages);
    if (text === lastNotified) return;
    lastNotified = text;
    options.notify(vantages);
  };

  return {
    own: () => own,
    poll,
    change(report) {
      own = { ...report, atMs: Date.now() };
      options.sendAll(own);
    },
    take(name, report) {
      pushedReports.set(name, report);
      poll();
    },
  };
}
