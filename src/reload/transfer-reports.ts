// SPDX-License-Identifier: Apache-2.0
/** What the control thread does with the reports and questions of the transfer thread. */

import { setTimeout as pause } from "node:timers/promises";
import type { Loop } from "./loop.ts";
import type { Host } from "./service.ts";
import type { TransferHandlers, TransferNotice } from "./transfer.ts";

/** A zone that takes longer to be compiled and published is transferred as a whole. */
const SERVED_MS_MAX = 10_000;
const SERVED_POLL_MS = 10;

/** `targets` is called for each report, as they are made after the channel. */
export function createTransferHandlers(
  targets: () => Pick<Host, "loop" | "services" | "store">,
  now: () => number,
  onNeeded: () => void,
): TransferHandlers {
  return {
    onReport(report) {
      const { loop, services, store } = targets();
      if (report.kind === "store-changed") return store.poll();
      services.onTransfer(report);
      feedReport(loop, report, now());
    },
    check(apex, text) {
      const { loop } = targets();
      const zone = loop.core.zones.get(apex)?.zone;
      return zone === undefined ? null : loop.check(zone, text);
    },
    basisOf: (apex) => targets().loop.rows.basisOf(apex),
    async isServed(apex) {
      const { zones } = targets().loop.core;
      for (const until = now() + SERVED_MS_MAX; now() < until; ) {
        const zone = zones.get(apex);
        if (zone === undefined) return false;
        if (!zone.compiling && zone.waiting === null) return zone.phase === "loaded";
        await pause(SERVED_POLL_MS, null, { ref: false });
      }
      return false;
    },
    onNeeded,
  };
}

function feedReport(loop: Loop, report: TransferNotice, now: number): void {
  switch (report.kind) {
    case "secondaries":
      for (const apex of report.removed) loop.setUnsaved(apex, null);
      for (const { apex, expired, confirmedAt } of report.list) {
        // The report of the change itself may have been lost in a restart of either thread.
        const isKnown = expired || confirmedAt !== null;
        if (isKnown) loop.feed({ kind: "zone-expired", now, apex, expired });
      }
      break;
    case "zone-written":
      loop.setUnsaved(report.apex, report.unsaved ?? null);
      loop.feed({ kind: "files-changed", now, zones: [report.apex], maps: [] });
      break;
    case "zone-expired":
      loop.feed({ kind: "zone-expired", now, apex: report.apex, expired: report.expired });
  }
}
