// SPDX-License-Identifier: Apache-2.0
/**
 * Exchanges probe results between servers. They are not part of the log, because they are outdated
 * after some seconds and constantly replaced.
 *
 * A change is sent to all other servers at once. It is also part of the status that they request
 * every second, for servers that were not connected.
 */
import type { VantageReport, Vantages } from "../../steering/health/types.ts";
import type { DatedVantage, ServerStatus } from "./status.ts";

export interface VantageBoard {
  /** Of this server. */
  own(): DatedVantage | null;
  /** This server believes something else now. */
  change(report: VantageReport): void;
  /** Another server does. */
  take(name: string, report: DatedVantage): void;
  /** Compares the reports of the others with the last notification. */
  poll(): void;
}

export interface VantageOptions {
  /** Servers of the cluster, this one too. */
  readonly count: () => number;
  /** Of others that can be reached. */
  readonly statuses: () => ReadonlyMap<string, ServerStatus>;
  readonly sendAll: (report: DatedVantage) => void;
  readonly notify: (vantages: Vantages) => void;
}

export function createVantageBoard(options: VantageOptions): VantageBoard {
  const sent = new Map<string, DatedVantage>();
  let own: DatedVantage | null = null;
  let last = "";
  const poll = (): void => {
    const statuses = options.statuses();
    // A report that stayed would hide later ones after the clock of its server was set back.
    for (const [name, { atMs }] of sent) {
      if (!statuses.has(name) || statuses.get(name)?.vantage?.atMs === atMs) sent.delete(name);
    }
    const reports = [...statuses].flatMap(([name, { vantage = null }]) => {
      const early = sent.get(name) ?? null;
      const newest = (early?.atMs ?? 0) > (vantage?.atMs ?? 0) ? early : vantage;
      if (newest === null) return [];
      const { atMs: _, ...report } = newest;
      return [{ ...report, name }];
    });
    const vantages = { servers: options.count(), reports };
    const text = JSON.stringify(vantages);
    if (text === last) return;
    last = text;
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
      sent.set(name, report);
      poll();
    },
  };
}
