// SPDX-License-Identifier: Apache-2.0
/** What the control thread does with the reports and questions of the transfer thread. */
import { setTimeout as pause } from "node:timers/promises";
import type { UpstreamStatus } from "../../src/control/upstreams.ts";
import type { SecondaryStatus } from "../../src/dataplane/transfer-link.ts";
import type { ResolverService } from "../../src/features/latency/resolvers.ts";
import type { ZoneActions } from "../../src/features/zones/actions.ts";
import type { Loop } from "../../src/reload/loop.ts";
import type { TransferHandlers } from "../../src/reload/transfer.ts";

export interface ReportTargets {
  readonly loop: Loop;
  readonly actions: Pick<ZoneActions, "flushed">;
  readonly resolvers: Pick<ResolverService, "asked">;
  readonly reported: {
    readonly secondaries: Map<string, SecondaryStatus>;
    upstreams: readonly UpstreamStatus[];
  };
}

/** A zone that takes longer to be compiled and published is transferred as a whole. */
const SERVED_MS_MAX = 10_000;
const SERVED_POLL_MS = 10;

/** `targets` is called for each report, as they are made after the channel. */
export function createTransferHandlers(
  targets: () => ReportTargets,
  now: () => number,
  onNeeded: () => void,
): TransferHandlers {
  return {
    onReport: (report) => onReport(targets(), report, now()),
    check(apex, text) {
      const { loop } = targets();
      const zone = loop.core.zones.get(apex)?.zone;
      return zone === undefined ? null : loop.check(zone, text);
    },
    baseOf: (apex) => targets().loop.baseOf(apex),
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

function onReport(
  { actions, loop, reported, resolvers }: ReportTargets,
  report: Parameters<TransferHandlers["onReport"]>[0],
  now: number,
): void {
  switch (report.kind) {
    case "secondaries":
      for (const apex of report.removed) {
        reported.secondaries.delete(apex);
        loop.setUnsaved(apex, null);
      }
      for (const one of report.list) {
        const { apex, expired, confirmedAt } = one;
        reported.secondaries.set(apex, one);
        // The report of the change itself may have been lost in a restart of either thread.
        const isKnown = expired || confirmedAt !== null;
        if (isKnown) loop.feed({ kind: "zone-expired", now, apex, expired });
      }
      break;
    case "upstreams":
      reported.upstreams = report.list;
      break;
    case "zone-updated":
      loop.update(report);
      break;
    case "name-asked":
      resolvers.asked(report.name, report.client);
      break;
    case "flushed":
      actions.flushed(report.apex, report.reason);
      break;
    case "zone-written":
      loop.setUnsaved(report.apex, report.unsaved ?? null);
      loop.feed({ kind: "files-changed", now, zones: [report.apex], maps: [] });
      break;
    case "zone-expired":
      loop.feed({ kind: "zone-expired", now, apex: report.apex, expired: report.expired });
  }
}
